package judge

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/loadmetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// findUnsentOps returns a finding if the expectation's verdict may be due to operations that were sent too late or
// never.
func (j *judgement) findUnsentOps(p record.Expectation, v run.Verdict) findings.Finding {
	if p.Err == nil && j.rec.History.AnyDroppedByTool {
		return j.findDroppedByTool(p, v)
	}
	if p.Err != nil || !j.rec.Testbed.HasStallTimes() {
		return findings.Finding{}
	}
	countsErrors := countsErrors(p)
	if l := j.rec.Testbed.Load; l.Dropped+l.Unsent == 0 && !countsErrors {
		return findings.Finding{}
	}

	// The latency of a late operation includes its wait for a client, so only its outcome is in doubt.
	what := "never sent"
	modes := []record.UnsentMode{record.UnsentAsSlowest}
	if countsErrors {
		what = "sent too late or never"
		modes = append(modes, record.UnsentAsSentOnTime)
	}

	own, base := expect.MeasuredPeriods(p.Expression, j.metricSource())
	spans := record.MergeSpans(slices.Concat(own, base))
	unsent := []*opstats.Tally{{}}
	opstats.Load{Ops: func(from, to int64) iter.Seq[*history.Op] {
		return loadmetrics.OpsWithDropped(j.rec, from,
			to)
	}}.Measure(spans, func(o *history.Op) []*opstats.Tally {
		if opstats.IsUnsent(o) || (countsErrors && j.rec.Index().Deadline.WasSentLateOrNever(o)) {
			return unsent
		}
		return nil
	})

	n := unsent[0].Counts.All()
	if n == 0 || !j.dependsOnUnsentOps(p, v, modes) {
		return findings.Finding{}
	}
	why := fmt.Sprintf("%d operations scheduled in that period were %s because all clients were busy: %s",
		n, what, clientWaitAdvice(j.rec, spans))
	return findings.Finding{Reason: run.LoadNotSent, Why: why}
}

// explainBoundByUnsentOps changes the reason of an expectation that only has a lower bound, if that is due to requests
// that were never sent. A longer timeout would not help then.
func (j *judgement) explainBoundByUnsentOps(p record.Expectation, e *run.Expectation) {
	onTime := j.evaluateWith(p, func(rec *record.Record) { rec.UnsentMode = record.UnsentAsSentOnTime })
	if onTime.Reason == run.RequestsUnanswered && !j.rec.History.AnyDroppedByTool {
		return
	}

	// The bound alone would have passed or failed; the unsent requests are the cause if they can change that.
	if f := cmp.Or(j.findUnsentOps(p, run.Pass), j.findUnsentOps(p, run.Fail)); f.Why != "" {
		e.Why, e.Brief, e.Caveat = e.Brief, "", ""
		markInconclusive(e, f)
	}
}

// failIfUnanswered makes an inconclusive expectation fail if the clients were all waiting for a store that did not
// reply. The requests that they did send show how the others would have ended.
func (j *judgement) failIfUnanswered(p record.Expectation, e *run.Expectation) {
	measured := j.evaluate(p)
	if measured.Verdict == run.Fail || !isHarderIfSlow(p.Expression) || p.Metric.Name == metric.Throughput {
		return
	}

	onTime := j.with(func(rec *record.Record) { rec.UnsentMode = record.UnsentAsSentOnTime })
	missed := onTime.evaluate(p)
	if missed.Verdict == run.Fail && !j.rec.History.AnyDroppedByTool && onTime.findInterference(p, run.Fail).Why == "" {
		*e = missed
		e.Why += "; this counts the requests that waited for a client while the store did not reply"
	}
}

// findDroppedByTool is [judgement.findUnsentOps] for the requests that a load tool dropped.
func (j *judgement) findDroppedByTool(p record.Expectation, v run.Verdict) findings.Finding {
	modes := []record.UnsentMode{record.UnsentAsSentOnTime}
	if _, isPercentile := p.Metric.Quantile(); isPercentile && v == run.Pass {
		modes = append(modes, record.UnsentAsSlowest)
	}
	if !j.dependsOnUnsentOps(p, v, modes) {
		return findings.Finding{}
	}
	const why = "the result depends on requests that the load tool dropped, and may differ if the tool has more clients"
	return findings.Finding{Reason: run.LoadNotSent, Why: why}
}

// dependsOnUnsentOps reports whether one of the modes changes the verdict v of an expectation.
func (j *judgement) dependsOnUnsentOps(p record.Expectation, v run.Verdict, modes []record.UnsentMode) bool {
	return slices.ContainsFunc(modes, func(mode record.UnsentMode) bool {
		return j.evaluateWith(p, func(rec *record.Record) { rec.UnsentMode = mode }).Verdict != v
	})
}

func countsErrors(e record.Expectation) bool {
	return slices.Contains([]string{"errors", "fails", "unknown"}, e.Metric.Name)
}
