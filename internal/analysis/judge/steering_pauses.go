package judge

import (
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/run"
)

// The test of a steered run may sleep, or wait for brownout. That lowers the throughput, and looks like a late recovery.

// minTestPause is the shortest time without a request in flight that counts as a pause of the test.
const minTestPause = int64(200 * time.Millisecond)

// findPauseOfTest returns a finding if the pace of a steered run's test may have decided an expectation.
func (j *judgement) findPauseOfTest(p record.Expectation, v run.Verdict) findings.Finding {
	if !j.rec.Plan.Load.IsSteered() || p.Err != nil {
		return findings.Finding{}
	}

	pauseFavoursVerdict := isHarderIfSlow(p.Expression) == (v == run.Fail)
	periods, reference := expect.MeasuredPeriods(p.Expression, j.metricSource())
	if !pauseFavoursVerdict {
		periods = reference
	}

	switch {
	case p.Metric.Name == "throughput" &&
		slices.ContainsFunc(periods, func(s run.Span) bool { return hasPause(j.rec, s) }):
		return findings.Finding{
			Reason: run.TooLittleData,
			Why:    "the test paused its requests, which lowers the throughput",
		}
	case p.Metric.Name == metric.Downtime && pauseFavoursVerdict:
		excess := p.Measure(j.metricSource(), metric.SamplePolicy{}).Outage
		excess.Start += int64(p.Threshold())
		showsOutage := func(o *history.Op) bool {
			return o.Return > excess.Start && o.Call < excess.End && (o.Outcome != history.OK || o.Call < excess.Start)
		}
		if j.rec.FindOp(excess, showsOutage) == nil {
			const why = "no request failed or waited after that limit; the test may only have paused"
			return findings.Finding{Reason: run.TooLittleData, Why: why}
		}
	case p.Metric.Name == metric.TimeToRecover && pauseFavoursVerdict:
		isLate := func(afterHeal run.Span) bool {
			afterHeal.Start += int64(p.Threshold())
			return j.hasTroubledRequest(afterHeal)
		}
		if !slices.ContainsFunc(periods, isLate) {
			return findings.Finding{
				Reason: run.TooLittleData,
				Why:    "no request failed or was slow after that limit; the test may only have sent fewer",
			}
		}
	}
	return findings.Finding{}
}

// doubtIdleTest returns a doubt about a bad recovery, unless a request or a node confirms it.
func (j *judgement) doubtIdleTest() doubts {
	r := j.res.Recovery
	if !j.rec.Plan.Load.IsSteered() || r == nil || j.rec.FailedNodes != nil {
		return nil
	}

	secondHalf := run.Span{Start: (r.Start + r.End) / 2, End: r.End}
	if j.hasTroubledRequest(secondHalf) {
		return nil
	}
	cause := findings.Finding{Reason: run.TooLittleData, Why: "the test sent too few requests after its last fault"}
	return doubts{{Finding: cause, explains: hang, span: secondHalf}}
}

// hasTroubledRequest reports whether a request in s failed, or took over twice as long as the baseline's p99.
func (j *judgement) hasTroubledRequest(s run.Span) bool {
	baseline, _ := record.FindPhase(j.res.Phases, "baseline")
	limit := 2 * baseline.Ops[loadmetrics.AllKinds].Response.P99
	isTroubled := func(o *history.Op) bool {
		isDuring := o.Return > s.Start && o.Call < s.End
		return isDuring && (o.Outcome != history.OK || o.Return-o.Call > limit)
	}
	return j.rec.FindOp(s, isTroubled) != nil
}

// hasPause reports whether the test paused its requests during s.
func hasPause(rec *record.Record, s run.Span) bool {
	var busy []run.Span
	for o := range rec.OpsDuring(s.Start, s.End) {
		busy = append(busy, run.Span{Start: o.Call - minTestPause/2, End: o.Return + minTestPause/2})
	}
	return record.OverlapWith(record.MergeSpans(busy), s.Start, s.End) < s.Length()
}
