package scenarios

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
)

// validate checks one fault of the timeline. The paths of the returned problems are relative to the fault. If mustEnd
// is true, a fault that would last until it is removed is rejected.
func (f *Fault) validate(cluster selector.Cluster, mustEnd bool) (out []problem) {
	k, ok := plan.LookupKind(f.Kind)
	if !ok {
		return []problem{{path: "", msg: fmt.Sprintf("unknown fault %q", f.Kind), hint: nearest.Hint(f.Kind, faultKindNames())}}
	}
	out = append(out, checkTimeRange("at", f.At, maxRunDuration)...)
	out = append(out, checkTimeRange("for", f.For, maxRunDuration)...)
	out = append(out, f.validateParams(k)...)
	out = append(out, f.validateDuration(k, mustEnd)...)
	out = append(out, f.validateSpread(k)...)
	out = append(out, f.validateProfile(k)...)
	out = append(out, f.validateNewAddress()...)
	out = append(out, f.validateFeasibility(k)...)
	if err := checkGlob(f.Params.String("file")); err != nil {
		out = append(out, problemAt(joinPath(f.Kind, "file"), err))
	}
	if names := plan.Providers[f.Kind]; f.Provider != "" && !slices.Contains(names, f.Provider) {
		out = append(out, problem{
			path: joinPath(k.Name, "provider"),
			msg: fmt.Sprintf("%[1]s has no provider %[2]q; its providers are %[3]s", k.Name, f.Provider,
				strings.Join(names, ", ")),
		})
	}
	if r := plan.FindUnsupportedParam(f.Kind, f.Provider, f.Params); r != nil {
		path := joinPath(k.Name, r.Param)
		needs := []string(nil)
		// If the file does not set the unsupported parameter, the error points at the provider field instead.
		if p, _ := k.Param(r.Param); !f.Params.Has(p.Key()) {
			path = joinPath(k.Name, "provider")
			needs = []string{k.Name}
		}
		out = append(out, problem{
			path: path, msg: fmt.Sprintf("%s cannot inject this %s: %s", f.Provider, k.Name, r.Why),
			remedies: newRemedies(strings.Split(r.Cure, ", or ")...), dependsOn: needs,
		})
	}
	return append(out, f.validateSelectors(k, cluster)...)
}

// validateParams checks a fault's parameters and their combinations. It repeats the decoder's checks, because a
// scenario that is built in Go code is not decoded.
func (f *Fault) validateParams(k plan.Kind) (out []problem) {
	known := map[string]bool{}
	for _, p := range k.Params {
		known[p.Key()] = true
		if p.AllowsNever && f.Params.StaysDown() && !f.Params.Has(p.Key()) {
			known[p.Name] = true
		}
		path := joinPath(k.Name, p.Name)
		v, ok := f.Params[p.Key()]
		switch {
		case !ok && p.Required:
			out = append(out, problem{
				path: path, msg: fmt.Sprintf("%s has no %s", k.Name, p.Name),
				remedies: exampleRemedy(k, []string{p.Name}), dependsOn: []string{"for"},
			})
		case ok && len(p.Words) > 0 && !slices.Contains(p.Words, f.Params.String(p.Name)):
			out = append(out, problem{
				path: path,
				msg:  fmt.Sprintf("%v is not one of %s", v, strings.Join(p.Words, ", ")),
			})
		case ok && p.Type != plan.Flag && p.Type != plan.Word:
			if err := checkBounds(p, v); err != nil {
				if p.Name == "length" && f.Params.Duration("length") == f.For { // the file may have only the for field
					err = fmt.Errorf("length of one %s: %w", k.Name, err)
				}
				out = append(out, problem{path: path, msg: err.Error()})
			}
		}
	}
	has := func(name string) bool {
		p, _ := k.Param(name)
		return f.Params.Has(p.Key())
	}
	for _, p := range k.Params {
		path := joinPath(k.Name, p.Name)
		switch {
		case !has(p.Name):
		case p.OnlyWith != nil && !slices.ContainsFunc(p.OnlyWith, has):
			out = append(out, problem{
				path: path,
				msg:  fmt.Sprintf("%s has no effect without %s", p.Name, strings.Join(p.OnlyWith, " or ")),
			})
		case p.Needs != "" && !has(p.Needs):
			out = append(out, problem{
				path: path, msg: fmt.Sprintf("%s requires %s", p.Name, p.Needs),
				dependsOn: []string{k.Name},
			})
		}
	}
	var given []string
	for _, name := range k.OneOf {
		if p, _ := k.Param(name); f.Params.Has(p.Key()) {
			given = append(given, name)
		}
	}
	switch {
	case len(k.OneOf) > 0 && len(given) == 0:
		out = append(out, problem{
			path: k.Name, msg: fmt.Sprintf("%s requires one of %s",
				k.Name, strings.Join(k.OneOf, ", ")), hint: "set one of them", dependsOn: []string{k.Name},
			remedies: exampleRemedy(k, k.OneOf),
		})
	case len(k.AnyOf) > 0 && !slices.ContainsFunc(k.AnyOf,
		func(name string) bool { p, _ := k.Param(name); return f.Params.Has(p.Key()) }):
		out = append(out, problem{
			path: k.Name, msg: fmt.Sprintf("%s requires one of %s",
				k.Name, strings.Join(k.AnyOf, ", ")), hint: "set at least one of them", dependsOn: []string{k.Name},
			remedies: exampleRemedy(k, k.AnyOf),
		})
	case len(given) > 1:
		out = append(out, problem{
			path: joinPath(k.Name, given[1]),
			msg:  fmt.Sprintf("%s and %s are mutually exclusive; remove one", given[1], given[0]),
		})
	}
	for _, name := range f.Params.Names() {
		if !known[name] {
			out = append(out, problem{path: k.Name, msg: fmt.Sprintf("%s has no parameter %q", k.Name, name)})
		}
	}
	return out
}

