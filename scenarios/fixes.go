package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/target"
	"brownout/kvserver/slots"
)

// fixSpec is one entry of timeline.fixes.
func fixSpec(fix *Fix) *spec {
	sp := &spec{doc: "one fix", noun: "fix", fields: []field{
		{"at", true, duration("time to apply the fix, from the end of the baseline; a fault must be active then", "8s",
			&fix.At)},
	}}
	sp.begin = func(n *node) { fix.Line = n.at.line }
	for _, k := range plan.FixKinds {
		sp.oneOf = append(sp.oneOf, k.Name)
		sp.fields = append(sp.fields, field{k.Name, false, fixKindSpec(k, fix)})
	}
	return sp
}

func fixNames() []string {
	var names []string
	for _, k := range plan.FixKinds {
		names = append(names, k.Name)
	}
	return names
}

func fixKindSpec(k plan.FixKind, f *Fix) *spec {
	sp := &spec{doc: k.Doc}
	sp.begin = func(*node) { f.Kind, f.Params = k.Name, plan.Params{} }
	add := func(name string, required bool, s *spec) { sp.fields = append(sp.fields, field{name, required, s}) }
	if k.Changes != plan.NoFault {
		add("fault", true, lowered(text("id of the fault to change: f1 is the first in the file", "f1", &f.Fault)))
	}
	if k.On != "" {
		add("on", false, selectorSpec("node selector (default "+k.On+")", k.On, &f.On))
	}
	for _, p := range k.Params {
		add(p.Name, p.Required, paramSpec(plan.Kind{}, p, &f.Params))
	}
	if k.Config {
		config := &spec{
			doc: "new settings of the target", absent: map[string]string{},
			begin: func(*node) { f.Config = map[string]string{} },
		}
		for _, t := range target.Defs {
			for _, c := range t.Settings {
				switch {
				case t.Fixed == nil:
				case slices.Contains(t.Fixed, c.Name):
					config.absent[c.Name] = c.Name + " cannot change while the cluster has data"
				default:
					config.fields = append(config.fields, field{c.Name, false, settingSpec(c, func(v string) { f.Config[c.Name] = v })})
				}
			}
		}
		add("config", false, config)
	}
	return sp
}

// fixID is the name of the fix at an index.
func fixID(i int) string { return "fix" + strconv.Itoa(i+1) }

// problems of fixes, by paths of the scenario.
func (s *Scenario) fixProblems() (out []problem) {
	if n := len(s.Timeline.Fixes); n > maxFixes {
		out = append(out, problem{path: "timeline.fixes", msg: fmt.Sprintf("%d fixes; at most %d", n, maxFixes)})
	}
	for i := range s.Timeline.Fixes {
		path := fmt.Sprintf("timeline.fixes[%d]", i)
		for _, p := range s.validateFix(&s.Timeline.Fixes[i]) {
			p.path = strings.TrimSuffix(join(path, p.path), ".")
			out = append(out, p)
		}
	}
	return out
}

// validateFix returns what is wrong with a fix, by paths below it.
func (s *Scenario) validateFix(f *Fix) (out []problem) {
	k, ok := plan.FixNamed(f.Kind)
	if !ok {
		return []problem{{msg: fmt.Sprintf("unknown fix %q", f.Kind), hint: nearest.Hint(f.Kind, fixNames())}}
	}
	bad := func(name, hint, format string, a ...any) {
		out = append(out, problem{path: strings.TrimSuffix(join(k.Name, name), "."), msg: fmt.Sprintf(format, a...), hint: hint, needs: []string{"timeline.faults"}})
	}
	out = append(out, validateTimes("at", f.At, longestRun)...)
	if !slices.ContainsFunc(s.Timeline.Faults, func(o Fault) bool { return o.lasts(f.At) }) {
		out = append(out, problem{
			path: "at", msg: fmt.Sprintf("no fault is active at %s", quantity.Duration(f.At)),
			hint: s.faultTimes(), needs: []string{"timeline.faults"},
		})
	}
	if k.Changes != plan.NoFault {
		out = append(out, s.validateFixed(f, k)...)
	}
	if on := cmp.Or(f.On, k.On); on != "" {
		if err := selector.Parse(on).Check(s.Target.extent()); err != nil {
			out = append(out, problemAt(join(k.Name, "on"), err, inExtent...))
		}
	}
	has := func(name string) bool {
		i := slices.IndexFunc(k.Params, func(p plan.Param) bool { return p.Name == name })
		return i >= 0 && f.Params.Has(k.Params[i].Key()) || name == "config" && len(f.Config) > 0
	}
	for _, p := range k.Params {
		v, given := f.Params[p.Key()]
		switch {
		case !given && p.Required:
			bad(p.Name, "", "%s has no %s", k.Name, p.Name)
		case given && len(p.Words) > 0 && !slices.Contains(p.Words, f.Params.String(p.Name)):
			bad(p.Name, "", "%v is not one of %s", v, strings.Join(p.Words, ", "))
		case given && p.Type != plan.Word && p.Type != plan.Selector && p.Type != plan.Limit:
			if err := outside(p, v); err != nil {
				bad(p.Name, "", "%v", err)
			}
		}
	}
	if k.AnyOf != nil && !slices.ContainsFunc(k.AnyOf, has) {
		bad("", "set at least one of them", "%s requires one of %s", k.Name, strings.Join(k.AnyOf, ", "))
	}
	switch k.Name {
	case "leader.move":
		if s.Target.Nodes == 1 {
			bad("", "increase target.nodes", "a single node cannot transfer leadership")
		}
		if to := f.Params.String("to"); to != "" {
			if _, ok := selector.Number(to); !ok {
				other := "n2"
				if f.On == other {
					other = "n1"
				}
				bad("to", "write to: "+other, "%q is not a node name", to)
			} else if err := s.Target.extent().CheckNode(to); err != nil {
				bad("to", "", "%v", err)
			} else if to == f.On {
				bad("to", "", "%s is both the source and the destination", to)
			}
		}
	case "node.restart":
		kind, _ := target.Named(s.Target.Kind)
		for _, p := range validateConfig(kind, s.Target.with(f.Config)) {
			p.path = join(join(k.Name, "config"), strings.TrimPrefix(p.path, "target.config."))
			p.needs = []string{"target.config"}
			out = append(out, p)
		}
	case "load.thin":
		if s.Workload.Load.Closed && int(f.Params.Float("to")/100*float64(s.Workload.Load.Clients)) < 1 {
			bad("to", "increase workload.load.clients", "%s of %d clients is less than one",
				quantity.Percent(f.Params.Float("to")), s.Workload.Load.Clients)
		}
	}
	return out
}

