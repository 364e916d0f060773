package whatif

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
)

const (
	throughput     = metric.Throughput
	minOpsPerSlice = 5 // minimum number of operations for a time slice to have a value
)

// A rankingMetric is the metric that the resources are ranked by.
type rankingMetric struct{ metric.Metric }

// parseRankingMetric parses and validates a metric, and returns the fault or phase that it names. The default is
// throughput for a closed loop, and otherwise the median latency of the most frequent write.
func parseRankingMetric(text string, p *plan.Plan) (m rankingMetric, during string, err error) {
	text = cmp.Or(text, defaultMetric(p.Load))
	q, err := metric.Parse(text, metric.OpNames(p.Load)...)
	if err == nil {
		err = q.CheckUsable(metric.ForRanking, p)
	}
	if err != nil {
		return m, "", fmt.Errorf("--metric %q: %w", text, err)
	}
	return rankingMetric{q.Metric}, q.Period.Name, nil
}

func defaultMetric(l plan.Load) string {
	if !l.Source().Adjustable { // An external load tool may run an open loop, whose throughput is fixed.
		return "p50"
	}
	if l.Closed {
		return throughput
	}
	writes := slices.DeleteFunc(slices.Clone(l.Mix), func(s plan.Share) bool { return !isWrite(l, s.Kind) })
	if len(writes) == 0 {
		return "p50"
	}
	return "p50(" + slices.MaxFunc(writes, func(a, b plan.Share) int { return cmp.Compare(a.P, b.P) }).Kind + ")"
}

// isWrite reports whether an operation changes data. For an HTTP request, the method decides.
func isWrite(l plan.Load, op string) bool {
	if l.HTTP == nil {
		return l.Source().Keyed && !history.Kind(op).IsRead()
	}
	return slices.ContainsFunc(l.HTTP.Requests, func(r plan.HTTPRequest) bool {
		return r.Name == op && slices.Contains([]string{"POST", "PUT", "PATCH", "DELETE"}, r.Method)
	})
}

// fractionOfLoad returns the fraction of a plan's scheduled operations that the metric covers. It is 0 for background
// operations.
func (m rankingMetric) fractionOfLoad(p *plan.Plan) (share float64) {
	for _, s := range p.Load.Mix {
		if m.Op == metric.AllOps || m.Op == s.Kind {
			share += s.P
		}
	}
	if m.Shard != "" {
		share /= float64(p.Target.Shards())
	}
	return share
}

// requiredOps returns the number of operations that a slice needs to measure the metric.
func (m rankingMetric) requiredOps() int {
	if q, ok := m.Quantile(); ok && q < 1 {
		return max(minOpsPerSlice, int(math.Round(1/(1-q))))
	}
	return minOpsPerSlice
}
