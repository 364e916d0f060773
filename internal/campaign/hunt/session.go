package hunt

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

// warmupTime is the duration of the load before the first plan.
const warmupTime = 2 * time.Second

// A Session is one run that injects several fault plans in sequence.
type Session struct {
	search.Case
	Plans        []Plan
	planStarts   []time.Duration // start time of each plan, on the same clock as the run's events
	mainFaultIDs []string        // ID of each plan's main fault
	leaders      []string        // the leader at the start of each plan; set by [Session.TruncateAt]
}

// NewSession schedules plans with a fault-free period after each. base supplies the other fields of the case.
func NewSession(base search.Case, plans []Plan) Session {
	return newSessionAfter(warmupTime, base, plans)
}

func newSessionAfter(warmup time.Duration, base search.Case, plans []Plan) Session {
	s := Session{Case: base, Plans: plans}
	s.Faults = nil
	s.Before = warmup
	s.After = base.QuietPeriod()
	at := time.Duration(0)
	for _, p := range plans {
		s.planStarts = append(s.planStarts, warmup+at)
		earlier, _ := search.SplitFaultsAndActions(s.Faults)
		s.mainFaultIDs = append(s.mainFaultIDs, fmt.Sprint("f", len(earlier)+p.Main+1))
		for _, f := range p.Faults {
			f.At += at
			s.Faults = append(s.Faults, f)
		}
		at += p.length() + s.QuietPeriod()
		s.After = cmp.Or(p.LoadAfter, s.QuietPeriod())
	}
	return s
}

// PlansStartedBy returns the plans that had started by the time at, given in ns of run time.
func (s Session) PlansStartedBy(at int64) []Plan {
	n := 0
	for n < len(s.planStarts) && int64(s.planStarts[n]) <= at {
		n++
	}
	return s.Plans[:n]
}

// endOfPlanAt returns the last nanosecond of the plan that is active at the time at, including its quiet period. It
// returns AtEnd for the last plan.
func (s Session) endOfPlanAt(at int64) int64 {
	if next := len(s.PlansStartedBy(at)); next < len(s.planStarts) {
		return int64(s.planStarts[next]) - 1
	}
	return search.AtEnd
}

// keepsPlannedTimes reports whether the run follows its timeline like any scenario. Otherwise it starts each plan as
// soon as the store has recovered, which would leave the load's changes behind.
func (s Session) keepsPlannedTimes() bool {
	return slices.ContainsFunc(s.Plans, func(p Plan) bool { return p.LoadAfter > 0 })
}

// withStartedPlans returns the session with only the plans that its run has started, at their actual start times.
func (s Session) withStartedPlans(events []run.Event) Session {
	if s.keepsPlannedTimes() {
		return s
	}

	out := Session{Case: s.Case}
	for _, t := range search.StartedTrials(events) {
		out.Plans = append(out.Plans, s.Plans[t.Trial])
		out.mainFaultIDs = append(out.mainFaultIDs, s.mainFaultIDs[t.Trial])
		out.planStarts = append(out.planStarts, time.Duration(t.Start))
	}
	return out
}