// length returns how long a fault lasts: the value of its for field, or else of its length or restart parameter. It
// returns 0 if none of these is set.
func (f *Fault) length() time.Duration {
	switch {
	case f.For != 0:
		return f.For
	case f.Params.Has("length_ns"):
		return f.Params.Duration("length")
	}
	return f.Params.Duration("restart")
}

// validateDuration checks the fault's "for" field against its parameters "length", "every" and "restart". If mustEnd is
// true, it also rejects a fault that would never end.
func (f *Fault) validateDuration(k plan.Kind, mustEnd bool) (out []problem) {
	length := f.Params.Duration("length")
	every := f.Params.Duration("every")
	restart := f.Params.Duration("restart")
	_, hasLength := k.Param("length")
	_, hasRestart := k.Param("restart")
	switch {
	case f.For == 0 && (!k.IsInstantWith(f.Params) || every != 0) && mustEnd:
		out = append(out, problem{
			path: "for", msg: fmt.Sprintf("%s does not end by itself: for is missing", k.Name),
			remedies: []remedy{plan.LongerDuration(10 * time.Second)}, dependsOn: []string{
				"for",
				joinPath(k.Name, "every"),
			},
		})
	case f.For == 0 && mustEnd && plan.WaitsForCollection(f.Provider):
		out = append(out, problem{
			path: "for", msg: fmt.Sprintf("the provider %s waits for a garbage collection: for is missing", f.Provider),
			remedies:  []remedy{plan.LongerDuration((length + 10*time.Second).Truncate(time.Second))},
			dependsOn: []string{"for"},
		})
	case f.length() == 0 && mustEnd && hasRestart:
		out = append(out, problem{
			path:     k.Name,
			msg:      fmt.Sprintf("%s never ends: no restart time is set", k.Name),
			remedies: newRemedies("restart: 3s", "for: 10s"), dependsOn: []string{k.Name, "for"},
		})
	case hasLength && f.For != 0 && f.For < length:
		out = append(out, problem{path: "for", msg: fmt.Sprintf("for %s is shorter than the pause of %s",
			quantity.Duration(f.For), quantity.Duration(length)), remedies: []remedy{plan.LongerDuration(length)}})
	case hasLength && every != 0 && every <= length:
		out = append(out, problem{
			path: joinPath(k.Name, "every"),
			msg: fmt.Sprintf("a pause of %s every %s would never end", quantity.Duration(length),
				quantity.Duration(every)), remedies: newRemedies(plan.DurationField("every", 2*length), "no every"),
		})
	case f.Params.String("dist") == "pareto" && every != 0 && every < 2*length:
		// Pauses with a Pareto distribution last 1.9 times their median on average.
		out = append(out, problem{
			path: joinPath(k.Name, "every"),
			msg: fmt.Sprintf("heavy-tailed pauses with a median of %s average nearly twice that, too long to "+
				"repeat every %s", quantity.Duration(length), quantity.Duration(every)),
			remedies: newRemedies(plan.DurationField("every", 2*length)),
		})
	case f.For != 0 && every >= f.For:
		out = append(out, problem{
			path: joinPath(k.Name, "every"),
			msg: fmt.Sprintf("the fault ends after %s, before a second round could begin (every: %s)",
				quantity.Duration(f.For), quantity.Duration(every)), remedies: []remedy{
				plan.LongerDuration(2 * every),
				{"no every"},
			},
		})
	case restart != 0 && f.For != 0 && f.For < restart:
		out = append(out, problem{path: "for", msg: fmt.Sprintf("for %s ends before the restart after %s",
			quantity.Duration(f.For), quantity.Duration(restart)), remedies: []remedy{plan.LongerDuration(restart)}})
	}
	return out
}

// validateSpread checks that even the shortest random interval of a periodic fault is a valid interval.
func (f *Fault) validateSpread(k plan.Kind) []problem {
	interval := f.Params.Interval()
	every, _ := k.Param("every")
	shortestAllowed, _ := quantity.ParseDuration(every.Min) // 0 if the kind has no interval
	if length := f.Params.Duration("length"); f.Params.String("dist") == "pareto" {
		shortestAllowed = max(shortestAllowed, 2*length)
	} else {
		shortestAllowed = max(shortestAllowed, length+time.Millisecond)
	}
	// Other checks report a mean that is too short.
	if interval.Dev == 0 || interval.Mean < shortestAllowed || interval.Min() >= shortestAllowed {
		return nil
	}
	narrower := quantity.Spread{Mean: interval.Mean, Dev: interval.Mean - shortestAllowed}
	return []problem{{
		path: joinPath(k.Name, "every"), hint: "write every: " + narrower.String(),
		msg: fmt.Sprintf("every %s can be shorter than the %s that this fault needs between two starts", interval,
			quantity.Duration(shortestAllowed)),
	}}
}
