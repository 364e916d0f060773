package compare

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/stats"
)

// A Unit is the unit of a metric's values.
type Unit string

// Values of [Unit].
const (
	Nanoseconds Unit = "ns"
	PerSecond   Unit = "per_s"
	Percent     Unit = "percent" // an error rate, which may be 0: its changes are differences, not ratios

	Count          Unit = "count"
	Bytes          Unit = "bytes"
	BytesPerSecond Unit = "bytes_per_s"
	// EventsPerSecond is the unit of the rate of a telemetry series. Unlike throughput, a higher rate need not be
	// better.
	EventsPerSecond Unit = "events_per_s"
	// SeriesPercent is the unit of a percentage from a telemetry series. Two runs are compared by the ratio of such
	// values, and by the difference of values in Percent.
	SeriesPercent Unit = "%"
)

func unitOf(q metric.Query) Unit {
	switch unit := Unit(q.Unit()); {
	case q.IsOutcome():
		return Percent
	case q.IsSeries() && unit == PerSecond:
		return EventsPerSecond
	default:
		return unit
	}
}

// A metricFormat summarizes and prints the values and changes of one metric.
type metricFormat struct {
	Unit
	absolute bool // whether changes are in Unit instead of percent
}

func (a MetricResult) metricFormat() metricFormat { return metricFormat{a.Unit, a.Absolute} }

// usesDifferences reports whether changes are differences and not ratios.
func (f metricFormat) usesDifferences() bool { return f.absolute || f.Unit == Percent }

// A Summary describes one target's values of a metric over the usable pairs of runs. [MetricResult.Change] is the
// change between the means of the two targets' summaries.
type Summary struct {
	Mean float64 `json:"mean"`   // geometric mean; arithmetic mean for error rates
	SD   float64 `json:"sd_pct"` // standard deviation between runs, in percent; in percentage points for error rates
	// AtLeast is set if a run's value, and thus Mean, is only a lower bound.
	AtLeast bool `json:"at_least,omitempty"`
}

func (f metricFormat) summarize(values []float64) *Summary {
	if f.usesDifferences() {
		m := stats.NewMean(values)
		return &Summary{Mean: m.Mean, SD: m.SD}
	}
	g := stats.NewGeometricMean(values)
	return &Summary{Mean: g.Mean, SD: 100 * math.Expm1(g.SD)}
}

// round returns a value as it is printed: four significant digits, or two decimals of an error rate.
func (u Unit) round(v float64) float64 {
	if u == Percent {
		return math.Round(100*v) / 100
	}
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'e', 3, 64), 64)
	return v
}

// format formats a value with its unit.
func (u Unit) format(v float64) string {
	v = u.round(v)
	if u == Percent {
		return fmt.Sprintf("%.2f%%", v)
	}
	if v < 0 {
		return "-" + u.format(-v)
	}
	name := map[Unit]string{PerSecond: "/s", EventsPerSecond: "/s", BytesPerSecond: "/s", SeriesPercent: "%"}[u]
	i := 0
	switch u {
	case Nanoseconds:
		for ; i < 3 && v >= 1000; i++ {
			v /= 1000
		}
		name = [...]string{"ns", "µs", "ms", "s"}[i]
	case Bytes, BytesPerSecond:
		for ; i < 3 && v >= 1024; i++ {
			v /= 1024
		}
		name = [...]string{"B", "KiB", "MiB", "GiB"}[i] + name
	}
	decimals := 0
	if v > 0 {
		decimals = max(0, 3-int(math.Floor(math.Log10(v)+1e-9)))
	}
	return strconv.FormatFloat(v, 'f', decimals, 64) + name
}

// printedChange returns the change from a to b after rounding both as they are printed, so that a reader can recompute
// it.
func (f metricFormat) printedChange(a, b float64) float64 {
	a, b = f.round(a), f.round(b)
	if f.usesDifferences() {
		return b - a
	}
	return 100 * (b/a - 1)
}

// formatSigned formats a change with its sign.
func (f metricFormat) formatSigned(v float64) string {
	layout := "%+.1f%%"
	switch {
	case f.absolute && v < 0:
		return f.format(v)
	case f.absolute:
		return "+" + f.format(v)
	case f.Unit == Percent:
		layout = "%+.2fpp"
	case v >= 1000:
		layout = "%+.0f%%"
	}
	if text := fmt.Sprintf(layout, v); strings.ContainsAny(text, "123456789") {
		return text
	}
	return fmt.Sprintf(layout, 0.0) // Avoid printing -0.0.
}

// formatBound formats an end of a confidence interval, which can be very large with few pairs. nil means infinite.
func (f metricFormat) formatBound(v *float64) string {
	if v == nil || (*v > 9999 && !f.absolute) {
		return ">+9999%"
	}
	return f.formatSigned(*v)
}

