package expect

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// minOpsPerMeasurement is the number of operations needed to evaluate an expectation about latency or throughput.
const minOpsPerMeasurement = 20

// samplePolicy sets how many operations a measurement needs before an expectation is judged by it.
var samplePolicy = metric.SamplePolicy{
	MinLatencies: minOpsPerMeasurement, MinTailOps: 1,
	MinDueOps: minOpsPerMeasurement,
}

// evalCondition evaluates a condition on a metric.
func (e *evaluation) evalCondition() {
	if e.setInconclusiveIfUnverified() {
		return
	}
	if _, faulty := e.source.Phase("fault"); !faulty && e.expr.Kind == Comparison && e.expr.Period.Name == "" &&
		!e.expr.CountsFromHeal() {
		// Without a fault phase, the query would otherwise measure the whole run.
		e.setInconclusive(run.TooLittleData, "the run has no such period (during faults)")
		return
	}

	m := e.expr.Measure(e.source, samplePolicy).AtPlannedLoad()
	e.result.Refused = m.Refused
	switch {
	case e.wereMostRefused(m):
		_, periodText := e.expr.Spans(e.source)
		e.setVerdict(run.Fail, "%d of %d requests were refused %s; if that is expected, add a limit on errors that "+
			"allows it, or time the refusals with first_answer", m.Refused, m.Requests, periodText)
	case m.Problem != "":
		e.setInconclusive(m.Reason, "%s", m.Problem)
	case e.expr.Metric.Name == metric.TimeToRecover && m.IsLowerBound:
		e.judgeRecoveryLowerBound(m)
	case e.expr.Limit.Form == metric.Ratio:
		e.compareRatio(m)
	case e.expr.IsShare():
		e.compareWithLimit(m.AsPercentOfOps().Value, e.expr.Threshold(), "%", m.Text)
	case e.expr.IsSeries(), e.expr.IsLatency(),
		e.expr.Metric.Name == metric.Throughput, e.expr.Metric.Name == metric.Downtime:
		e.compareWithLimit(m.Value, e.expr.Threshold(), e.expr.Unit(), e.expr.MetricText()+" "+m.Text)
		e.markInconclusiveIfImprecise(m.Bounds())
	default:
		e.compareWithLimit(m.Value, e.expr.Threshold(), e.expr.Unit(), m.Text)
		if e.expr.Metric.Name == metric.TimeToRecover {
			e.markInconclusiveIfImprecise(m.Bounds())
		}
	}
	e.result.AtLeast = e.result.Observed != nil && m.IsOnlyBound()

	if e.expr.IsSeries() || e.expr.CountsFromHeal() {
		return
	}
	for _, f := range e.expr.Faults(e.source) {
		// Mention a role change only for a fault's first repetition, so that the message stays short.
		if f.RoleMoved != "" && f.ID == plan.EntryID(f.ID) {
			e.result.Why += fmt.Sprintf(" (%s: %s)", f.ID, f.RoleMoved)
		}
	}
}

// referencePhase returns the name of the phase that a relative limit refers to.
func (e *evaluation) referencePhase() string { return cmp.Or(e.expr.Reference(), "baseline") }

// compareRatio divides m by the value in the reference phase, and compares that ratio with the limit.
func (e *evaluation) compareRatio(m metric.Measurement) {
	base := e.measureReference()
	if base.Problem != "" {
		e.setInconclusive(cmp.Or(base.Reason, run.TooLittleData), "%s", base.Problem)
		return
	}
	scale := 1.0
	unit := "x"
	if e.expr.Limit.Ratio.Percent {
		scale = 100
		unit = "%"
	}
	e.compareWithLimit(m.Value/base.Value*scale, e.expr.Limit.Ratio.Value, unit,
		e.expr.MetricText()+" "+m.Text+" vs "+base.Text)
	low, high := m.Bounds()
	baseLow, baseHigh := base.Bounds()
	e.markInconclusiveIfImprecise(low/baseHigh*scale, high/max(baseLow, math.SmallestNonzeroFloat64)*scale)
}

