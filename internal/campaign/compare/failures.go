package compare

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/stats"
)

// A target that refuses work or stalls must not look as good as one that does the work. The rules in this file only
// change findings to [Inconclusive], so they do not raise the probability of a wrong conclusion.

// Thresholds on the share of operations that failed or have an unknown outcome, in percentage points.
const (
	// by how much one target's error rate may exceed the other's, unless a gate on errors allows more
	errorTolerance  = 1
	meanErrorMargin = 10 // A mean difference this far above the tolerance is significant, however much the pairs vary.
	// severeErrorRate has two uses. A difference this far above the tolerance is significant even in a single pair of
	// runs. And above this error rate, a latency mostly measures failed operations.
	severeErrorRate = 50
)

// errorRateMetric returns the metric for the error rate of an operation kind in a period.
func errorRateMetric(op string, during metric.Period) metric.Gate {
	return metric.Gate{Query: metric.NewQuery(metric.Errors, cmp.Or(op, metric.AllOps), during)}
}

var wholeRun = metric.Phase("run")

// extraErrorMetrics returns the error rates to measure in addition to those of each phase: one for the operations and
// the period of each compared metric, and one for each operation kind over the whole run.
func extraErrorMetrics(p *plan.Plan, metrics []metric.Gate) (out []metric.Gate) {
	for _, q := range metrics {
		out = append(out, errorRateMetric(q.Metric.Op, q.Period), errorRateMetric("all", q.Period))
	}
	for _, kind := range p.Load.Kinds() {
		out = append(out, errorRateMetric(kind, wholeRun))
	}
	return out
}

// errorRates returns the values of the secondary metric i for targets a and b, from the pairs in which both have a
// value.
func (e *Experiment) errorRates(i int) (as, bs []float64) {
	a, b := e.measurements(len(e.primaryMetrics) + i)
	for i := range a {
		if a[i].Problem == "" && b[i].Problem == "" {
			as = append(as, a[i].Value)
			bs = append(bs, b[i].Value)
		}
	}
	return as, bs
}

// describeHigherErrorRate describes the operations and period in which side, "a" or "b", has clearly more errors than
// the other side. It returns "" if there are none.
func (e *Experiment) describeHigherErrorRate(side string) (why string) {
	worst := 0.0
	for i, q := range e.secondaryMetrics {
		if q.Metric.Name != "errors" {
			continue
		}
		as, bs := e.errorRates(i)
		excess := make([]float64, len(as))
		for i := range as {
			excess[i] = bs[i] - as[i]
			if side == "a" {
				excess[i] = -excess[i]
			}
		}
		if m := stats.NewMean(excess); m.Mean > worst && clearlyExceeds(excess, e.allowedErrorDifference(q)) {
			worst = m.Mean
			why = fmt.Sprintf("%s has a higher error rate: %s are %s in a and %s in b", side, q,
				formatValue(q, stats.NewMean(as).Mean), formatValue(q, stats.NewMean(bs).Mean))
		}
	}
	return why
}

// clearlyExceeds reports whether the pairs' differences in error rate exceed a tolerance by more than chance explains.
func clearlyExceeds(excess []float64, tolerance float64) bool {
	m := stats.NewMean(excess)
	return m.Mean > tolerance+meanErrorMargin || slices.Max(excess) > tolerance+severeErrorRate ||
		(m.Mean > tolerance && m.N > 1 && m.Mean > m.HalfWidth(m.N, 0.95))
}

// allowedErrorDifference returns by how many percentage points an error rate may differ between a and b: the default,
// or more if a gate that covers those errors allows it.
func (e *Experiment) allowedErrorDifference(errors metric.Gate) float64 {
	points := float64(errorTolerance)
	for _, g := range e.primaryMetrics {
		ops := g.Metric.Op == errors.Metric.Op || g.Metric.Op == "all" || errors.Metric.Op == "all"
		allowed := e.phaseOf(g.Period)
		asked := e.phaseOf(errors.Period)
		period := allowed == asked || allowed == wholeRun.Name || asked == wholeRun.Name
		if g.Metric.Name == "errors" && g.Cmp == "<" && ops && period {
			points = max(points, g.Limit)
		}
	}
	return points
}

// phaseOf returns the name of the phase that contains a period.
func (e *Experiment) phaseOf(p metric.Period) string {
	switch {
	case p.Place == metric.DuringFault || (p.Name == "" && e.hasFaultPhase):
		return "fault"
	case p.Name == "":
		return wholeRun.Name
	}
	return p.Name
}

