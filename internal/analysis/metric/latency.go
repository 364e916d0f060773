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
		v, n = mean(src.Means(m.Ops(), m.Service, spans))
	default:
		v, n = mean(latencies)
	}
	if n < need {
		return m.tooFewOpsMeasurement(n, need, periodText)
	}
	if !policy.Exact {
		v = math.Round(v)
	}
	return Measurement{Value: v, N: n, Text: fmt.Sprintf("%s %s (n=%d)", FormatValue(v, "ns"), periodText, n)}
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

// mean returns the arithmetic mean and the number of latencies. If any latency is math.MaxInt64, which marks an
// operation that was never sent, the mean is math.MaxInt64 too.
func mean(latencies iter.Seq[int64]) (v float64, n int64) {
	infinite := false
	for ns := range latencies {
		v += float64(ns)
		n++
		infinite = infinite || ns == math.MaxInt64
	}
	if infinite {
		return math.MaxInt64, n
	}
	return v / float64(max(n, 1)), n
}

// trimmedMean returns the mean without the slowest 5 % of the latencies, and the number of all latencies.
func trimmedMean(latencies iter.Seq[int64]) (v float64, n int64) {
	all := slices.Sorted(latencies)
	if len(all) == 0 {
		return 0, 0
	}
	v, _ = mean(slices.Values(all[:max(1, len(all)*95/100)]))
	return v, int64(len(all))
}
