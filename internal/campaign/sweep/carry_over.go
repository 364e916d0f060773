package sweep

// This file decides whether a long-running cluster may run another trial. A store can look recovered and still carry a
// trial's effects: a congestion window that a loss has closed does not open again on a link without delay.

import (
	"math"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/scenarios"
)

// maxUntriedPerRun limits the settings of a run that no trial has shown to be harmless. It bounds the trials that are
// wasted after one that turns out to spoil the cluster.
const maxUntriedPerRun = 4

// minServedShare is the share of the due requests that a store must serve during a fault to not count as overloaded.
const minServedShare = 0.9

// spoilsByDesign reports whether a fault may drop or reorder packets, or ends a process or its connections.
func spoilsByDesign(f scenarios.Fault) bool {
	if plan.EffectsOf(f.Kind, f.Params).Any(plan.EndsProcess) {
		return true
	}
	isSteadyDelay := f.Kind == "net.delay" && !f.Params.Has("jitter_ns") && !f.Params.Has("trace")
	return plan.SubsystemOf(f.Kind) == plan.SubsystemNetwork && !isSteadyDelay
}

// trialsForOneCluster returns the first of the next trials, up to one that must be the last on its cluster.
func trialsForOneCluster(next, done []Trial) []Trial {
	untried := 0
	for i, v := range next {
		earlier := slices.DeleteFunc(slices.Clone(done), func(other Trial) bool { return !other.equal(v.Setting) })
		if len(earlier) == 0 && !v.Control {
			untried++
		}
		if untried == maxUntriedPerRun || slices.ContainsFunc(earlier, func(t Trial) bool { return t.SpoiledCluster }) {
			return next[:i+1]
		}
	}
	return next
}

// untilSpoiled returns the measured trials of a long-running cluster, up to the first that changed the leader or
// overloaded the store. The later ones have to run again.
func untilSpoiled(finished FinishedRun, trials []Trial) []Trial {
	for i := range trials {
		v := &trials[i]
		aftermath := run.Span{Start: v.Span("fault").Start, End: math.MaxInt64}
		if i+1 < len(trials) {
			aftermath.End = trials[i+1].Span("fault").Start
		}

		changedLeader := finished.LeaderChanges("", []run.Span{aftermath}) > 0
		v.SpoiledCluster = changedLeader || v.overloadedStore()
		if v.SpoiledCluster {
			return trials[:i+1]
		}
	}
	return trials
}

// overloadedStore reports whether the trial's fault caused an outage, a backlog or errors.
func (t Trial) overloadedStore() bool {
	baseline, _ := t.Phase("baseline")
	fault, _ := t.Phase("fault")
	before, during := baseline.Ops[metric.AllOps], fault.Ops[metric.AllOps]

	outage, _ := Outage.ValueIn(t)
	served := during.Rate * t.Span("fault").Seconds()
	hasBacklog := served < minServedShare*float64(during.OK)
	errorShare := func(o run.Ops) float64 { return float64(o.Errors()) / float64(max(o.All(), 1)) }
	return outage > 0 || hasBacklog || errorShare(during) > 2*errorShare(before)
}
