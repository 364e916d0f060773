package compare

import (
	"math"
	"slices"
	"sort"

	"brownout/internal/analysis/metric"
	"brownout/internal/stats"
)

// An InterimAnalysis is a planned evaluation of the results so far, after which an experiment may stop early. Pairs is
// the number of pairs of runs after which it is due. Risk is its allowed probability of a wrong conclusion.
type InterimAnalysis struct {
	Pairs int     `json:"pairs"`
	Risk  float64 `json:"risk"`
}

// minInterimPairs is the smallest number of pairs of runs for an early interim analysis. With fewer pairs, Student's t
// quantiles are very large.
const minInterimPairs = 4

// PlanInterimAnalyses plans the interim analyses of an experiment in advance, since stopping at an arbitrary point
// inflates false positives. Analyses are due at the maximum number of pairs, at half of it, at a quarter, and so on.
// The last analysis gets half of risk and the others share the rest, so that the total error rate is at most risk
// (Bonferroni).
func PlanInterimAnalyses(pairs int, risk float64) []InterimAnalysis {
	looks := []InterimAnalysis{{pairs, risk}}
	for n := (pairs + 1) / 2; n >= minInterimPairs && n < looks[0].Pairs; n = (n + 1) / 2 {
		looks = append([]InterimAnalysis{{Pairs: n}}, looks...)
	}
	if early := len(looks) - 1; early > 0 {
		looks[early].Risk = risk / 2
		for i := range early {
			looks[i].Risk = risk / 2 / float64(early)
		}
	}
	return looks
}

// A Finding is the conclusion about one metric that is compared between targets a and b. The metric may have a gate,
// which is a limit on its change.
type Finding string

// Values of [Finding]. A metric with a gate is [GatePassed] or [GateFailed]. A metric without a gate is [Increased],
// [Decreased] or [Equivalent], which describes target b relative to target a. Any metric can be [Inconclusive].
const (
	Increased    Finding = "more"
	Decreased    Finding = "less"
	Equivalent   Finding = "same"    // a and b are equivalent within the margin
	GatePassed   Finding = "kept"    // the gate passed
	GateFailed   Finding = "broken"  // the gate failed
	Inconclusive Finding = "unclear" // the measurements support no conclusion
)

// MetricResult is the current result of comparing one metric between targets a and b. Changes are from a to b, in
// percent of a, or in percentage points for error rates.
type MetricResult struct {
	MetricName string   `json:"question"`
	Finding    Finding  `json:"finding"`
	A          string   `json:"a,omitempty"` // A and B are the formatted medians of the two targets.
	B          string   `json:"b,omitempty"`
	Change     *float64 `json:"change_pct,omitempty"`
	Low        *float64 `json:"low_pct,omitempty"` // Low and High are the bounds of the change's confidence interval.
	High       *float64 `json:"high_pct,omitempty"`
	Risk       float64  `json:"risk"`  // 1 minus the confidence level
	Pairs      int      `json:"pairs"` // number of pairs of runs in which both runs have a value
	// estimated number of further pairs needed, if the finding is [Inconclusive]
	ExtraPairsNeeded int    `json:"more_pairs,omitempty"`
	Why              string `json:"why,omitempty"` // why some pairs of runs had no usable value
	// InconclusiveReason is the reason why the finding is [Inconclusive] regardless of the confidence interval, such as
	// failed operations.
	InconclusiveReason string `json:"withheld,omitempty"`

	Unit Unit `json:"unit,omitempty"`
	// whether changes and deviations are in Unit instead of percent
	Absolute bool `json:"absolute,omitempty"`
	// HigherIsBetter is set for a telemetry series whose gate implies that higher values are better.
	HigherIsBetter bool     `json:"higher_is_better,omitempty"`
	SummaryA       *Summary `json:"a_summary,omitempty"` // SummaryA and SummaryB are nil if no pair of runs is usable.
	SummaryB       *Summary `json:"b_summary,omitempty"`
}

// maxExtraPairs is the upper limit of [MetricResult.ExtraPairsNeeded].
const maxExtraPairs = 1000

// compareMetric compares the metric q between targets a and b, given their measurements in each pair of runs. margin is
// the equivalence margin in percent, which applies to metrics without a gate.
func compareMetric(q metric.Gate, a, b []metric.Measurement, risk, margin float64) MetricResult {
	a, b = slices.Clone(a), slices.Clone(b)
	var s stallCounts
	for i := range a {
		a[i], b[i] = s.recordPair(q, a[i], b[i])
	}
	out := estimateChange(q, a, b, risk, margin)
	s.markInconclusiveIfStalled(q, &out)
	markInconclusiveIfImprecise(q, a, b, margin, &out)
	markInconclusiveIfDiluted(q, a, b, margin, &out)
	return out
}

