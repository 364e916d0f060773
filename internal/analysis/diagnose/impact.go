package diagnose

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// opsDue returns the operations that were scheduled to start in s.
func (o *Observations) opsDue(s run.Span) []packedOp {
	return o.ops[o.countDueBefore(s.Start):o.countDueBefore(s.End)]
}

// countDueBefore returns the number of operations that were scheduled to start before t.
func (o *Observations) countDueBefore(t int64) int {
	return sort.Search(len(o.ops), func(i int) bool { return o.ops[i].due >= t })
}

func (o *Observations) className(class int) string {
	if len(o.ops) > 0 && o.ops[0].hasFlag(flagToolRequest|flagIntervalMean) {
		return "requests"
	}
	return []string{"reads", "writes"}[class]
}

// offeredAndServedRates returns the number of operations per second that were scheduled to start in s, and the number
// per second that succeeded in s.
func (o *Observations) offeredAndServedRates(s run.Span) (offered, served float64) {
	m := o.clientStatsIn(s)
	return m.offered, m.throughput
}

// clientStats holds the clients' latency quantiles, in ns, and their throughput in one span.
type clientStats struct {
	p50, p99   [2]clientValue // indexed by class (reads, writes)
	mean       clientValue    // of the operations that were sent
	offered    float64        // operations that were due, per second
	throughput float64        // successful operations per second; NaN if a load tool has no whole summary in the span
	anyDropped bool           // a load tool dropped requests
	adjusted   float64        // throughput without the chance of an open loop's arrivals
}

// A clientValue is the value of a client metric. It is NaN if there were too few operations.
type clientValue struct {
	value        float64
	isLowerBound bool
}

// The smallest numbers of operations for which a median and a higher quantile are reported.
const minMedianOps, minQuantileOps = 5, 20

func (o *Observations) clientStatsIn(s run.Span) clientStats {
	return measureClients(opstats.Load{Ops: o.scanOps}, s, o.plannedRate)
}

// measureClients returns the metrics of a load in s. Only a get counts as a read; see [packedOp.unpack].
func measureClients(load opstats.Load, s run.Span, plannedRate float64) clientStats {
	byClass := [2]opstats.Distribution{{Exact: true}, {Exact: true}}
	sent := opstats.Distribution{Exact: true}
	dropped := 0
	all := []*opstats.Tally{{Observe: func(op *history.Op) {
		if op.DroppedByTool() {
			dropped++
			return
		}
		latency := opstats.LatencyRule{Timeout: assumedTimeout}.Latency(op)
		byClass[btoi(op.Kind != history.Get)].Add(latency)
		sent.Add(latency)
	}}}
	covered := load.Measure([]run.Span{s}, func(*history.Op) []*opstats.Tally { return all })

	m := clientStats{mean: valueOf(&sent, opstats.Mean(), 1), throughput: math.NaN(), anyDropped: dropped > 0}
	if len(covered) > 0 {
		m.offered = opstats.PerSecond(all[0].Counts.All(), covered[0].Length())
		m.throughput = opstats.PerSecond(all[0].Completed, covered[0].Length())
		m.adjusted = m.throughput * all[0].ArrivalFactor(plannedRate*s.Seconds())
	}

	for class := range byClass {
		latencies := &byClass[class]
		for range dropped {
			latencies.Add(opstats.Latency{NS: droppedLatency})
		}
		m.p50[class] = valueOf(latencies, opstats.Quantile(0.5), minMedianOps+dropped)
		m.p99[class] = valueOf(latencies, opstats.Quantile(0.99), minQuantileOps+dropped)
	}
	return m
}

// droppedLatency ranks a request that a load tool dropped after all others. A quantile that falls on it is unknown.
const droppedLatency = 1 << 62

func valueOf(latencies *opstats.Distribution, statistic opstats.Statistic, minOps int) clientValue {
	low, high := latencies.Bounds(statistic)
	if latencies.N() < int64(minOps) || low >= droppedLatency {
		return clientValue{value: math.NaN()}
	}
	return clientValue{low, opstats.IsOnlyBound(low, high)}
}

// A clientMetric is one value of [clientStats], such as the median latency of reads.
type clientMetric struct {
	name, unit string
	value      func(clientStats) clientValue
	minFactor  float64 // the factor by which the metric must get worse to show a slowdown
}

