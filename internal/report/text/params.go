package text

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// countUnits has the unit of each parameter of the type [plan.Count] whose name does not say what it counts. The key is
// the kind and the parameter.
var countUnits = map[string]string{
	"disk.iops limit":   " ops/s",
	"limit.raise limit": " ops/s",
	"disk.contend rate": " writes/s",
	"disk.error after":  " ops",
	"net.loss burst":    " packets",
	"net.loss every":    " packets",
	"net.loss first":    " packets",
}

// FormatRequested formats the parameters of a fault, an action or a fix with their units: "limit 50 ops/s, op fsync".
func FormatRequested(kind string, params map[string]any) string {
	var words []string
	for _, key := range slices.Sorted(maps.Keys(params)) {
		words = append(words, quantity.FormatParameterIn(key, params[key], declaredUnit(kind, key)))
	}
	return strings.Join(words, ", ")
}

// FormatParams formats values whose names imply their units, such as a probe's measurements: "n 44, p50 20ms".
func FormatParams(p map[string]any) string { return FormatRequested("", p) }

// declaredUnit returns the unit that a kind's definition gives to a parameter, as a suffix for its value, or "".
func declaredUnit(kind, key string) string {
	fault, _ := plan.LookupKind(kind)
	fix, _ := plan.LookupFixKind(kind)
	action, _ := plan.LookupActionKind(kind)

	isPercent := func(p plan.Param) bool { return p.Key() == key && p.Type == plan.Percent }
	if key == "gogc" || slices.ContainsFunc(slices.Concat(fault.Params, fix.Params, action.Params), isPercent) {
		return " %"
	}
	return countUnits[kind+" "+key]
}

// formatParamsOrNothing is [FormatParams], but returns "nothing" for an empty map.
func formatParamsOrNothing(p map[string]any) string { return cmp.Or(FormatParams(p), "nothing") }

func formatRequestedOrNothing(f run.Fault) string {
	return cmp.Or(FormatRequested(f.Kind, f.Requested), "nothing")
}
