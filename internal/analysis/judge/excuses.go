package judge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/experiment"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// An excuse returns a finding if something other than the store may have given an expectation the verdict v.
type excuse func(j *judgement, p record.Expectation, v run.Verdict) findings.Finding

// excuses is in the order of precedence. Interference precedes the clients, because it also keeps them busy.
var excuses = []excuse{
	(*judgement).findUnrequestedTimeout,
	(*judgement).findInterference,
	(*judgement).findTooFewClients,
	(*judgement).findUnsentOps,
	(*judgement).findClientQueue,
	(*judgement).findAuditPauses,
	(*judgement).findPauseOfTest,
	(*judgement).findToolDowntime,
	(*judgement).findOpaqueReplies,
	(*judgement).findEdgeErrors,
}

// applyExcuses applies the first excuse that holds, and reports whether there was one.
func (j *judgement) applyExcuses(p record.Expectation, e *run.Expectation) bool {
	for _, find := range excuses {
		if f := find(j, p, e.Verdict); f.Why != "" {
			markInconclusive(e, f)
			return true
		}
	}
	return false
}

func (j *judgement) findUnrequestedTimeout(p record.Expectation, v run.Verdict) findings.Finding {
	if p.Err != nil || p.Metric.Name != metric.Downtime {
		return findings.Finding{}
	}
	return experiment.FindUnrequestedTimeout(j.rec.Manifest.Target.Stores, j.res.Faults, j.metricSource(), p, v)
}

// findInterference returns a finding if the time that the run lost could change the verdict. It also marks the host as
// noisy, or the load as starved.
func (j *judgement) findInterference(p record.Expectation, v run.Verdict) findings.Finding {
	model := j.modelFor(v)
	changes, bound := j.boundVerdict(model, p, v)
	if !changes {
		return findings.Finding{}
	}
	for source := range interference.NumSources {
		only := model.Only(source)
		if changes, ownBound := j.boundVerdict(only, p, v); changes {
			model, bound = only, ownBound
			break
		}
	}

	own, reference := expect.MeasuredPeriods(p.Expression, j.metricSource())
	periods := record.MergeSpans(slices.Concat(own, reference))
	worst, _ := model.Worst(periods...)
	worst.MarkNoisy(&j.res.Host, p.Text)
	why := model.Describe(periods...)
	if worst.Source == interference.LoadGenerator || worst.Source == interference.Starvation {
		j.res.Load.Verdict = loadStarved
		j.res.Load.Why = cmp.Or(j.res.Load.Why, why)
	}

	measured := j.evaluate(p)
	return findings.Finding{Reason: worst.Source.Reason(), Why: why + describeMargin(measured, bound)}
}

// modelFor returns the losses that count against a verdict. brownout's own CPU use and the side effects of a fault are
// part of the experiment. They must not get a store accused, but a store may meet an expectation under them.
func (j *judgement) modelFor(v run.Verdict) *interference.Model {
	model := j.rec.Interference()
	if v != run.Fail {
		return model.Except(interference.Starvation)
	}
	sideEffects := slices.Concat(j.lockQueueLosses(), j.breakpointLosses())
	if len(sideEffects) > 0 {
		return j.rec.NewModel(slices.Concat(model.Losses, sideEffects))
	}
	return model
}

// boundVerdict reports whether an expectation might not have had the verdict v without the losses of a model. bound is
// the value that it might then have observed, if that is known.
func (j *judgement) boundVerdict(
	model *interference.Model, p record.Expectation, v run.Verdict,
) (changes bool, bound *float64) {
	own, reference := expect.MeasuredPeriods(p.Expression, j.metricSource())
	if _, anyLoss := model.Worst(record.MergeSpans(slices.Concat(own, reference))...); !anyLoss {
		return false, nil
	}

	var corrections []*interference.Correction
	if p.Limit.Form == metric.Ratio {
		low, high := j.estimate(model, p.Query, own).RangeRelativeTo(j.estimate(model, p.Query, reference))
		if changes, bound := boundRatio(p, v, low, high); changes {
			return true, bound
		}
	} else {
		corrections = append(corrections, correctionFor(model, p.Query, own))
	}

	// These two metrics also depend on the requests of other periods.
	wholeRun := []run.Span{{End: j.rec.LoadEnd()}}
	switch {
	case p.Metric.Name == metric.Throughput && !j.rec.Plan.Load.Closed: // a stall moves replies into a later period
		corrections = append(corrections, correctionFor(model.OnlyStalls(), p.Query, wholeRun))
	case p.Metric.Name == metric.TimeToRecover && j.baselineMayHideSlowness(model, own, reference):
		corrections = append(corrections, correctionFor(model, p.Query, wholeRun))
	}

	for _, c := range corrections {
		if e := j.evaluateWith(p, func(rec *record.Record) { rec.Correction = c }); e.Verdict != v {
			return true, e.Observed
		}
	}
	return false, nil
}

