package judge

import (
	"fmt"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file applies the limits in [plan.Search]. The commands that search for failures, hunt and crashtest, set these
// limits for their runs.

// applySearchLimits adjusts the progress verdict of a run of `brownout hunt` or `brownout crashtest`. A hang that is
// shorter than the recovery timeout counts only as a stall.
//
// A verdict that would fail the run becomes unknown if interference may explain the stall.
func applySearchLimits(rec *record.Record, p *run.Progress) {
	limits := rec.Plan.Search
	if limits == nil {
		return
	}
	minHang := limits.MinHang(p.FollowerAway != "")
	if p.Verdict == findings.Hang && time.Duration(p.End-p.Start) < minHang {
		p.Verdict = findings.Stalled
		p.Why = p.Lack() + " " + findings.SpanText(run.Span{Start: p.Start, End: p.End})
	}
	if p.Verdict != findings.Hang && !stalledTooLong(rec, *p) {
		return
	}
	from := p.Start + timeUntilLastNodeStart(rec, *p)
	allowed := limits.MaxStall
	if p.Verdict == findings.Hang {
		allowed = minHang
	}
	if cause := progress.ExplainGap(rec, run.Span{Start: from, End: p.End}, int64(allowed)); cause.Why != "" {
		p.Verdict = findings.Unknown
		p.Reason = cause.Reason
		p.Why = run.WithCaveat(p.Why, cause.Why)
	}
}

// stalledTooLong reports whether a stall lasted longer than a search for failures allows. Unlike a hang, a stall
// includes the time in which a node was not ready. It returns false for an HTTP load: a request may never succeed
// because the request itself is wrong, so only the probe after the load judges such a run.
func stalledTooLong(rec *record.Record, p run.Progress) bool {
	limits := rec.Plan.Search
	if limits == nil || p.Verdict != findings.Stalled || rec.Plan.Load.Kind == plan.HTTPKind {
		return false
	}
	return time.Duration(p.End-p.Start-timeUntilLastNodeStart(rec, p)) > limits.MaxStall
}

// timeUntilLastNodeStart returns the time from the start of a stall until the testbed last started a node during the
// stall. The store is not to blame for that time: a node that exits after a failed system call stays down until the
// plan restarts it, and a crash during a recovery makes the recovery start over.
func timeUntilLastNodeStart(rec *record.Record, stall run.Progress) (elapsed int64) {
	for _, e := range rec.Events {
		if e.Type == run.TrialStarted && time.Duration(e.T-stall.Start) > progress.HangThreshold {
			break // The store should have recovered before this trial began, so later node starts do not count.
		}
		if e.Type == run.NodeStarted && e.T <= stall.End {
			elapsed = max(elapsed, e.T-stall.Start)
		}
	}
	return elapsed
}

// weighLongStall weighs a stall that exceeds the limit of a search. With a load tool it is inconclusive, because the
// tool itself may be stuck.
func (j *judgement) weighLongStall() candidate {
	p := j.res.Progress
	if !stalledTooLong(j.rec, p) {
		return candidate{}
	}

	why := fmt.Sprintf("%s, longer than any plan and its recovery timeout of %s", p.Why,
		quantity.Duration(j.rec.Plan.Search.Recover))
	stall := findings.Finding{Reason: run.NotRecovered, Why: why}
	c := j.doubts.weigh(failure{stall, failedRequests, during(p.Start, p.End), nil})
	if c.verdict == run.Fail && !j.rec.Plan.Load.Source().Adjustable {
		return candidate{run.Inconclusive, findings.Finding{Reason: run.TooLittleData, Why: why}}
	}
	return c
}
