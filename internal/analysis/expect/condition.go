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
const fewest = 20

var policy = metric.Policy{Latencies: fewest, Tail: 1, Due: fewest}

// evalCondition evaluates a condition on a metric.
func (e *evaluation) compare() {
	if r, why := e.s.Unproven(e.n); why != "" {
		e.unclear(r, "%s", why)
		return
	}
	if _, faulty := e.n.Phase("fault"); !faulty && e.s.Check == Compare && e.s.Period.Name == "" && !e.s.FromHeal() {
		// otherwise the query would measure the whole run
		e.unclear(run.TooLittle, "the run has no such period (during faults)")
		return
	}
	switch m := e.s.Measure(e.n, policy); {
	case m.Problem != "":
		e.unclear(m.Reason, "%s", m.Problem)
	case e.s.Metric.Name == metric.Recover && m.AtLeast:
		e.notRecovered(m)
	case e.s.Limit.Form == metric.Ratio:
		e.relative(m)
	case e.s.IsShare():
		e.judge(m.Share().Value, e.s.Threshold(), "%", m.Text)
	case e.s.IsSeries() || e.s.IsLatency() || e.s.Metric.Name == metric.Throughput:
		e.judge(m.Value, e.s.Threshold(), e.s.Unit(), e.s.Subject()+" "+m.Text)
		e.requirePrecision(m.Bounds())
	default:
		e.judge(m.Value, e.s.Threshold(), e.s.Unit(), m.Text)
	}
	if e.s.IsSeries() || e.s.FromHeal() {
		return
	}
	for _, f := range e.s.Faults(e.n) {
		// skip repetitions of a fault, which would make the message too long
		if f.RoleMoved != "" && f.ID == plan.EntryID(f.ID) {
			e.out.Why += fmt.Sprintf(" (%s: %s)", f.ID, f.RoleMoved)
		}
	}
}

// referencePhase returns the name of the phase that a relative limit refers to.
func (e *evaluation) reference() string { return cmp.Or(e.s.Reference(), "baseline") }

// compareRatio compares the limit with the ratio of m to the value in the reference phase.
func (e *evaluation) relative(m metric.Measurement) {
	base := e.base()
	if base.Problem != "" {
		e.unclear(run.TooLittle, "%s", base.Problem)
		return
	}
	scale := 1.0
	unit := "x"
	if e.s.Limit.Ratio.Percent {
		scale = 100
		unit = "%"
	}
	e.judge(m.Value/base.Value*scale, e.s.Limit.Ratio.Value, unit, e.s.Subject()+" "+m.Text+" vs "+base.Text)
	low, high := m.Bounds()
	baseLow, baseHigh := base.Bounds()
	e.requirePrecision(low/baseHigh*scale, high/max(baseLow, math.SmallestNonzeroFloat64)*scale)
}

// measureReference measures the metric in the reference phase. The result's Problem is set if the value cannot be used
// as a divisor.
func (e *evaluation) base() metric.Measurement {
	phase := e.reference()
	span, ok := e.n.Phase(phase)
	if !ok {
		return metric.Measurement{Problem: "the run has no " + phase}
	}
	lenient := policy
	lenient.Due = 0 // the reference may be a fault phase with few scheduled operations
	m := e.s.Over(e.n, lenient, []metric.Span{span}, "in "+phase)
	switch {
	case e.s.Metric.Name == metric.Throughput && phase == "baseline" && m.N < fewest:
		m.Problem = "only " + e.s.Operations(m.N) + " in baseline"
	case m.Problem != "" || m.Value > 0:
	case e.s.IsSeries():
		m.Problem = fmt.Sprintf("%s was %s: nothing to compare with", e.s.Subject(), m.Text)
	default:
		m.Problem = fmt.Sprintf("%s was 0 in %s: nothing to compare with", e.s.Subject(), phase)
	}
	return m
}

// requirePrecision makes the verdict inconclusive unless every value from low to high gives the same verdict.
func (e *evaluation) requirePrecision(low, high float64) {
	limit := *e.out.Limit
	coarse := high >= 2*low
	low = math.Nextafter(low, high) // a histogram's bucket excludes its lower bound
	inside := low < limit && limit < high
	if !inside && metric.Holds(low, e.s.Cmp, limit) == metric.Holds(high, e.s.Cmp, limit) {
		return
	}
	known := "between " + metric.Show(low, e.out.Unit) + " and " + metric.Show(high, e.out.Unit)
	if math.IsInf(high, 1) {
		known = "more than " + metric.Show(low, e.out.Unit)
	}
	if e.s.Series.Name == metric.Fsync && coarse {
		known += "; target.disk: slowfs has finer buckets"
	}
	e.unclear(run.TooLittle, "%s; but the data show only that it is %s", e.out.Why, known)
}

// judgeUnrecovered judges a time to recover for which only a lower bound is known.
func (e *evaluation) notRecovered(m metric.Measurement) {
	if m.Value < e.s.Threshold() {
		e.unclear(run.TooLittle, "%s; the limit is %s", m.Text, e.s.Limit)
		return
	}
	e.verdict(e.s.Cmp[0] == '>', "%s, limit %s %s", m.Text, e.s.Cmp, e.s.Limit)
	e.out.Limit = new(e.s.Threshold())
	e.out.Unit = "ns"
}

// compareWithLimit sets the verdict by comparing observed with limit, and puts both numbers into the explanation.
func (e *evaluation) judge(observed, limit float64, unit, show string) {
	e.out.Observed = new(observed)
	e.out.Limit = new(limit)
	e.out.Unit = unit
	switch unit {
	case "x":
		show += fmt.Sprintf(": %sx, limit %s %sx", quantity.Digits(observed), e.s.Cmp, number(limit))
	case "%":
		show += fmt.Sprintf(": %s %%, limit %s %s %%", quantity.Digits(observed), e.s.Cmp, number(limit))
	case "ns":
		show += fmt.Sprintf(", limit %s %s", e.s.Cmp, quantity.Duration(time.Duration(limit)))
	case "bytes", "bytes_per_s":
		show += fmt.Sprintf(", limit %s %s", e.s.Cmp, metric.Show(limit, unit))
	case "per_s":
		show += fmt.Sprintf(", limit %s %s/s", e.s.Cmp, number(limit))
	default:
		show += fmt.Sprintf(", limit %s %s", e.s.Cmp, number(limit))
	}
	e.verdict(metric.Holds(observed, e.s.Cmp, limit), "%s", show)
}

func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
