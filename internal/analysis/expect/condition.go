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

// minOps is the number of operations needed to evaluate an expectation about latency or throughput.
const minOps = 20

// samplePolicy sets how many operations a measurement needs before an expectation is judged by it.
var samplePolicy = metric.Policy{Latencies: minOps, Tail: 1, Due: minOps}

// evalCondition evaluates a condition on a metric.
func (e *evaluation) evalCondition() {
	if r, why := e.sentence.Unproven(e.source); why != "" {
		e.setInconclusive(r, "%s", why)
		return
	}
	if _, faulty := e.source.Phase("fault"); !faulty && e.sentence.Check == Compare && e.sentence.Period.Name == "" &&
		!e.sentence.FromHeal() {
		// Without a fault phase, the query would otherwise measure the whole run.
		e.setInconclusive(run.TooLittle, "the run has no such period (during faults)")
		return
	}
	switch m := e.sentence.Measure(e.source, samplePolicy); {
	case m.Problem != "":
		e.setInconclusive(m.Reason, "%s", m.Problem)
	case e.sentence.Metric.Name == metric.Recover && m.AtLeast:
		e.judgeUnrecovered(m)
	case e.sentence.Limit.Form == metric.Ratio:
		e.compareRatio(m)
	case e.sentence.IsShare():
		e.compareWithLimit(m.Share().Value, e.sentence.Threshold(), "%", m.Text)
	case e.sentence.IsSeries() || e.sentence.IsLatency() || e.sentence.Metric.Name == metric.Throughput:
		e.compareWithLimit(m.Value, e.sentence.Threshold(), e.sentence.Unit(), e.sentence.Subject()+" "+m.Text)
		e.requirePrecision(m.Bounds())
	default:
		e.compareWithLimit(m.Value, e.sentence.Threshold(), e.sentence.Unit(), m.Text)
	}
	if e.sentence.IsSeries() || e.sentence.FromHeal() {
		return
	}
	for _, f := range e.sentence.Faults(e.source) {
		// Mention a role change only for a fault's first repetition, so that the message stays short.
		if f.RoleMoved != "" && f.ID == plan.EntryID(f.ID) {
			e.result.Why += fmt.Sprintf(" (%s: %s)", f.ID, f.RoleMoved)
		}
	}
}

// referencePhase returns the name of the phase that a relative limit refers to.
func (e *evaluation) referencePhase() string { return cmp.Or(e.sentence.Reference(), "baseline") }

// compareRatio divides m by the value in the reference phase, and compares that ratio with the limit.
func (e *evaluation) compareRatio(m metric.Measurement) {
	base := e.measureReference()
	if base.Problem != "" {
		e.setInconclusive(run.TooLittle, "%s", base.Problem)
		return
	}
	scale := 1.0
	unit := "x"
	if e.sentence.Limit.Ratio.Percent {
		scale = 100
		unit = "%"
	}
	e.compareWithLimit(m.Value/base.Value*scale, e.sentence.Limit.Ratio.Value, unit,
		e.sentence.Subject()+" "+m.Text+" vs "+base.Text)
	low, high := m.Bounds()
	baseLow, baseHigh := base.Bounds()
	e.requirePrecision(low/baseHigh*scale, high/max(baseLow, math.SmallestNonzeroFloat64)*scale)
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
	lenient.Due = 0 // The reference may be a fault phase, in which few operations may have been scheduled.
	m := e.sentence.Over(e.source, lenient, []metric.Span{span}, "in "+phase)
	switch {
	case e.sentence.Metric.Name == metric.Throughput && phase == "baseline" && m.N < minOps:
		m.Problem = "only " + e.sentence.Operations(m.N) + " in baseline"
	case m.Problem != "" || m.Value > 0:
	case e.sentence.IsSeries():
		m.Problem = fmt.Sprintf("%s was %s: nothing to compare with", e.sentence.Subject(), m.Text)
	default:
		m.Problem = fmt.Sprintf("%s was 0 in %s: nothing to compare with", e.sentence.Subject(), phase)
	}
	return m
}

// requirePrecision handles a measurement that is only known to lie between low and high. It makes the verdict
// inconclusive unless every value in that range gives the same verdict.
func (e *evaluation) requirePrecision(low, high float64) {
	limit := *e.result.Limit
	coarse := high >= 2*low
	low = math.Nextafter(low, high) // a histogram's bucket excludes its lower bound
	inside := low < limit && limit < high
	if !inside && metric.Holds(low, e.sentence.Cmp, limit) == metric.Holds(high, e.sentence.Cmp, limit) {
		return
	}
	known := "between " + metric.Show(low, e.result.Unit) + " and " + metric.Show(high, e.result.Unit)
	if math.IsInf(high, 1) {
		known = "more than " + metric.Show(low, e.result.Unit)
	}
	if e.sentence.Series.Name == metric.Fsync && coarse {
		known += "; target.disk: slowfs has finer buckets"
	}
	e.setInconclusive(run.TooLittle, "%s; but the data show only that it is %s", e.result.Why, known)
}

// judgeUnrecovered judges a time to recover if the run ended before the clients recovered, so that m is only a lower
// bound.
func (e *evaluation) judgeUnrecovered(m metric.Measurement) {
	if m.Value < e.sentence.Threshold() {
		e.setInconclusive(run.TooLittle, "%s; the limit is %s", m.Text, e.sentence.Limit)
		return
	}
	e.passIf(e.sentence.Cmp[0] == '>', "%s, limit %s %s", m.Text, e.sentence.Cmp, e.sentence.Limit)
	e.result.Limit = new(e.sentence.Threshold())
	e.result.Unit = "ns"
}

// compareWithLimit sets the verdict by comparing observed with limit, and puts both numbers into the explanation.
func (e *evaluation) compareWithLimit(observed, limit float64, unit, explanation string) {
	e.result.Observed = new(observed)
	e.result.Limit = new(limit)
	e.result.Unit = unit
	switch unit {
	case "x":
		explanation += fmt.Sprintf(": %sx, limit %s %sx", quantity.Digits(observed), e.sentence.Cmp,
			formatNumber(limit))
	case "%":
		explanation += fmt.Sprintf(": %s %%, limit %s %s %%", quantity.Digits(observed), e.sentence.Cmp,
			formatNumber(limit))
	case "ns":
		explanation += fmt.Sprintf(", limit %s %s", e.sentence.Cmp, quantity.Duration(time.Duration(limit)))
	case "bytes", "bytes_per_s":
		explanation += fmt.Sprintf(", limit %s %s", e.sentence.Cmp, metric.Show(limit, unit))
	case "per_s":
		explanation += fmt.Sprintf(", limit %s %s/s", e.sentence.Cmp, formatNumber(limit))
	default:
		explanation += fmt.Sprintf(", limit %s %s", e.sentence.Cmp, formatNumber(limit))
	}
	e.passIf(metric.Holds(observed, e.sentence.Cmp, limit), "%s", explanation)
}

func formatNumber(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
