package checkers

import (
	"cmp"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/lease"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newLeaseChecker returns the checker of the lease workload, configured with the periods of the run's faults, actions,
// elections and restarts.
func newLeaseChecker(r Input) checker.Checker {
	opt := lease.Options{Monitored: true}
	addDisturbance := func(start run.Event, end int64) {
		s := checker.Span{Start: start.T, End: end}
		subsystem := plan.SubsystemOf(start.Kind)
		// A skewed wall clock does not excuse a violation. Whether the store is to blame depends on its documented
		// guarantees.
		if subsystem == plan.SubsystemWallClock {
			return
		}
		opt.Disturbed = append(opt.Disturbed, s)
		if subsystem == plan.SubsystemMonotonicClock {
			opt.ClockFaults = append(opt.ClockFaults, s)
		}
	}
	active := map[string]run.Event{}
	for _, e := range slices.SortedStableFunc(slices.Values(r.Events), func(a, b run.Event) int {
		return cmp.Compare(a.T, b.T)
	}) {
		switch id := cmp.Or(e.Fix, e.Fault); e.Type {
		case run.FaultFired, run.ActionStarted:
			if _, again := active[id]; !again {
				active[id] = e
			}
		case run.FaultHealed, run.ActionEnded:
			if start, ok := active[id]; ok {
				addDisturbance(start, e.T)
				delete(active, id)
			}
		case run.LeaderChanged, run.NodeStarted, run.NodeReady, run.NodeExited, run.NodeStalled:
			addDisturbance(e, e.T)
		}
	}
	for _, start := range active {
		addDisturbance(start, math.MaxInt64)
	}
	return lease.New(opt)
}
