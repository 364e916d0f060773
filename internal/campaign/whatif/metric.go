package whatif

import (
	"cmp"
	"fmt"
	"math"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
)

const (
	throughput     = metric.Throughput
	minOpsPerSlice = 5 // minimum number of operations for a time slice to have a value
)

// A rankingMetric is the metric that the resources are ranked by.
type rankingMetric struct{ metric.Metric }

// parseRankingMetric parses and validates a metric, and returns the fault or phase that it names. The default is
// throughput for a closed loop, and otherwise the median latency of the load's main operation.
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
	return metric.NewQuery("p50", metric.MainOp(l), metric.Period{}).String()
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
