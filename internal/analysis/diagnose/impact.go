package diagnose

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// minImpact is the smallest relative change that counts as client impact: 30 % more latency, or throughput lower by the
// same factor.
const minImpact = 0.3

// opsDue returns the operations that were scheduled to start in s.
func (o *Observations) opsDue(s run.Span) []packedOp {
	return o.ops[o.countDueBefore(s.Start):o.countDueBefore(s.End)]
}

// countDueBefore returns the number of operations that were scheduled to start before t.
func (o *Observations) countDueBefore(t int64) int {
	return sort.Search(len(o.ops), func(i int) bool { return o.ops[i].due >= t })
}

// meanLatencies returns the mean latency of reads and of writes in s, in ns, and the number of each.
func (o *Observations) meanLatencies(s run.Span) (mean, n [2]float64) {
	for _, op := range o.opsDue(s) {
		mean[op.class()] += float64(op.latency())
		n[op.class()]++
	}
	return [2]float64{mean[0] / max(n[0], 1), mean[1] / max(n[1], 1)}, n
}

// dominantRequestClass returns the class of requests (0 for reads, 1 for writes) with the largest total latency in s.
func (o *Observations) dominantRequestClass(s run.Span) int {
	mean, n := o.meanLatencies(s)
	return btoi(mean[1]*n[1] >= mean[0]*n[0])
}

// mostSlowedRequestClass returns the class of requests whose latency rose most in s compared with base. Writes pass
// through more states than reads, so it prefers writes unless reads slowed down clearly more.
func (o *Observations) mostSlowedRequestClass(s, base run.Span) int {
	now, n := o.meanLatencies(s)
	before, _ := o.meanLatencies(base)
	return btoi(n[1] > 0 && (n[0] == 0 || 2*(now[1]-before[1]) >= now[0]-before[0]))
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
	p50, p99   [2]float64 // indexed by class (reads, writes); NaN if there were too few operations
	mean       float64    // of the operations that were sent; NaN if there were too few
	offered    float64    // operations that were due, per second
	throughput float64    // successful operations per second; NaN if a load tool has no whole summary in the span
	anyDropped bool       // a load tool dropped requests
}

// minQuantileOps is the smallest number of operations for which quantiles are reported.
const minQuantileOps = 20

func (o *Observations) clientStatsIn(s run.Span) clientStats {
	if m, ok := o.statsCache[s]; ok {
		return m
	}
	m := o.measureClients(opstats.Load{Ops: o.scanOps}, s)
	if o.statsCache == nil {
		o.statsCache = map[run.Span]clientStats{}
	}
	o.statsCache[s] = m
	return m
}

// measureClients returns the metrics of a load in s. Only a get counts as a read; see [packedOp.unpack].
func (o *Observations) measureClients(load opstats.Load, s run.Span) clientStats {
	latencies := [2][]int64{o.latencyBuffers[0][:0], o.latencyBuffers[1][:0]}
	var sum, dropped int64
	all := []*opstats.Tally{{Observe: func(op *history.Op) {
		if op.DroppedByTool() {
			dropped++
			return
		}
		class := btoi(op.Kind != history.Get)
		latencies[class] = append(latencies[class], op.Return-op.Due)
		sum += op.Return - op.Due
	}}}
	covered := load.Measure([]run.Span{s}, func(*history.Op) []*opstats.Tally { return all })
	o.latencyBuffers = latencies

	m := clientStats{mean: math.NaN(), throughput: math.NaN(), anyDropped: dropped > 0}
	if len(covered) > 0 {
		m.offered = opstats.PerSecond(all[0].Counts.All(), covered[0].Length())
		m.throughput = opstats.PerSecond(all[0].Completed, covered[0].Length())
	}
	if n := len(latencies[0]) + len(latencies[1]); n >= minQuantileOps {
		m.mean = float64(sum) / float64(n)
	}
	for class, sent := range latencies {
		m.p50[class] = quantileWithDropped(sent, int(dropped), 0.5)
		m.p99[class] = quantileWithDropped(sent, int(dropped), 0.99)
	}
	return m
}

