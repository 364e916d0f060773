package checkers

import (
	"slices"
	"time"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

// maxCrashDetectionDelay is the longest time, in ns, that the load generator takes to notice a crash. Other nodes may
// acknowledge writes during that time.
const maxCrashDetectionDelay = int64(250 * time.Millisecond)

// NewKeyValueChecker returns the checker for a run of the key-value (kv) workload.
func NewKeyValueChecker(r Input) checker.Checker {
	k := newRegisterChecker(watchOptions(r))
	var load run.LoadStartData
	if i := slices.IndexFunc(r.Events, func(e run.Event) bool { return e.Type == run.LoadStarted }); i >= 0 {
		load, _ = run.Unpack[run.LoadStartData](r.Events[i]) // the events were validated when they were read
	}
	if load.StaleReads {
		k.AllowStaleReads()
	}
	if i := slices.IndexFunc(r.Events, func(e run.Event) bool { return e.Type == run.ViolationFound }); i >= 0 {
		violation, _ := run.Unpack[run.ViolationData](r.Events[i])
		k.StopAt(violation.Op)
	}
	k.SetCrashes(crashesDuringLoad(r))
	k.Unaudited = !load.ReadsBeforeOverwrite
	k.conditions = &conditionTally{events: r.Events, staleReads: load.StaleReads, isSearch: r.Plan.Search != nil}
	return k
}

// crashesDuringLoad returns the node exits and failovers during the load. It returns nil if a fault wipes a node's
// disk, because such a run may be testing a node's first start, and no writes precede a first start.
func crashesDuringLoad(r Input) (all []checker.Crash) {
	replicated := r.Plan.Target.Nodes > 1
	var leaders run.LeaderTracker
	for _, e := range r.Events {
		switch isFailover := leaders.IsFailover(e); {
		case e.Type == run.LoadEnded:
			return all
		case e.Type == run.FaultFired && record.EmptiesDisk(e):
			return nil
		case e.T <= 0:
		case e.Type == run.NodeExited, isFailover && replicated:
			c := checker.Crash{From: e.T, To: e.T}
			if replicated || len(r.Plan.Target.Groups) > 1 || r.Plan.Target.Downstream != nil {
				c.To += maxCrashDetectionDelay
			}
			all = append(all, c)
		}
	}
	return all
}
