package scenarios

import (
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/selector"
)

// withRegionsExpanded returns s with the regions in all its selectors replaced by their members. It does not change
// the slices and maps of the original scenario.
func (s Scenario) withRegionsExpanded() Scenario {
	if s.Network.Topology == nil {
		return s
	}
	expand := func(text string) string { return expandRegions(text, s.Network.Topology.Regions) }
	expandParams := func(params plan.Params, definitions []plan.Param) plan.Params {
		params = params.Clone()
		for _, p := range definitions {
			if text := params.String(p.Name); p.Type == plan.Selector && text != "" {
				params[p.Name] = expand(text)
			} else if p.Type == plan.Links && params.Cuts() != nil {
				params[p.Name] = params.Cuts().Replace(expand).String()
			}
		}
		return params
	}
	expandTrigger := func(when *plan.Trigger) *plan.Trigger {
		if when == nil {
			return nil
		}
		trigger := *when
		trigger.On = expand(trigger.On)
		return &trigger
	}
	t := &s.Timeline
	t.Faults, t.Actions, t.Fixes = slices.Clone(t.Faults), slices.Clone(t.Actions), slices.Clone(t.Fixes)
	for i := range t.Faults {
		f := &t.Faults[i]
		k, _ := plan.LookupKind(f.Kind)
		f.On, f.From, f.To, f.Split = expand(f.On), expand(f.From), expand(f.To), expand(f.Split)
		f.Params = expandParams(f.Params, k.Params)
		f.When = expandTrigger(f.When)
	}
	for _, f := range t.actionsAndFixes() {
		k, _ := plan.LookupFixKind(f.Kind)
		f.On = expand(f.On)
		f.When = expandTrigger(f.When)
		f.Params = expandParams(f.Params, k.Params)
	}
	s.Target.Setup = slices.Clone(s.Target.Setup)
	for i, step := range s.Target.Setup {
		s.Target.Setup[i].On = expand(step.On)
	}
	return s
}

// expandRegions replaces each region in a selector or a split with the region's nodes. A region stands for the client
// only if it has no other member.
func expandRegions(text string, regions map[string][]string) string {
	sides := strings.Split(text, "|")
	for i, side := range sides {
		terms := strings.Split(side, ",")
		for k, term := range terms {
			name := strings.TrimSpace(term)
			members := slices.Clone(regions[name])
			if len(members) > 1 {
				members = slices.DeleteFunc(members, func(m string) bool { return m == selector.Client })
			}
			if len(members) > 0 {
				terms[k] = strings.Replace(term, name, strings.Join(members, ","), 1)
			}
		}
		sides[i] = strings.Join(terms, ",")
	}
	return strings.Join(sides, "|")
}
