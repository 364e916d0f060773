package hunt

import (
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// TruncateAt returns the session without the plans and faults that start after until, and records the leader at the
// start of each plan.
func (s Session) TruncateAt(events []run.Event, until int64) Session {
	s.Plans = slices.Clone(s.PlansStartedBy(until))
	s.leaders = make([]string, len(s.Plans))
	leaders := run.LeadershipOf(events)
	for i := range s.Plans {
		s.leaders[i] = leaders.LeaderAt(0, int64(s.planStarts[i])).Node
		late := func(f search.Fault) bool { return int64(s.planStarts[i]+f.At) > until }
		s.Plans[i].Faults = slices.DeleteFunc(slices.Clone(s.Plans[i].Faults), late)
	}
	return s
}

// lastPlans returns a case with only the session's last n plans.
//
// A new cluster is likely to elect the session's first leader again, but another node may have been the leader when
// these plans began. lastPlans swaps the names of those two nodes, so that a fault on a named node hits the same role
// as before.
func (s Session) lastPlans(n int) search.Case {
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
	swapped := func(p search.Params) search.Params {
		for _, name := range []string{"on", "from", "to"} {
			if node := p.Get(name); node != "" && swap[node] != "" {
				p.Set(name, swap[node])
			}
		}
		return p
	}
	for i, f := range c.Faults {
		c.Faults[i].Params = swapped(f.Params)
		c.Faults[i].When = string(swapped(search.Params(f.When)))
	}
	return c
}

// Suspects returns cases that may reproduce a failure after the session's last plan, fastest first:
//   - the load alone
//   - the last plan
//   - the last two plans
//   - the last plan twice, since the second time may expose damage from the first
//   - the last plan after all earlier restarts
//   - all plans with short gaps
//   - all plans unchanged
func (s Session) Suspects() (out []search.Case) {
	n := len(s.Plans)
	for i := range min(n, 2) + 1 {
		out = append(out, s.lastPlans(i))
	}
	if n <= 2 {
		return out
	}
	all := s.lastPlans(n)
	trigger := s.Plans[n-1]
	out = append(out, NewSession(s.Case, []Plan{trigger, trigger}).Case)
	restarts := all
	restarts.Faults = nil
	for i, f := range all.Faults {
		if f.RestartsNode() || i >= len(all.Faults)-len(trigger.Faults) {
			restarts.Faults = append(restarts.Faults, f)
		}
	}
	return append(out, restarts.WithMaxGap(2*search.ElectionGap), all.WithMaxGap(search.ElectionGap), all)
}

// suspectsOfLoss is like [Session.Suspects] for a run whose last lost request was acknowledged at lostUntil, which may
// be 0. Read-backs show a loss only at the end of the run, but its cause is the plan that was active at that time, or
// that started just afterwards. The whole session remains the last suspect.
func (s Session) suspectsOfLoss(events []run.Event, lostUntil int64) []search.Case {
	const maxTimeToFault = int64(time.Second)
	early := s.TruncateAt(events, s.endOfPlanAt(lostUntil+maxTimeToFault))
	if lostUntil == 0 || len(early.Plans) == len(s.Plans) {
		return s.Suspects()
	}
	return append(early.Suspects(), s.lastPlans(len(s.Plans)))
}
