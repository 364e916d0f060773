package checkers

import (
	"math"

	"brownout/checker"
	"brownout/internal/analysis/readback"
	"brownout/internal/run"
)

// newReadBackChecker returns the checker for an HTTP load whose requests are read back.
func newReadBackChecker(r Input) checker.Checker {
	return readback.New(readback.Options{
		Load: r.Plan.Load.HTTP, Disruptions: disruptions(r.Events), Crashes: crashesDuringLoad(r),
	})
}

// disruptions returns the periods of the faults, and the moments of the actions, exits and failovers.
func disruptions(events []run.Event) (all []checker.Span) {
	active := map[string]int{} // the index in all of each fault that has not been healed
	for _, e := range events {
		switch i, isActive := active[e.Fault]; {
		case e.Type == run.FaultFired && !isActive:
			active[e.Fault] = len(all)
			all = append(all, checker.Span{Start: e.T, End: math.MaxInt64})
		case e.Type == run.FaultHealed && isActive:
			all[i].End = e.T
			delete(active, e.Fault)
		case e.Type == run.ActionStarted, e.Type == run.NodeExited, e.Type == run.LeaderChanged:
			all = append(all, checker.Span{Start: e.T, End: e.T})
		}
	}
	return all
}
