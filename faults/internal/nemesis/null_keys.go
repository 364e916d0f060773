package nemesis

import (
	"maps"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// nullableFaultKeys returns the nullable keys of a fault's measurement. They include the count of control probes if
// the fault selects only some packets or calls.
func nullableFaultKeys(kind string, d fault.Dose) []string {
	declared, _ := plan.LookupKind(kind)
	keys := strings.Fields(declared.Nullable.Fault)

	hasPacketFilter := slices.ContainsFunc([]string{"port", "protocol"}, d.Has)
	if hasPacketFilter && plan.SubsystemOf(kind) == plan.SubsystemNetwork {
		keys = append(keys, "control_n")
	}
	if plan.FineSelectorParam(kind, d) != "" {
		keys = append(keys, "other_files_n")
	}
	return keys
}

func nullableHealKeys(kind string) []string {
	declared, _ := plan.LookupKind(kind)
	return strings.Fields(declared.Nullable.Heal)
}

// withNulls returns a copy of values in which each missing key is nil.
func withNulls(values map[string]any, keys []string) map[string]any {
	if len(keys) == 0 {
		return values
	}

	all := map[string]any{}
	for _, key := range keys {
		all[key] = nil
	}
	maps.Copy(all, values)
	return all
}