// quantileWithDropped returns the q-quantile of the latencies of the requests that were sent, and of the slower ones
// that a load tool dropped. It returns NaN if the quantile falls on a dropped request.
func quantileWithDropped(sent []int64, dropped int, q float64) float64 {
	rank := stats.Rank(q, len(sent)+dropped)
	if rank >= len(sent) {
		return math.NaN()
	}
	return nthSmallest(sent, rank)
}

// A clientMetric is one value of [clientStats], such as the median latency of reads.
type clientMetric struct {
	name, unit string
	value      func(clientStats) float64
	sign       float64 // -1 if a lower value is worse, else 1
}

var impactMetrics = []clientMetric{
	{"p50(get)", "ns", func(m clientStats) float64 { return m.p50[0] }, 1},
	{"p99(get)", "ns", func(m clientStats) float64 { return m.p99[0] }, 1},
	{"p50(put)", "ns", func(m clientStats) float64 { return m.p50[1] }, 1},
	{"p99(put)", "ns", func(m clientStats) float64 { return m.p99[1] }, 1},
	throughputMetric,
}

var (
	throughputMetric = clientMetric{"throughput", "per_s", func(m clientStats) float64 { return m.throughput }, -1}
	meanMetric       = clientMetric{"mean", "ns", func(m clientStats) float64 { return m.mean }, 1}
)

// requestMetrics are the metrics of a load whose requests are not known to be reads or writes.
var requestMetrics = []clientMetric{
	{"p50", "ns", func(m clientStats) float64 { return m.p50[1] }, 1},
	{"p99", "ns", func(m clientStats) float64 { return m.p99[1] }, 1},
	throughputMetric,
}

// clientMetricsFor returns the client metrics to report, which depend on the workload. It takes the workload from the
// first non-empty list of operations.
func clientMetricsFor(opLists ...[]packedOp) []clientMetric {
	for _, ops := range opLists {
		switch {
		case len(ops) == 0:
		case ops[0].hasFlag(flagToolRequest):
			return requestMetrics
		case ops[0].hasFlag(flagIntervalMean):
			return []clientMetric{meanMetric, throughputMetric}
		default:
			named := slices.Clone(impactMetrics)
			for class, kind := range ops[0].classNames() {
				named[2*class].name = "p50(" + kind + ")"
				named[2*class+1].name = "p99(" + kind + ")"
			}
			return named
		}
	}
	return impactMetrics
}

const (
	numNearbyWindows = 3      // number of baseline windows on each side that a span is compared with
	madToSigma       = 1.4826 // converts a median absolute deviation to a standard deviation
)

// clientImpact compares the client metrics in s with those of nearby baseline windows of the same length. factor is how
// many times worse the clients fared. It is 1 if no metric changed by more than minImpact and by more than sigmas
// standard deviations of the baseline's own variation.
func (o *Observations) clientImpact(
	s run.Span, baselines []run.Span, sigmas float64,
) (impact []run.Felt, factor float64) {
	now := o.clientStatsIn(s)
	all := comparisonWindows(baselines, s.Length())
	windowStats := make([]clientStats, len(all))
	for i, c := range all {
		windowStats[i] = o.clientStatsIn(c)
	}
	factor = 1
	for _, n := range clientMetricsFor(o.opsDue(s), o.opsDue(run.Span{Start: 0, End: s.Start})) {
		current := n.value(now)
		usual := n.typicalNear(windowStats, all, s, -1)
		if math.IsNaN(current) || math.IsNaN(usual) {
			continue
		}
		impact = append(impact, run.Felt{What: n.name, Before: usual, Now: current, Unit: n.unit})
		var deviations []float64
		for i, c := range all {
			if x := math.Abs(math.Log(n.value(windowStats[i]) / n.typicalNear(windowStats, all, c,
				i))); !math.IsNaN(x) && !math.IsInf(x, 0) {
				deviations = append(deviations, x)
			}
		}
		spread := 0.0
		if len(deviations) > 0 {
			spread = sigmas * madToSigma * stats.UpperQuantile(deviations, 0.5)
		}
		if grown := n.sign * math.Log(max(current, 1e-9)/usual); grown > max(math.Log(1+minImpact), spread) {
			factor = max(factor, min(math.Exp(grown), 1e6))
		}
	}
	return impact, factor
}

