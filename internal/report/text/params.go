package text

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// FormatRequested formats the parameters of a fault, an action or a fix with their units: "limit 50 ops/s, op fsync".
func FormatRequested(kind string, params map[string]any) string {
	var words []string
	for _, key := range slices.Sorted(maps.Keys(params)) {
		if isMeasured := params[key] != nil; !isMeasured || isFlagLeftOff(kind, key, params[key]) {
			continue
		}
		words = append(words, formatParam(kind, key, params[key]))
	}
	return strings.Join(words, ", ")
}

// isFlagLeftOff reports whether a fault's parameter is false, as it is by default.
func isFlagLeftOff(kind, key string, value any) bool {
	fault, _ := plan.LookupKind(kind)
	return value == false && slices.ContainsFunc(fault.Params, func(p plan.Param) bool {
		return p.Key() == key && p.Default == "false"
	})
}

// formatParam formats one parameter. A percentage of a fault says what it is a share of, instead of its name.
func formatParam(kind, key string, value any) string {
	switch {
	case key == run.LimitUsageKey:
		return fmt.Sprint(value)
	case key == run.LimitReachedKey && value == true:
		return "limit reached"
	case key == run.LimitReachedKey:
		return "limit not reached"
	}

	fault, _ := plan.LookupKind(kind)
	i := slices.IndexFunc(fault.Params, func(p plan.Param) bool { return p.Key() == key && p.Phrase != "" })
	if percent, isNumber := value.(float64); isNumber && i >= 0 {
		return fmt.Sprintf(fault.Params[i].Phrase, quantity.ThreeDigits(percent)+"%")
	}
	return quantity.FormatParameterIn(key, value, declaredUnit(kind, key))
}

// FormatParams formats values whose names imply their units, such as a probe's measurements: "n 44, p50 20ms".
func FormatParams(p map[string]any) string { return FormatRequested("", p) }

// declaredUnit returns the unit that a kind's definition gives to a parameter, as a suffix for its value, or "".
func declaredUnit(kind, key string) string {
	fault, _ := plan.LookupKind(kind)
	fix, _ := plan.LookupFixKind(kind)
	action, _ := plan.LookupActionKind(kind)

	params := slices.Concat(fault.Params, fix.Params, action.Params)
	if slices.ContainsFunc(params, func(p plan.Param) bool { return p.Type == plan.Limit }) {
		for _, k := range plan.Kinds { // The value is stored as the parameter of the fault whose limit it raises.
			params = append(params, k.Params...)
		}
	}

	switch i := slices.IndexFunc(params, func(p plan.Param) bool { return p.Key() == key }); {
	case key == "gogc" || (i >= 0 && params[i].Type == plan.Percent): // A meter reports gogc too.
		return " %"
	case i >= 0 && params[i].Type == plan.Count && params[i].Unit != plan.NoUnit:
		return " " + params[i].Unit
	}
	return ""
}

// formatParamsOrNothing is [FormatParams], but returns "nothing" for an empty map.
func formatParamsOrNothing(p map[string]any) string { return cmp.Or(FormatParams(p), "nothing") }

func formatRequestedOrNothing(f run.Fault) string {
	return cmp.Or(FormatRequested(f.Kind, f.Requested), "nothing")
}
