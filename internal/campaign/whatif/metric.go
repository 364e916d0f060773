package whatif

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/history"
	"brownout/internal/plan"
)

const (
	throughput = "throughput"
	allOps     = "all"
	leastOps   = 5 // in a slice
)

// A metric is what the resources are ranked by.
type metric struct{ expect.Metric }

// metricFor parses a metric. The default is throughput for a closed loop, and else the median of the most frequent
// write.
func metricFor(text string, l plan.Load) (metric, error) {
	if text == "" {
		text = defaultMetric(l)
	}
	q, err := expect.ParseGate(text + " < +1%")
	m := metric{q.Metric}
	_, percentile := m.Quantile()
	if err != nil || q.Period.Name != "" || !percentile && m.Name != expect.Mean && m.Name != throughput {
		return m, fmt.Errorf("--metric %q: want a percentile, mean or throughput, such as p99(get)", text)
	}
	if m.Name == throughput && !l.Closed {
		return m, fmt.Errorf("--metric %q: an open loop sets its own throughput; add --set workload.load=closed", text)
	}
	if m.shareOf(l) == 0 {
		var kinds []string
		for _, s := range l.Mix {
			kinds = append(kinds, s.Kind)
		}
		return m, fmt.Errorf("--metric %q: the workload has no %s, only %s", text, m.Op, strings.Join(kinds, ", "))
	}
	return m, nil
}

func defaultMetric(l plan.Load) string {
	if l.Tool != nil { // its loop may be open
		return "p50"
	}
	if l.Closed {
		return throughput
	}
	writes := slices.DeleteFunc(slices.Clone(l.Mix), func(s plan.Share) bool { return history.Kind(s.Kind).IsRead() })
	if len(writes) == 0 {
		return "p50"
	}
	return "p50(" + slices.MaxFunc(writes, func(a, b plan.Share) int { return cmp.Compare(a.P, b.P) }).Kind + ")"
}

func (m metric) covers(kind string) bool { return m.Op == "" || m.Op == allOps || m.Op == kind }

// shareOf returns the share of a load's operations that the metric covers.
func (m metric) shareOf(l plan.Load) (share float64) {
	for _, s := range l.Mix {
		if m.covers(s.Kind) {
			share += s.P
		}
	}
	return share
}

// needs returns the number of operations that a slice must have.
func (m metric) needs() int {
	if q, ok := m.Quantile(); ok && q < 1 {
		return max(leastOps, int(math.Round(1/(1-q))))
	}
	return leastOps
}