// with returns the target's settings with others in place of some.
func (t Target) with(config map[string]string) map[string]string {
	all := maps.Clone(t.Config)
	if all == nil {
		all = map[string]string{}
	}
	maps.Copy(all, config)
	if all["lock"] != "sharded" && config["lock_shards"] == "" {
		delete(all, "lock_shards") // of the lock before
	}
	return all
}

// validateFixed checks the fault that a fix changes.
func (s *Scenario) validateFixed(f *Fix, k plan.FixKind) (out []problem) {
	bad := func(name, hint, format string, a ...any) []problem {
		return append(out, problem{path: join(k.Name, name), msg: fmt.Sprintf(format, a...), hint: hint, needs: []string{"timeline.faults"}})
	}
	fault := s.faultNamed(f.Fault)
	switch {
	case fault == nil:
		return bad("fault", s.faultHint(), "there is no fault %q in this timeline", f.Fault)
	case !fault.lasts(f.At):
		return bad("fault", s.faultTimes(), "%s is not active at %s", f.Fault, quantity.Duration(f.At))
	case k.Changes != plan.LimitFault:
		return nil
	}
	limit, ok := plan.LimitOf(fault.Kind)
	switch {
	case !ok:
		return bad("fault", "", "%s %s has no limit to raise; these faults do: %s",
			f.Fault, fault.Kind, strings.Join(plan.Limits(), ", "))
	case fault.Profile != nil:
		return bad("fault", "", "%s has a profile, so its limit is not constant", f.Fault)
	}
	to, err := parseParam(limit, respellParam(fault.Kind, limit, f.Params.String("to")))
	if err == nil {
		err = outside(limit, to)
	}
	if err != nil {
		hint := "write to: " + paramExample(limit)
		if old, ok := fault.Params[limit.Key()]; ok { // the example may be no higher
			hint = "write a limit above " + printParam(limit, old)
		}
		return bad("to", hint, "limit of %s: %v", fault.Kind, err)
	}
	if old, ok := fault.Params[limit.Key()]; ok && (plan.Params{"v": to}).Float("v") <= (plan.Params{"v": old}).Float("v") {
		return bad("to", "", "%s is not above the current limit %s of %s",
			printParam(limit, to), printParam(limit, old), f.Fault)
	}
	return nil
}

// lasts reports whether a fault is in force at a time and was before.
func (f *Fault) lasts(at time.Duration) bool { return f.At < at && at < f.At+f.length() }

func (s *Scenario) faultNamed(id string) *Fault {
	for i := range s.Timeline.Faults {
		if faultID(i) == id {
			return &s.Timeline.Faults[i]
		}
	}
	return nil
}

// faultTimes says when faults are in force.
func (s *Scenario) faultTimes() string {
	var words []string
	for i, f := range s.Timeline.Faults {
		words = append(words, fmt.Sprintf("%s is active from %s to %s",
			faultID(i), quantity.Duration(f.At), quantity.Duration(f.At+f.length())))
	}
	if words == nil {
		return "the timeline has no faults"
	}
	return strings.Join(words, ", ")
}

// resolveFix counts a fix's time from the run's zero and writes its limit as its fault has it.
func (s *Scenario) resolveFix(f Fix, baselineEnd time.Duration) plan.Fix {
	k, _ := plan.FixNamed(f.Kind) // problems has seen to it
	shards := plan.Target{Config: s.Target.Config}.Shards()
	on := selector.InShards(cmp.Or(f.On, k.On), func(key string) int { return slots.ShardOf(key, shards) })
	r := plan.Fix{Kind: f.Kind, At: baselineEnd + f.At, On: on, Fault: f.Fault, Params: plan.Params{}, Config: f.Config, Line: f.Line}
	maps.Copy(r.Params, f.Params)
	if k.Changes == plan.LimitFault {
		kind := s.faultNamed(f.Fault).Kind
		limit, _ := plan.LimitOf(kind)
		to, err := parseParam(limit, respellParam(kind, limit, f.Params.String("to")))
		if err != nil {
			panic(errors.Join(errors.New("scenarios: limit of a checked fix"), err))
		}
		r.Params = plan.Params{limit.Key(): to}
	}
	return r
}

// thinOf says how fixes change the load.
func thinOf(fixes []plan.Fix) (out []plan.Thin) {
	for _, f := range fixes {
		if f.Kind == "load.thin" {
			out = append(out, plan.Thin{At: f.At, To: f.Params.Float("to") / 100})
		}
	}
	slices.SortStableFunc(out, func(a, b plan.Thin) int { return cmp.Compare(a.At, b.At) })
	return out
}