// whyLatencyIsUnreliable returns a reason to treat q as inconclusive if one target failed most of the operations whose
// latency q compares. Otherwise it returns "".
func (e *Experiment) whyLatencyIsUnreliable(q metric.Gate) string {
	errors := errorRateMetric(q.Metric.Op, q.Period)
	i := slices.Index(e.secondaryMetrics, errors)
	if i < 0 || !q.IsLatency() {
		return ""
	}
	as, bs := e.errorRates(i)
	for i, shares := range [][]float64{as, bs} {
		if share := stats.NewMean(shares).Mean; share > severeErrorRate {
			return fmt.Sprintf("%s are %s %% in %c, so the latency mostly measures failed operations",
				errors, quantity.ThreeDigits(share), 'a'+i)
		}
	}
	return ""
}

// markUnreliableResults changes a metric's finding to [Inconclusive] if errors make it unreliable. That is the case if
// too few clients may explain the finding. It is also the case if the finding rates b as good as a, although b has more
// errors or most operations failed.
func (e *Experiment) markUnreliableResults() {
	bFails := e.describeHigherErrorRate("b")
	for i, q := range e.primaryMetrics {
		a := &e.Results[i]
		if why := e.whyClientsBusy(i); why != "" {
			a.markInconclusive(why)
			continue
		}
		if a.Finding != GatePassed && a.Finding != Equivalent && a.Finding != Inconclusive {
			continue
		}
		if bFails != "" {
			a.markInconclusive(bFails)
		} else if why := e.whyLatencyIsUnreliable(q); why != "" {
			a.markInconclusive(why)
		}
	}
}

// markInconclusive changes the finding to [Inconclusive], whatever the confidence interval shows, and records the
// reason.
func (a *MetricResult) markInconclusive(why string) {
	a.Finding = Inconclusive
	a.InconclusiveReason = why
	a.ExtraPairsNeeded = 0
}

// hasStalled reports whether a run has no value because its target completed nothing, or far less than the other run's
// target. Such a pair is strong evidence about the target, so it must not be ignored.
func hasStalled(f, other metric.Measurement) bool {
	return f.Idle || (f.TooFew && other.Problem == "" && 2*f.N < other.N)
}

// idleThroughput returns the throughput to use for a run that completed nothing while the other run made progress. It
// counts half an operation, because a ratio of 0 has no logarithm.
func idleThroughput(other metric.Measurement) metric.Measurement {
	return metric.Measurement{Value: other.Value / float64(2*max(1, other.N))}
}

// stallCounts counts the pairs of runs in which target a stalled, those in which target b stalled, and all pairs.
type stallCounts struct{ a, b, pairs int }

// recordPair counts the stalls in a pair of runs and returns the pair's measurements. For throughput, a stalled target
// gets [idleThroughput] as its value.
func (s *stallCounts) recordPair(q metric.Gate, a, b metric.Measurement) (metric.Measurement, metric.Measurement) {
	s.pairs++
	rate := q.Metric.Name == "throughput"
	aStalled := hasStalled(a, b)
	bStalled := hasStalled(b, a)
	if aStalled {
		s.a++
		if rate && b.Problem == "" {
			a = idleThroughput(b)
		}
	}
	if bStalled {
		s.b++
		if rate && a.Problem == "" {
			b = idleThroughput(a)
		}
	}
	return a, b
}

// markInconclusiveIfStalled marks a metric's result as inconclusive if a target stalled, unless the result already
// rates that target as the worse one.
func (s stallCounts) markInconclusiveIfStalled(q metric.Gate, out *MetricResult) {
	if s.a+s.b == 0 {
		return
	}
	up := out.Finding == Increased || (out.Finding == GateFailed && q.Cmp == "<") ||
		(out.Finding == GatePassed && q.Cmp == ">")
	bWorse := up != (q.Metric.Name == "throughput")
	decided := out.Finding != Equivalent && out.Finding != Inconclusive
	switch {
	case s.b > 0 && (!decided || !bWorse || out.Finding == GatePassed):
		out.markInconclusive(fmt.Sprintf("b completed almost no operations in %d of %d pairs", s.b, s.pairs))
	case s.a > 0 && (!decided || bWorse):
		out.markInconclusive(fmt.Sprintf("a completed almost no operations in %d of %d pairs", s.a, s.pairs))
	}
}
