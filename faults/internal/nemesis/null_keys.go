package nemesis

import (
	"maps"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// nullableKeys are keys of "measured" that scripts rely on, separated by spaces. Each is null unless the meter has a
// value for it. Some need a probe, which a run does not send, and others need a packet or a call that was timed.
type nullableKeys struct{ fault, heal string }

const shareKeys = "n hits percent expected_percent sigma_percent off_sigmas p50_ns"

var nullableKeysByKind = map[string]nullableKeys{
	"net.delay":     {"n p50_ns p99_ns max_ns sd_ns reverse_p50_ns", "p50_ns"},
	"net.loss":      {shareKeys, "percent p50_ns"},
	"net.duplicate": {shareKeys, "percent"},
	"net.reorder":   {shareKeys, "percent"},
	"net.corrupt":   {shareKeys + " checksum_errors", "percent"},
	"net.rate":      {"n bits_per_s sd_bits_per_s packets probe_bytes tcp_bits_per_s", "bits_per_s"},
	"net.partition": {"n links lost_percent passed passed_n", "p50_ns"},
	"net.mtu":       {"n links lost_percent passed passed_n control_n", "p50_ns"},
	"net.halfopen":  {"udp_passed udp_n", ""},
	"net.flood":     {"", "n p50_ns"},
	"disk.delay":    {"p10_ns p50_ns p99_ns node_n node_hits", "p10_ns p50_ns"},
	"disk.hang":     {"on_ns returned others_n", "p50_ns"},
	"disk.error":    {"percent sigma_percent others node_n node_hits", "p50_ns"},
	"disk.corrupt":  {"percent sigma_percent others", "p50_ns"},
	"disk.full":     {"percent sigma_percent others", "p50_ns"},
	"disk.rate":     {"bytes_per_s", "bytes_per_s"},
	"disk.iops":     {"ops_per_s", "ops_per_s"},
}

// nullableFaultKeys returns the nullable keys of a fault's measurement. They include the count of control probes if
// the fault selects only some packets or calls.
func nullableFaultKeys(kind string, d fault.Dose) []string {
	keys := strings.Fields(nullableKeysByKind[kind].fault)

	hasPacketFilter := slices.ContainsFunc([]string{"port", "protocol"}, d.Has)
	if hasPacketFilter && plan.SubsystemOf(kind) == plan.SubsystemNetwork {
		keys = append(keys, "control_n")
	}
	if plan.FineSelectorParam(kind, d) != "" {
		keys = append(keys, "other_files_n")
	}
	return keys
}

func nullableHealKeys(kind string) []string { return strings.Fields(nullableKeysByKind[kind].heal) }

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