// A correction also removes a store's own variation, so a recovered store seems slower than its corrected baseline. It
// counts as slow only if its mean latency exceeds that baseline by both of these.
const (
	maxRecoveredRatio  = 1.5
	maxRecoveredExcess = float64(2 * time.Millisecond)
)

// baselineMayHideSlowness reports whether a store may count as recovered only because its baseline was slow too. Each
// span of recoveries ends with the time that confirmed a recovery.
func (j *judgement) baselineMayHideSlowness(model *interference.Model, recoveries, baseline []run.Span) bool {
	var confirmed []run.Span
	for _, s := range recoveries {
		confirmed = append(confirmed, run.Span{Start: max(s.Start, s.End-int64(time.Second)), End: s.End})
	}

	mean := metric.NewQuery(metric.Mean, metric.AllOps, metric.Period{})
	before := j.estimate(model, mean, baseline)
	_, high := j.estimate(model, mean, confirmed).RangeRelativeTo(before)
	return high > max(maxRecoveredRatio, 1+maxRecoveredExcess/max(before.Quiet, 1))
}

// boundRatio is [judgement.boundVerdict] for a ratio that lies between low and high.
func boundRatio(p record.Expectation, v run.Verdict, low, high float64) (changes bool, bound *float64) {
	for _, ratio := range []float64{low, high} {
		if p.Limit.Ratio.Percent {
			ratio *= 100
		}
		if metric.ComparisonHolds(ratio, p.Cmp, p.Limit.Ratio.Value) != (v == run.Pass) {
			return true, &ratio
		}
	}
	return false, nil
}

// describeMargin returns a clause with the distance of a value to its limit and to its bound, or "".
func describeMargin(e run.Expectation, bound *float64) string {
	if e.Observed == nil || e.Limit == nil {
		return ""
	}
	distanceTo := func(v float64) string { return metric.FormatValue(math.Abs(v-*e.Observed), e.Unit) }

	moved := "any amount"
	if bound != nil && !math.IsInf(*bound, 0) {
		moved = "up to " + distanceTo(*bound)
	}
	return fmt.Sprintf("; that can have moved the value by %s, and its margin is %s", moved, distanceTo(*e.Limit))
}

// with returns a judgement of a copy of the record that change has modified.
func (j *judgement) with(change func(*record.Record)) *judgement {
	j.rec.Index() // the copy must share the index of the measured values
	rec, res := *j.rec, *j.res
	change(&rec)
	return &judgement{rec: &rec, res: &res}
}

// evaluateWith evaluates an expectation on a copy of the record that change has modified.
func (j *judgement) evaluateWith(p record.Expectation, change func(*record.Record)) run.Expectation {
	changed := j.with(change)
	if p.Metric.Name == metric.TimeToRecover {
		changed.res.Faults = faultResults(changed.rec, changed.res.Phases)
	}
	e := changed.evaluate(p)
	return e
}

// findAuditPauses returns a finding if a closed loop may have missed a throughput only because its clients were busy
// with audit reads.
func (j *judgement) findAuditPauses(p record.Expectation, v run.Verdict) findings.Finding {
	if p.Err != nil || v != run.Fail || p.Metric.Name != metric.Throughput || j.rec.History.AuditReads == nil {
		return findings.Finding{}
	}

	periods, _ := expect.MeasuredPeriods(p.Expression, j.metricSource())
	var paused, total int64
	for _, period := range record.MergeSpans(periods) {
		total += (period.End - period.Start) * int64(j.rec.Plan.Load.Clients)
		for _, read := range j.rec.History.AuditReads {
			paused += max(min(read.End, period.End)-max(read.Start, period.Start), 0)
		}
	}

	e := j.evaluate(p)
	share := float64(paused) / float64(max(total, 1))
	if e.Observed == nil || e.Limit == nil || !metric.ComparisonHolds(*e.Observed/(1-share), p.Cmp, *e.Limit) {
		return findings.Finding{}
	}
	return findings.Finding{
		Reason: run.LoadNotSent,
		Why: fmt.Sprintf("the clients spent %.0f %% of the time on brownout's audit reads, "+
			"which can explain the miss; set workload.extra_reads: false", 100*share),
	}
}