// formatSummary formats the mean and the standard deviation of n runs.
func (f metricFormat) formatSummary(s *Summary, n int) string {
	switch {
	case s == nil:
		return "-"
	case s.AtLeast:
		return ">" + f.format(s.Mean)
	case n < 2:
		return f.format(s.Mean)
	case f.absolute:
		return f.format(s.Mean) + " ± " + f.format(s.SD)
	case f.Unit == Percent:
		return fmt.Sprintf("%s ± %.2fpp", f.format(s.Mean), s.SD)
	}
	return fmt.Sprintf("%s ± %.0f%%", f.format(s.Mean), s.SD)
}

// formatConfidence formats the confidence level that corresponds to risk, rounded down.
func formatConfidence(risk float64) string {
	scale := math.Pow(10, max(0, math.Ceil(-math.Log10(100*risk)))+1)
	return strconv.FormatFloat(math.Floor((100-100*risk)*scale+1e-6)/scale, 'f', -1, 64) + "%"
}

// Directions of a significant change.
const (
	regression  = "regression"
	improvement = "improvement"
)

// isSignificant reports whether the confidence interval excludes 0.
func (a MetricResult) isSignificant() bool {
	return (a.Low != nil && *a.Low > 0) || (a.High != nil && *a.High < 0)
}

// direction returns regression or improvement, or "" without a significant change that can be trusted.
func (a MetricResult) direction() string {
	switch {
	case !a.isSignificant() || a.InconclusiveReason != "":
		return ""
	case (a.Low != nil && *a.Low > 0) == (a.Unit == PerSecond || a.HigherIsBetter):
		return improvement
	}
	return regression
}

func (a MetricResult) formatChange() string {
	if a.SummaryA == nil || a.SummaryB == nil {
		return "-"
	}
	return a.metricFormat().formatSigned(a.metricFormat().printedChange(a.SummaryA.Mean, a.SummaryB.Mean))
}

func (a MetricResult) formatInterval() string {
	if a.Low == nil {
		return "-"
	}
	return "[" + a.metricFormat().formatBound(a.Low) + ", " + a.metricFormat().formatBound(a.High) + "]"
}

// resultText returns the finding in a few words. margin is the equivalence margin in percent.
func (a MetricResult) resultText(margin float64) string {
	text := "inconclusive: " + a.whyInconclusive()
	switch a.Finding {
	case Increased, Decreased:
		return a.direction()
	case Equivalent:
		return "equivalent within ±" +
			strings.TrimPrefix(strings.Replace(a.metricFormat().formatSigned(margin), ".0%", "%", 1), "+")
	case GatePassed:
		text = "gate passed"
	case GateFailed:
		text = "gate failed"
	}
	return strings.TrimPrefix(a.direction()+", "+text, ", ")
}

// whyInconclusive explains why the finding is inconclusive.
func (a MetricResult) whyInconclusive() string {
	switch {
	case a.InconclusiveReason != "":
		return a.InconclusiveReason
	case a.Pairs == 0:
		return a.Why
	case a.Low == nil:
		return "one pair gives no confidence interval"
	case a.ExtraPairsNeeded == 0:
		return fmt.Sprintf("too close to the limit for %d more pairs to decide", maxExtraPairs)
	case a.ExtraPairsNeeded == 1:
		return "needs about 1 more pair"
	}
	return fmt.Sprintf("needs about %d more pairs", a.ExtraPairsNeeded)
}

// Text returns the result as a phrase. margin is the equivalence margin in percent.
func (a MetricResult) Text(margin float64) string {
	if a.Low == nil || a.InconclusiveReason != "" {
		return a.resultText(margin)
	}
	return fmt.Sprintf("%s (%s, %s CI %s)", a.resultText(margin), a.formatChange(), formatConfidence(a.Risk),
		a.formatInterval())
}

// restoreSummaries computes the summaries of an experiment that was stored by a version of brownout that did not write
// them.
func (e *Experiment) restoreSummaries() {
	for i := range len(e.Results) + len(e.SecondaryResults) {
		out := e.resultAt(i)
		q, err := metric.ParseGate(out.MetricName)
		if err != nil {
			q.Query, err = metric.Parse(out.MetricName)
		}
		if err != nil || out.Unit != "" {
			continue
		}
		out.Unit = unitOf(q.Query)
		a, b := e.measurements(i)
		for _, side := range [][]metric.Measurement{a, b} {
			for k, f := range side { // Older versions marked an idle run only by this text.
				side[k].Idle = strings.HasPrefix(f.Problem, "no operation completed")
			}
		}
		// Find the number of pairs of runs on which the result is based, since an early interim analysis used only the
		// first pairs.
		for n := max(out.Pairs, 1); n <= len(a); n++ {
			if again := compareMetric(q, a[:n], b[:n], 0.05, e.Margin); again.Pairs == out.Pairs {
				out.SummaryA = again.SummaryA
				out.SummaryB = again.SummaryB
				break
			}
		}
	}
}

// resultAt returns the result for the metric at index i of [TargetRun.Measurements].
func (e *Experiment) resultAt(i int) *MetricResult {
	if i < len(e.Results) {
		return &e.Results[i]
	}
	return &e.SecondaryResults[i-len(e.Results)]
}