// metricsWithoutBaseline returns the client metrics of a span that has no baseline to compare with.
func (o *Observations) metricsWithoutBaseline(s run.Span) (out []run.Felt) {
	for _, n := range clientMetricsFor(o.opsDue(s)) {
		if v := n.value(o.clientStatsIn(s)); !math.IsNaN(v) {
			out = append(out, run.Felt{What: n.name, Now: v, Unit: n.unit})
		}
	}
	return out
}

// typicalNear returns the metric's typical value around s: the median of the nearest baseline windows before s or after
// it, whichever is worse. It ignores the window at index skip. Taking the worse side keeps drift in the host's speed
// from being reported as a slowdown.
func (m clientMetric) typicalNear(windowStats []clientStats, windows []run.Span, s run.Span, skip int) float64 {
	var before, after []float64
	for i := len(windows) - 1; i >= 0 && len(before) < numNearbyWindows; i-- {
		if x := m.value(windowStats[i]); i != skip && windows[i].End <= s.Start && x > 0 {
			before = append(before, x)
		}
	}
	for i := 0; i < len(windows) && len(after) < numNearbyWindows; i++ {
		if x := m.value(windowStats[i]); i != skip && windows[i].End > s.Start && x > 0 {
			after = append(after, x)
		}
	}
	a, b := stats.UpperQuantile(before, 0.5), stats.UpperQuantile(after, 0.5)
	if len(before) == 0 || (len(after) > 0 && m.sign*b > m.sign*a) {
		return b
	}
	return a
}

// Bounds on the length of a window over which quantiles are computed, in ns.
const (
	minStatsWindow = int64(1e9)
	maxStatsWindow = int64(4e9)
)

// comparisonWindows cuts baselines into windows of the given length, or into shorter ones if that yields too few.
func comparisonWindows(baselines []run.Span, length int64) (out []run.Span) {
	for length = min(max(length, minStatsWindow), maxStatsWindow); ; length = max(length/2, minStatsWindow) {
		out = splitIntoWindows(baselines, length)
		if len(out) >= numNearbyWindows || length == minStatsWindow {
			break
		}
	}
	if len(out) == 0 { // no full window fits, so fall back to half-length windows
		out = splitIntoWindows(baselines, minStatsWindow/2)
	}
	return out
}

// splitIntoWindows cuts baselines into as many windows of the given length as fit, in time order.
func splitIntoWindows(baselines []run.Span, length int64) (out []run.Span) {
	for _, c := range baselines {
		for at := c.End - length; at >= c.Start; at -= length {
			out = append(out, run.Span{Start: at, End: at + length})
		}
	}
	slices.SortFunc(out, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	return out
}

// subtractSpans returns the parts of all that lie outside the busy spans and a margin around them.
func subtractSpans(all run.Span, busy []run.Span) (out []run.Span) {
	slices.SortFunc(busy, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	at := all.Start
	for _, b := range busy {
		if to := min(b.Start-baselineMargin, all.End); to > at {
			out = append(out, run.Span{Start: at, End: to})
		}
		at = max(at, b.End+baselineMargin)
	}
	if at < all.End {
		out = append(out, run.Span{Start: at, End: all.End})
	}
	return out
}

// excludeSpan returns the parts of the spans in all that lie outside s and a margin around it.
func excludeSpan(all []run.Span, s run.Span) (out []run.Span) {
	for _, x := range all {
		out = append(out, subtractSpans(x, []run.Span{s})...)
	}
	return out
}

// unionSpans joins spans that overlap.
func unionSpans(all []run.Span) (out []run.Span) {
	slices.SortFunc(all, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	for _, s := range all {
		if n := len(out); n > 0 && s.Start <= out[n-1].End {
			out[n-1].End = max(out[n-1].End, s.End)
		} else {
			out = append(out, s)
		}
	}
	return out
}
