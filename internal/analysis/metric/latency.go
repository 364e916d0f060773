package metric

import (
	"fmt"
	"iter"
	"math"

	"brownout/internal/analysis/opstats"
	"brownout/internal/run"
)

func (m Metric) measureLatency(src Source, policy SamplePolicy, spans []run.Span, periodText string) Measurement {
	latencies := src.Latencies
	if m.Name == Mean && src.Means != nil {
		latencies = src.Means
	}
	all := opstats.Distribution{Exact: policy.Exact || m.Name == TrimmedMean}
	for l := range latencies(m.Ops(), m.Service, spans) {
		all.Add(l)
	}
	refused, requests := m.countRefused(src, spans, &all)

	need := m.minOps(policy)
	attempts := all.N() + all.Count(opstats.Refused) + all.Count(opstats.Retried)
	tooFew := attempts < need || all.N() < policy.MinLatencies
	if all.N() == 0 || (tooFew && !m.isUnanswered(src, spans)) {
		out := m.tooFewOpsMeasurement(all.N(), need, periodText)
		out.Refused, out.Requests = refused, requests
		if refused > 0 {
			out.Problem += fmt.Sprintf("; %d more were refused, which only %s times", refused, firstAnswerKeyword)
		}
		return out
	}

	low, high := all.Bounds(m.latencyStatistic())
	if !policy.Exact {
		low, high = math.Round(low), math.Round(high)
	}
	out := SeriesValue{Value: low, Low: low, High: high, N: all.N()}.toMeasurement(1)
	out.Refused, out.Requests = refused, requests
	out.Unanswered = all.Count(opstats.Unanswered)

	dropped := m.countDropped(src, spans)
	slowest, _ := all.Bounds(opstats.Quantile(1))
	out.SetByDropped = dropped > 0 && low == slowest
	out.Text = fmt.Sprintf("%s %s (%s)", out.formatTime(), periodText, out.describeSample(dropped))
	return out
}

func (m Metric) latencyStatistic() opstats.Statistic {
	if q, ok := m.Quantile(); ok {
		return opstats.Quantile(q)
	}
	if m.Name == TrimmedMean {
		return opstats.TrimmedMean()
	}
	return opstats.Mean()
}

// countRefused returns the number of quick errors and, if there are any, the number of all requests.
func (m Metric) countRefused(src Source, spans []run.Span, all *opstats.Distribution) (refused, requests int64) {
	// On the clients' link an error looks like any reply, so only the load tool's summaries count it.
	if src.Means != nil && src.LacksSummary != nil && !m.Answer {
		counts := src.Count(m.Ops(), spans)
		return counts.Errors() - counts.Dropped, counts.All()
	}
	if all.Count(opstats.Refused) == 0 {
		return 0, 0
	}
	return all.Count(opstats.Refused), all.N() + all.Count(opstats.Refused)
}

// IsOnlyBound reports whether the value must be shown as a lower bound.
func (m Measurement) IsOnlyBound() bool {
	return m.IsLowerBound || (m.Unanswered > 0 && opstats.IsOnlyBound(m.Bounds()))
}

// Meets reports whether the measurement meets a limit. A lower bound never meets an upper limit.
func (m Measurement) Meets(comparison string, limit float64) bool {
	if m.Unanswered == 0 && !m.IsLowerBound {
		return ComparisonHolds(m.Value, comparison, limit)
	}
	low, high := m.Bounds()
	return ComparisonHolds(low, comparison, limit) && ComparisonHolds(high, comparison, limit)
}

func (m Measurement) formatTime() string {
	if m.IsOnlyBound() {
		return ">" + FormatValue(m.Value, "ns")
	}
	return FormatValue(m.Value, "ns")
}

func (m Measurement) describeSample(dropped int64) string {
	text := fmt.Sprintf("n=%d", m.N)
	if dropped > 0 {
		text += fmt.Sprintf(", %d dropped by the load tool", dropped)
	} else if m.Unanswered > 0 {
		text += fmt.Sprintf(", %d unanswered", m.Unanswered)
	}
	if m.Refused > 0 {
		text += fmt.Sprintf("; %d refused", m.Refused)
	}
	return text
}

// isUnanswered reports whether a closed loop has few operations because they timed out.
func (m Metric) isUnanswered(src Source, spans []run.Span) bool {
	if src.Load.Scheduled || !src.Load.Adjustable {
		return false
	}
	counts := src.Count(m.Ops(), spans)
	mean, n := MeanOf(src.Latencies(m.Ops(), false, spans))
	keptClientWaiting := 2*mean*float64(n) >= float64(TotalLength(spans))
	return keptClientWaiting && 2*counts.Errors() >= counts.All()
}

// countDropped returns the number of requests that a load tool dropped, and that count in the latency metric.
func (m Metric) countDropped(src Source, spans []run.Span) int64 {
	if !src.ToolDropped || m.Service {
		return 0
	}
	return src.Count(m.Ops(), spans).Dropped
}

// MeanOf returns the arithmetic mean, or its lower bound, and the number of latencies.
func MeanOf(latencies iter.Seq[opstats.Latency]) (v float64, n int64) {
	var all opstats.Distribution
	for l := range latencies {
		all.Add(l)
	}
	v, _ = all.Bounds(opstats.Mean())
	return v, all.N()
}