// measureReference measures the metric in the reference phase. The result's Problem is set if the value cannot be used
// as a divisor.
func (e *evaluation) measureReference() metric.Measurement {
	phase := e.referencePhase()
	span, ok := e.source.Phase(phase)
	if !ok {
		return metric.Measurement{Problem: "the run has no " + phase}
	}
	lenient := samplePolicy
	lenient.MinDueOps = 0 // The reference may be a fault phase, in which few operations may have been scheduled.
	m := e.expr.MeasureOver(e.source, lenient, []run.Span{span}, "in "+phase).AtPlannedLoad()
	if m.Reason == run.NoPercentiles {
		return m
	}
	switch {
	case e.expr.Metric.Name == metric.Throughput && phase == "baseline" && m.N < minOpsPerMeasurement:
		m.Problem = "only " + e.expr.FormatOpCount(m.N) + " in baseline"
	case m.Problem != "" || m.Value > 0:
	case e.expr.IsSeries():
		m.Problem = fmt.Sprintf("%s was %s: nothing to compare with", e.expr.MetricText(), m.Text)
	default:
		m.Problem = fmt.Sprintf("%s was 0 in %s: nothing to compare with", e.expr.MetricText(), phase)
	}
	return m
}

// markInconclusiveIfImprecise handles a measurement that is only known to lie between low and high. It makes the
// verdict inconclusive unless every value in that range gives the same verdict.
func (e *evaluation) markInconclusiveIfImprecise(low, high float64) {
	limit := *e.result.Limit
	coarse := high >= 2*low
	low = math.Nextafter(low, high) // the true value is above the lower bound
	inside := low < limit && limit < high
	if !inside && metric.ComparisonHolds(low, e.expr.Cmp, limit) == metric.ComparisonHolds(high, e.expr.Cmp, limit) {
		return
	}
	if e.expr.IsLatency() {
		e.setInconclusive(run.RequestsUnanswered, "%s", e.result.Why)
		e.result.AddCaveat("the result depends on requests that got no reply within workload.timeout")
		return
	}
	if e.expr.Metric.Name == metric.Downtime && math.IsInf(high, 1) {
		e.setInconclusive(run.TooLittleData, "%s; the load ended before the outage did: lengthen timeline.recovery",
			e.result.Why)
		return
	}

	known := "between " + metric.FormatValue(low, e.result.Unit) + " and " + metric.FormatValue(high, e.result.Unit)
	if math.IsInf(high, 1) {
		known = "more than " + metric.FormatValue(low, e.result.Unit)
	}
	if e.expr.Series.Name == metric.Fsync && coarse {
		known += "; target.disk: slowfs has finer buckets"
	}
	if remedy := e.expr.PauseRemedy(); remedy != "" {
		known += ": " + remedy
	}
	e.setInconclusive(run.TooLittleData, "%s; but the data show only that it is %s", e.result.Why, known)
}

// judgeRecoveryLowerBound judges an expectation on the time to recover in a run that ended before the clients
// recovered. m is then only a lower bound.
func (e *evaluation) judgeRecoveryLowerBound(m metric.Measurement) {
	if m.Value < e.expr.Threshold() {
		e.setInconclusive(run.TooLittleData, "%s; the limit is %s", m.Text, e.expr.Limit)
		return
	}
	e.passIf(e.expr.Cmp[0] == '>', "%s, limit %s %s", m.Text, e.expr.Cmp, e.expr.Limit)
	e.result.Limit = new(e.expr.Threshold())
	e.result.Unit = "ns"
}

// compareWithLimit sets the verdict by comparing observed with limit, and puts both numbers into the explanation.
func (e *evaluation) compareWithLimit(observed, limit float64, unit, explanation string) {
	e.result.Observed = new(observed)
	e.result.Limit = new(limit)
	e.result.Unit = unit
	switch unit {
	case "x":
		explanation += fmt.Sprintf(": %sx, limit %s %sx", quantity.ThreeDigits(observed), e.expr.Cmp,
			formatNumber(limit))
	case "%":
		explanation += fmt.Sprintf(": %s %%, limit %s %s %%", quantity.ThreeDigits(observed), e.expr.Cmp,
			formatNumber(limit))
	case "ns":
		explanation += fmt.Sprintf(", limit %s %s", e.expr.Cmp, quantity.Duration(time.Duration(limit)))
	case "bytes", "bytes_per_s":
		explanation += fmt.Sprintf(", limit %s %s", e.expr.Cmp, metric.FormatValue(limit, unit))
	case "per_s":
		explanation += fmt.Sprintf(", limit %s %s/s", e.expr.Cmp, formatNumber(limit))
	default:
		explanation += fmt.Sprintf(", limit %s %s", e.expr.Cmp, formatNumber(limit))
	}
	e.passIf(metric.ComparisonHolds(observed, e.expr.Cmp, limit), "%s", explanation)
}

func formatNumber(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
