package profile

// This file finds the effects that come from brownout's pool of clients, and not from the store.

import (
	"cmp"
	"iter"

	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/campaign/sweep"
	"brownout/internal/history"
	"brownout/internal/run"
)

// maxPoolFactor is the factor by which waiting for clients may move a trial's metric before it counts as the cause of
// an effect. Right at a threshold, any wait would otherwise count.
const maxPoolFactor = 1.15

// poolLimit returns the reason why requests of a run waited for a client, if any did.
func (d *Design) poolLimit(res run.Result) run.ClientLimit {
	if d.fixedClients > 0 {
		return run.LimitFixedPool
	}
	return cmp.Or(res.Load.PoolBound, run.LimitHost) // Without a bound, the generator did not keep up.
}

// observePool records which effects of an observed trial might vanish if no request had waited for a client.
func (v *clientView) observePool(trial sweep.Trial, limit run.ClientLimit, observation *Observation) {
	if !v.finished.Load.Adjustable { // A load tool has its own clients.
		return
	}
	span := trial.Span("fault")
	differ := func(a, b float64) bool { return max(a, b) > maxPoolFactor*min(a, b) }

	if observation.OverLimit {
		best := v.measureIn(v.withoutClientWaits(), span)
		isWithinLimit := best.Problem == "" && best.Meets(v.condition.Cmp, v.limit)
		if isWithinLimit && differ(best.Value, observation.Metric) {
			observation.OverLimitBy = limit
		}
	}

	if observation.Goodput < CollapseGoodput && observation.RescuedBy != ByFailover {
		best := v.shareServedInTime(span)
		if best >= CollapseGoodput && differ(best, observation.Goodput) {
			observation.CollapsedBy = limit
		}
	}

	healed := faultOf(v.finished, trial).End
	observation.RecoveryIncludesBacklog = v.mostlyWaitedForClients(
		run.Span{Start: healed, End: healed + int64(observation.Recovery)})
}

// mostlyWaitedForClients reports whether the requests that were due in a period spent more time waiting for a client
// than for the store.
func (v *clientView) mostlyWaitedForClients(span run.Span) bool {
	var forClient, forStore int64
	for op := range v.finished.Operations(metric.Ops{Kind: metric.AllOps}, span) {
		if span.Contains(op.Due) && op.ID < history.RetryIDStep {
			forClient += op.Call - op.Due
			forStore += op.Return - op.Call
		}
	}
	return forClient > forStore
}

// withoutClientWaits returns the best that the clients could have seen with an unlimited pool. Each request takes only
// its service time, and those that failed only by waiting for a client succeed.
func (v *clientView) withoutClientWaits() metric.Source {
	actual := v.finished.Source
	best := actual
	best.Latencies = v.serviceTimes
	best.Means = v.serviceTimes
	best.Count = func(ops metric.Ops, spans []run.Span) metric.Counts {
		counts := actual.Count(ops, spans)
		failed := counts.Errors() - counts.Queued
		return metric.Counts{OK: counts.All() - counts.Aborts - failed, Fail: failed, Aborts: counts.Aborts}
	}
	best.Completed = func(ops metric.Ops, spans []run.Span) int64 {
		return actual.Completed(ops, spans) + actual.Count(ops, spans).Queued
	}
	return best
}

// sentDuring yields the requests that the store got in a period. Those that waited for a client until after the heal
// say nothing about the fault.
func (v *clientView) sentDuring(ops metric.Ops, span run.Span) iter.Seq[*history.Op] {
	return func(yield func(*history.Op) bool) {
		for op := range v.finished.Operations(ops, span) {
			wasSent := op.Return > op.Call
			if wasSent && span.Contains(op.Due) && span.Contains(op.Call) && !yield(op) {
				return
			}
		}
	}
}

// serviceTimes yields the service times of the requests that the store got in spans.
func (v *clientView) serviceTimes(ops metric.Ops, _ bool, spans []run.Span) iter.Seq[opstats.Latency] {
	return func(yield func(opstats.Latency) bool) {
		for _, span := range spans {
			for op := range v.sentDuring(ops, span) {
				if _, latency := v.finished.Latency(op, true); !yield(latency) {
					return
				}
			}
		}
	}
}

// shareServedInTime returns the share of the requests that the store got during the fault and served in less than the
// timeout. It is the best goodput that more clients could have had.
func (v *clientView) shareServedInTime(span run.Span) float64 {
	var counts requestCounts
	for op := range v.sentDuring(metric.Ops{Kind: metric.AllOps}, span) {
		counts.classOf(op).offered++
		wasSlow := v.deadline.Late(op) && !v.deadline.FailedOnlyByClientWait(op)
		if op.Outcome == history.OK && !wasSlow && !wasReleasedByHeal(op, span) {
			counts.classOf(op).inTime++
		}
	}

	if share, ok := counts.worstShare(v.baseline); ok {
		return share
	}
	all := classCounts{counts.reads.offered + counts.writes.offered, counts.reads.inTime + counts.writes.inTime}
	return float64(all.inTime) / float64(max(all.offered, 1))
}

// trialsJustBeyond returns the valid trials from a threshold up to twice its intensity, or up to the end of its
// bracket.
func (c *cellState) trialsJustBeyond(at, high int) (trials []*cellTrial) {
	const nearSteps = 2
	for _, t := range c.validTrials() {
		if t.step >= at && t.step <= max(at+nearSteps, high) {
			trials = append(trials, t)
		}
	}
	return trials
}

// poolLimitAt returns what limited the pool, if that may have caused the effect in at least half of the trials that
// have it just beyond a threshold. Otherwise it returns "".
func (c *cellState) poolLimitAt(l location, effect func(Observation) (bool, run.ClientLimit)) (limit run.ClientLimit) {
	var byPool, byStore int
	for _, t := range c.trialsJustBeyond(l.at, l.high) {
		switch hasEffect, by := effect(t.Observation); {
		case by != "":
			byPool++
			limit = by
		case hasEffect:
			byStore++
		}
	}
	if byPool < byStore {
		return ""
	}
	return limit
}

func (o Observation) overLimit() (bool, run.ClientLimit) { return o.OverLimit, o.OverLimitBy }

func (o Observation) collapsed() (bool, run.ClientLimit) {
	return o.Goodput < CollapseGoodput, o.CollapsedBy
}

// isClientLimited reports whether requests waited for clients in most trials just beyond a threshold. It replaces
// [cellState.poolLimitAt] for the trials of method 0, which recorded no more than that.
func (c *cellState) isClientLimited(l location) bool {
	surplus := 0
	for _, t := range c.trialsJustBeyond(l.at, l.at) {
		if waitedForClients(t.Trial) {
			surplus++
		} else {
			surplus--
		}
	}
	return l.state == Found && surplus > 0
}

// waitedForClients reports whether waiting for a free client caused most of a trial's errors, or more than half of its
// median latency.
func waitedForClients(trial sweep.Trial) bool {
	phase, _ := trial.Phase("fault")
	all := phase.Ops[metric.AllOps]
	return 2*all.Queued > all.Errors() || all.Response.P50 > 2*all.Service.P50
}