// estimateChange computes the change of the metric q, its confidence interval and the finding. It uses only the pairs
// in which both a and b have a value.
func estimateChange(q metric.Gate, a, b []metric.Measurement, risk, marginPercent float64) MetricResult {
	out := MetricResult{MetricName: q.String(), Finding: Inconclusive, Risk: risk, Unit: unitOf(q.Query)}
	out.HigherIsBetter = q.IsSeries() && q.Cmp == ">"
	var as, bs []float64
	var aIsBound, bIsBound bool
	for i := range a {
		if a[i].Problem == "" && b[i].Problem == "" {
			aIsBound = aIsBound || a[i].IsOnlyBound()
			bIsBound = bIsBound || b[i].IsOnlyBound()
			as = append(as, a[i].Value)
			bs = append(bs, b[i].Value)
		} else {
			out.Why = "a: " + a[i].Problem
			if a[i].Problem == "" {
				out.Why = "b: " + b[i].Problem
			}
		}
	}
	noRatio := slices.ContainsFunc(slices.Concat(as, bs), func(v float64) bool { return v <= 0 })
	out.Absolute = q.Amount != "" || (noRatio && !q.IsOutcome())
	scale := ratioScale
	if q.IsOutcome() || out.Absolute {
		scale = differenceScale
	}
	m := meanChange(as, bs, scale.change)
	out.Pairs = m.N
	if m.N == 0 {
		return out
	}
	out.A, out.B = formatValue(q, stats.Median(as)), formatValue(q, stats.Median(bs))
	out.SummaryA = out.metricFormat().summarize(as)
	out.SummaryB = out.metricFormat().summarize(bs)
	out.SummaryA.AtLeast, out.SummaryB.AtLeast = aIsBound, bIsBound
	percent := func(v float64) *float64 {
		v = scale.toPercent(v)
		if math.IsInf(v, 0) {
			return nil
		}
		return &v
	}
	out.Change = percent(m.Mean)
	if m.N < 2 {
		return out
	}
	half := m.HalfWidth(m.N, 1-risk)
	out.Low, out.High = percent(m.Mean-half), percent(m.Mean+half)
	limit := scale.fromPercent(q.Limit)
	if out.Absolute && q.Amount == "" {
		// A change from 0 has no ratio. Test instead how far b is from the value that the gate's percentage allows. If
		// every value is 0, the change counts as 0 %.
		m = meanChange(as, bs, func(a, b float64) float64 { return b - a - math.Abs(a)*q.Limit/100 })
		half = m.HalfWidth(m.N, 1-risk)
		if slices.ContainsFunc(slices.Concat(as, bs), func(v float64) bool { return v != 0 }) {
			limit = 0
		}
	}
	find := func(half float64) Finding {
		low, high := m.Mean-half, m.Mean+half
		margin := scale.fromPercent(marginPercent)
		switch {
		case q.Cmp == "<" && high < limit, q.Cmp == ">" && low > limit:
			return GatePassed
		case q.Cmp == "<" && low >= limit, q.Cmp == ">" && high <= limit:
			return GateFailed
		case q.Cmp != "":
			return Inconclusive
		case low > 0:
			return Increased
		case high < 0:
			return Decreased
		case low >= -margin && high <= margin:
			return Equivalent
		}
		return Inconclusive
	}
	out.Finding = find(half)
	if out.Finding != Inconclusive {
		return out
	}
	// Estimate how many more pairs are needed, allowing for the mean to move by one standard error in the unfavourable
	// direction.
	more := sort.Search(maxExtraPairs, func(i int) bool {
		n := m.N + 1 + i
		return find(m.HalfWidth(n, 1-risk)+m.SD/math.Sqrt(float64(n))) != Inconclusive
	})
	if more < maxExtraPairs {
		out.ExtraPairsNeeded = 1 + more
	}
	return out
}

// meanChange returns the mean of change over all pairs.
func meanChange(as, bs []float64, change func(a, b float64) float64) stats.Mean {
	changes := make([]float64, len(as))
	for i := range as {
		changes[i] = change(as[i], bs[i])
	}
	return stats.NewMean(changes)
}

// A changeScale defines how the change from a to b is expressed for computing confidence intervals, and converts such a
// change to and from percent.
type changeScale struct {
	change      func(a, b float64) float64
	toPercent   func(change float64) float64
	fromPercent func(toPercent float64) float64
}

var (
	ratioScale = changeScale{
		func(a, b float64) float64 { return math.Log(b / a) },
		func(c float64) float64 { return 100 * math.Expm1(c) },
		func(p float64) float64 { return math.Log1p(p / 100) },
	}
	differenceScale = changeScale{
		func(a, b float64) float64 { return b - a },
		func(c float64) float64 { return c },
		func(p float64) float64 { return p },
	}
)
