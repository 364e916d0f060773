package judge

import (
	"fmt"
	"slices"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// saturatedLockPercent is the share of the time with a queue from which a lock may have limited the throughput.
const saturatedLockPercent = 80

// lockWaitExcuse returns a finding if an expectation may have been missed only because a node's operations queued for a
// lock that a delayed operation held. The scenario did not request that wait.
func (j *judgement) lockWaitExcuse(p expectation, v run.Verdict) finding {
	queued := slices.DeleteFunc(slices.Clone(j.res.Faults), func(f run.Fault) bool {
		return plan.Params(f.Measured).Float(run.LockWaitKey) == 0 || f.End <= f.Start
	})
	if p.err != nil || v != run.Fail || len(queued) == 0 {
		return finding{}
	}

	for _, c := range j.rec.lockWaitCorrections(queued) {
		passes := j.verdictWithCorrection(p, c) != v
		if !passes && c.stalls != nil && p.Metric.Name == "throughput" {
			passes = j.verdictWithChange(p, func(rec *record) { rec.assumeSuccessSpans = c.stalls }) != v
		}
		if passes {
			f := queued[0]
			wait := int64(plan.Params(f.Measured).Float(run.LockWaitKey))
			return finding{run.DelayExceeded, fmt.Sprintf(
				"%s %s added %s more than requested, because operations queued for a file's lock",
				f.ID, f.Kind, quantity.Time(wait))}
		}
	}
	return finding{}
}

// lockWaitCorrections returns estimates of a run without the lock waits of these faults. A request may have waited once
// at the end of the longest queue, or at each of its operations. If an open loop saturated the lock, the whole backlog
// may be due to it.
func (rec *record) lockWaitCorrections(faults []run.Fault) []*correction {
	var spans, saturated []run.Span
	var maxWait, share float64
	for _, f := range faults {
		measured := plan.Params(f.Measured)
		span := run.Span{Start: f.Start, End: f.End}
		spans = append(spans, span)
		maxWait = max(maxWait, measured.Float(run.MaxLockWaitKey))
		share = max(share, measured.Float(run.LockWaitShareKey)/100)
		if measured.Float(run.LockBusyKey) >= saturatedLockPercent && !rec.plan.Load.Closed {
			saturated = append(saturated, span)
		}
	}
	spans = mergeSpans(spans)

	once := &correction{}
	always := &correction{closedLoop: rec.plan.Load.Closed}
	for _, s := range spans {
		once.throttledPeriods = append(once.throttledPeriods,
			disturbance{Span: s, lostCPUShare: maxWait / float64(s.End-s.Start)})
		always.slowdowns = append(always.slowdowns, disturbance{Span: s, lostCPUShare: share})
	}
	backlog := &correction{stalls: extendByBacklogDrainTime(saturated)}

	all := []*correction{once, always, backlog}
	for _, c := range all {
		c.excusesFailure = func(o *history.Op) bool {
			mostlyWaited := 2*c.lostTime(o.Due, o.Return+1) > o.Return-o.Due
			return mostlyWaited && rec.failedByStarvation(o, spans)
		}
	}
	return all
}