var impactMetrics = []clientMetric{
	{"p50(get)", "ns", func(m clientStats) clientValue { return m.p50[0] }, 1 + minImpact},
	{"p99(get)", "ns", func(m clientStats) clientValue { return m.p99[0] }, lateFactor},
	{"p50(put)", "ns", func(m clientStats) clientValue { return m.p50[1] }, 1 + minImpact},
	{"p99(put)", "ns", func(m clientStats) clientValue { return m.p99[1] }, lateFactor},
	throughputMetric,
}

var (
	throughputMetric = clientMetric{"throughput", "per_s", throughputOf, 1 + minImpact}
	meanMetric       = clientMetric{"mean", "ns", func(m clientStats) clientValue { return m.mean }, lateFactor}
)

func throughputOf(m clientStats) clientValue {
	return clientValue{value: cmp.Or(m.adjusted, m.throughput)}
}

// requestMetrics are the metrics of a load whose requests are not known to be reads or writes.
var requestMetrics = []clientMetric{
	{"p50", "ns", func(m clientStats) clientValue { return m.p50[1] }, 1 + minImpact},
	{"p99", "ns", func(m clientStats) clientValue { return m.p99[1] }, lateFactor},
	throughputMetric,
}

// clientMetrics returns the client metrics to report, which depend on the workload.
func (o *Observations) clientMetrics() []clientMetric {
	switch {
	case len(o.ops) == 0, o.ops[0].hasFlag(flagIntervalMean):
		return []clientMetric{meanMetric, throughputMetric}
	case o.ops[0].hasFlag(flagToolRequest):
		return requestMetrics
	}
	named := slices.Clone(impactMetrics)
	for class, kind := range o.ops[0].classNames() {
		named[2*class].name = "p50(" + kind + ")"
		named[2*class+1].name = "p99(" + kind + ")"
	}
	return named
}

// clientImpact returns the client metrics in s and in its baseline, which may be empty.
func (o *Observations) clientImpact(s, baseline run.Span) []run.Felt {
	now := o.clientStatsIn(s)
	if baseline.Length() == 0 {
		return compareClients(o.clientMetrics(), now, clientStats{})
	}

	// A closed-loop client sends so few requests during a stall that only the mean may show it.
	before := o.clientStatsIn(baseline)
	impact := compareClients(o.clientMetrics(), now, before)
	mean := compareClients([]clientMetric{meanMetric}, now, before)
	if len(mean) > 0 && (len(impact) == 0 || degradationFactor(mean[0]) > degradationFactor(strongestImpact(impact))) {
		return append(impact, mean...)
	}
	return impact
}

// compareClients returns those of the metrics that both periods have.
func compareClients(metrics []clientMetric, now, before clientStats) (impact []run.Felt) {
	for _, m := range metrics {
		is, was := m.value(now), m.value(before)
		if math.IsNaN(is.value) || math.IsNaN(was.value) {
			continue
		}
		impact = append(impact, run.Felt{
			What:          m.name,
			Before:        was.value,
			BeforeAtLeast: was.isLowerBound,
			Now:           is.value,
			AtLeast:       is.isLowerBound,
			Unit:          m.unit,
		})
	}
	return impact
}

// clientsWereSlower reports whether a client metric was worse in s than both before and after s. The two sides keep
// drift in the host's speed from counting.
func (o *Observations) clientsWereSlower(s run.Span, baselines []run.Span) bool {
	later := sort.Search(len(baselines), func(i int) bool { return baselines[i].Start > s.Start })
	now := o.clientStatsIn(s)
	worse := append(slices.Clone(o.clientMetrics()), meanMetric)
	for _, side := range [][]run.Span{baselines[:later], baselines[later:]} {
		baseline := nearestBaseline(side, s)
		if baseline.Length() == 0 {
			continue
		}
		usual := o.clientStatsIn(baseline)
		worse = slices.DeleteFunc(worse, func(m clientMetric) bool {
			change := compareClients([]clientMetric{m}, now, usual)
			return change == nil || degradationFactor(change[0]) < m.minFactor
		})
	}
	return len(worse) > 0
}

// strongestImpact returns the client metric that got worse by the largest factor. all must not be empty.
func strongestImpact(all []run.Felt) run.Felt {
	return slices.MaxFunc(all, func(a, b run.Felt) int { return cmp.Compare(degradationFactor(a), degradationFactor(b)) })
}

// degradationFactor returns the factor by which a client metric got worse.
func degradationFactor(f run.Felt) float64 {
	if f.Unit == "per_s" {
		return f.Before / max(f.Now, 1e-9)
	}
	return f.Now / max(f.Before, 1e-9)
}
