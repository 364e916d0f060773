package scenarios

import (
	"maps"
	"reflect"
	"slices"

	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
)

// findUnusedFields returns a problem with the code [UnusedField] for each field that is set, but has no effect on the
// load. The defaults must not be filled in yet.
//
// mentionsRetries is true if the file has workload.retries. A sweep or an override turns retries off with retries: 0,
// and has to keep their settings, so these get no warning then.
func (w Workload) findUnusedFields(mentionsRetries bool) (out []spec.Problem) {
	add := func(field, why, hint string) {
		p := spec.Problem{Path: "workload." + field, Msg: field + " " + why, Hint: hint, Code: UnusedField}
		out = append(out, p)
	}

	hint := "remove it"
	if w.Tool != nil {
		hint += ", and use the tool's own options"
	}
	for _, f := range workloadFields(&w) {
		if why := f.appliesTo(&w); why != "" && !reflect.ValueOf(f.value).IsZero() {
			add(f.name, why, hint)
		}
	}

	if why := ownClients(&w); why != "" {
		for _, name := range slices.Sorted(maps.Keys(w.Settings)) {
			add(name, why, hint)
		}
		return out
	}

	if w.Retries > 0 || mentionsRetries {
		return out
	}
	for _, setting := range []struct {
		field string
		isSet bool
	}{
		{"backoff", w.Backoff != 0},
		{"load.jitter", w.Load.Jitter != 0},
		{"load.retry_budget", w.Load.RetryBudget != 0},
	} {
		if setting.isSet {
			add(setting.field, "has no effect without retries", "remove it, or write workload.retries: 3")
		}
	}
	return out
}

// withoutClientFields clears the fields of the built-in clients if a load tool replaces these, so that the fields
// influence neither the validation nor the plan. Backoff influences neither, and stays for the hash of a scenario that
// was built in Go.
func (w Workload) withoutClientFields() Workload {
	if w.Tool == nil {
		return w
	}
	return Workload{Tool: w.Tool, Timeout: w.Timeout, HTTP: w.HTTP, Backoff: w.Backoff}
}

// isUnusedParam reports whether a fault's parameter p has no effect, because each parameter that it modifies is absent
// or unused itself.
func isUnusedParam(k plan.Kind, p plan.Param, params plan.Params) bool {
	hasEffect := func(name string) bool {
		other, _ := k.Param(name)
		return params.Has(other.Key()) && !isUnusedParam(k, other, params)
	}
	return p.OnlyWith != nil && !slices.ContainsFunc(p.OnlyWith, hasEffect)
}
