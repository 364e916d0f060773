package hunt

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/run"
)

// AsPlayed returns the session up to a time of its run, with the leader at the start of each plan.
func (s Session) AsPlayed(events []run.Event, until int64) Session {
	s.Plans = slices.Clone(s.Until(until))
	s.leaders = make([]string, len(s.Plans))
	for i := range s.Plans {
		for _, e := range events {
			if e.Type == run.LeaderChanged && e.T <= int64(s.starts[i]) {
				s.leaders[i] = cmp.Or(e.Node, s.leaders[i])
			}
		}
		late := func(f Fault) bool { return int64(s.starts[i]+f.At) > until }
		s.Plans[i].Faults = slices.DeleteFunc(slices.Clone(s.Plans[i].Faults), late)
	}
	return s
}

// nodeParam matches a parameter that may name a node.
var nodeParam = regexp.MustCompile(`\b(on|from|to): [\w-]+`)

// last returns the case of the last n plans. A new cluster is likely to have the same first leader as
// this one had. So that node swaps names with the one that led when these plans began, and a fault that
// names a node finds it in the same role.
func (s Session) last(n int) Case {
	from := max(0, len(s.Plans)-n)
	c := NewSession(s.Case, s.Plans[from:]).Case
	if from >= len(s.leaders) {
		return c
	}
	first, _ := s.Nodes.Find(s.leaders[0])
	later, _ := s.Nodes.Find(s.leaders[from])
	if first.Set != later.Set {
		return c
	}
	swap := map[string]string{s.leaders[0]: s.leaders[from], s.leaders[from]: s.leaders[0]}
	swapped := func(param string) string {
		key, name, _ := strings.Cut(param, ": ")
		return key + ": " + cmp.Or(swap[name], name)
	}
	for i, f := range c.Faults {
		c.Faults[i].Params = nodeParam.ReplaceAllStringFunc(f.Params, swapped)
		c.Faults[i].When = nodeParam.ReplaceAllStringFunc(f.When, swapped)
	}
	return c
}

// Suspects returns candidate reproductions of a failure after the last plan, fastest first: the load alone, the last
// plan, the last two, the last one twice (it may expose its own damage), the last one after all earlier restarts, all
// plans with short gaps, and all plans unchanged.
func (s Session) Suspects() (out []Case) {
	n := len(s.Plans)
	for i := range min(n, 2) + 1 {
		out = append(out, s.last(i))
	}
	if n <= 2 {
		return out
	}
	all := s.last(n)
	trigger := s.Plans[n-1]
	out = append(out, NewSession(s.Case, []Plan{trigger, trigger}).Case)
	restarts := all
	restarts.Faults = nil
	for i, f := range all.Faults {
		if f.restarts() || i >= len(all.Faults)-len(trigger.Faults) {
			restarts.Faults = append(restarts.Faults, f)
		}
	}
	return append(out, restarts.closer(2*electionGap), all.closer(electionGap), all)
}
