package metric

import (
	"fmt"
	"iter"
	"math"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
)

func (m Metric) measureLatency(src Source, policy SamplePolicy, spans []run.Span, periodText string) Measurement {
	latencies := src.Latencies(m.Ops(), m.Service, spans)
	need := m.minOps(policy)
	var v float64
	var n int64
	switch q, ok := m.Quantile(); {
	case ok:
		v, n = quantile(latencies, q, policy.Exact)
	case m.Name == TrimmedMean:
		v, n = trimmedMean(latencies)
	case src.Means != nil:
		v, n = MeanOf(src.Means(m.Ops(), m.Service, spans))
	default:
		v, n = MeanOf(latencies)
	}
	if n < need && !m.isUnanswered(src, spans) {
		return m.tooFewOpsMeasurement(n, need, periodText)
	}
	if !policy.Exact {
		v = math.Round(v)
	}

	out := Measurement{Value: v, N: n}
	value := FormatValue(v, "ns")
	sampleSize := fmt.Sprintf("n=%d", n)
	if dropped := m.countDropped(src, spans); dropped > 0 {
		sampleSize += fmt.Sprintf(", %d dropped by the load tool", dropped)
		if slowest, _ := quantile(latencies, 1, false); v == slowest {
			out.SetByDropped = true
			value = "more than " + value
		}
	}
	out.Text = fmt.Sprintf("%s %s (%s)", value, periodText, sampleSize)
	return out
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

// quantile returns the q-quantile and the number of the latencies. Unless exact is set, it estimates the quantile from
// a histogram.
func quantile(latencies iter.Seq[int64], q float64, exact bool) (v float64, n int64) {
	if exact {
		var all []float64
		for ns := range latencies {
			all = append(all, float64(ns))
		}
		return stats.Quantile(all, q), int64(len(all))
	}
	var h stats.Hist
	for ns := range latencies {
		h.Record(ns)
	}
	return float64(h.Quantile(q)), h.N()
}

// MeanOf returns the arithmetic mean and the number of latencies.
func MeanOf(latencies iter.Seq[int64]) (v float64, n int64) {
	for ns := range latencies {
		v += float64(ns)
		n++
	}
	return v / float64(max(n, 1)), n
}

// trimmedMean returns the mean without the slowest 5 % of the latencies, and the number of all latencies.
func trimmedMean(latencies iter.Seq[int64]) (v float64, n int64) {
	all := slices.Sorted(latencies)
	if len(all) == 0 {
		return 0, 0
	}
	v, _ = MeanOf(slices.Values(all[:max(1, len(all)*95/100)]))
	return v, int64(len(all))
}
