package blindtest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"brownout/internal/history"
	"brownout/internal/stats"
)

// A clientStats holds a run's operations and their metrics in the baseline intervals. It measures client impact.
type clientStats struct {
	ops             []history.Op // sorted by the time at which they were due
	baseline        [][2]int64
	baselineMetrics []map[string]float64 // the metrics of each baseline interval
	isClosedLoop    bool
}

func newClientStats(all []history.Op, baseline [][2]int64, isClosedLoop bool) *clientStats {
	c := &clientStats{baseline: baseline, isClosedLoop: isClosedLoop}
	for _, o := range all {
		if o.Phase == "" {
			c.ops = append(c.ops, o)
		}
	}
	slices.SortStableFunc(c.ops, func(a, b history.Op) int { return cmp.Compare(a.Due, b.Due) })
	for _, s := range baseline {
		c.baselineMetrics = append(c.baselineMetrics, c.metrics(s[0], s[1]))
	}
	return c
}

// nearbyBaselines returns the metrics of the baseline intervals to compare with at time t: the last few before t, and
// the first few after it. It leaves out the interval with the index skip.
func (c *clientStats) nearbyBaselines(t int64, skip int) (before, after []map[string]float64) {
	for i := len(c.baseline) - 1; i >= 0 && len(before) < numNearbyIntervals; i-- {
		if i != skip && c.baseline[i][1] <= t {
			before = append(before, c.baselineMetrics[i])
		}
	}
	for i := 0; i < len(c.baseline) && len(after) < numNearbyIntervals; i++ {
		if i != skip && c.baseline[i][1] > t {
			after = append(after, c.baselineMetrics[i])
		}
	}
	return before, after
}

// degradationAt returns the factor by which each metric at time t is worse than in the baseline. It compares with the
// baseline before t and after t and takes the smaller factor, because the host's own speed drifts too.
func (c *clientStats) degradationAt(now map[string]float64, t int64, skip int) map[string]float64 {
	before, after := c.nearbyBaselines(t, skip)
	out := degradation(now, before)
	for name, times := range degradation(now, after) {
		if was, ok := out[name]; !ok || times < was {
			out[name] = times
		}
	}
	return out
}

// metrics returns the latency quantiles and the throughput of the operations that were due in an interval. The
// throughput is the share of these operations that succeeded in time, or their rate in a closed loop.
func (c *clientStats) metrics(start, end int64) map[string]float64 {
	hists := map[string]*stats.Hist{readOp: {}, writeOp: {}}
	due := 0
	ok := 0
	for _, o := range c.opsDueIn(start, end) {
		kind := writeOp
		if o.Kind == history.Get {
			kind = readOp
		}
		hists[kind].Record(o.Return - o.Due)
		due++
		ok += btoi(o.Outcome == history.OK && o.Return <= end+secondNanos/10)
	}
	out := map[string]float64{}
	for kind, h := range hists {
		if h.N() >= 4 {
			out["p50("+kind+")"] = float64(max(h.Quantile(0.5), 1))
			out["p99("+kind+")"] = float64(max(h.Quantile(0.99), 1))
		}
	}
	if c.isClosedLoop {
		out["throughput"] = float64(max(ok, 1)) / float64(end-start)
	} else if due > 0 {
		out["throughput"] = float64(max(ok, 1)) / float64(due)
	}
	return out
}

// degradation returns the factor by which each metric is worse than its median in the given baseline intervals.
func degradation(now map[string]float64, before []map[string]float64) map[string]float64 {
	out := map[string]float64{}
	for name, v := range now {
		var was []float64
		for _, b := range before {
			if x, ok := b[name]; ok {
				was = append(was, x)
			}
		}
		if len(was) == 0 {
			continue
		}
		out[name] = v / stats.Median(was)
		if name == "throughput" {
			out[name] = 1 / out[name]
		}
	}
	return out
}

// minImpactFactors holds how many times worse a statistic must be to count as client impact. A baseline may be too short
// to show how much it varies, so the factors are fixed above a healthy cluster's variation.
var minImpactFactors = map[string]float64{"p50": 2, "p99": 4, "throughput": 1.5}

// measureImpact measures the client impact in an interval by comparing it with the nearby baseline intervals.
func (c *clientStats) measureImpact(start, end int64) ClientImpact {
	e := ClientImpact{Lost: map[string]float64{}}
	i := slices.IndexFunc(c.baseline, func(s [2]int64) bool { return s[0] == start && s[1] == end })
	now := c.metrics(start, end)
	times := c.degradationAt(now, start, i)
	for _, kind := range []string{readOp, writeOp} {
		if factor, ok := times["p50("+kind+")"]; ok {
			e.Lost[kind] = max(0, now["p50("+kind+")"]*(1-1/factor))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(times)) {
		e.Measured = true
		factor := times[name]
		statistic, _, _ := strings.Cut(name, "(")
		if statistic != "throughput" {
			e.MaxLatencyFactor = max(e.MaxLatencyFactor, factor)
		}
		if factor >= minImpactFactors[statistic] && factor > e.Factor {
			e.Felt = true
			e.What = name
			e.Factor = factor
		}
	}
	return e
}

// hasStall reports whether an interval has a second whose mean latency exceeds [stallFactor] times that of a typical
// baseline second. Unlike measureImpact, it needs no neighbouring intervals.
func (c *clientStats) hasStall(start, end int64) bool {
	var baselineMeans []float64
	for _, s := range c.baseline {
		baselineMeans = append(baselineMeans, c.meansBySecond(s[0], s[1])...)
	}
	limit := stallFactor * stats.Median(baselineMeans)
	return slices.ContainsFunc(c.meansBySecond(start, end), func(mean float64) bool { return mean > limit })
}

func (c *clientStats) meansBySecond(start, end int64) (means []float64) {
	for at := start; at+secondNanos <= end; at += secondNanos {
		ops := c.opsDueIn(at, at+secondNanos)
		sum := 0.0
		for _, o := range ops {
			sum += float64(o.Return - o.Due)
		}
		means = append(means, sum/float64(max(len(ops), 1)))
	}
	return means
}

// opsDueIn returns the operations that were due in an interval.
func (c *clientStats) opsDueIn(start, end int64) []history.Op {
	before := func(t int64) int { return sort.Search(len(c.ops), func(i int) bool { return c.ops[i].Due >= t }) }
	return c.ops[before(start):before(max(start, end))]
}

// A CauseCase is a [Cause] that had client impact, with its time interval and a description of the impact.
type CauseCase struct {
	Cause
	Start, End int64
	Impact     string
}

// newCauseCase returns the case to score for a cause, or nil if its client impact is too small to distinguish from
// noise. Without a baseline, the limits are several times a healthy cluster's latency.
func (c *clientStats) newCauseCase(cause Cause, start, end int64) *CauseCase {
	if !cause.SlowFromStart {
		e := c.measureImpact(start, end)
		if !e.Felt {
			return nil
		}
		return &CauseCase{cause, start, end, fmt.Sprintf("%s %.1f times worse", e.What, e.Factor)}
	}
	now := c.metrics(start, end)
	p50 := now["p50(put)"] / 1e6
	p99 := now["p99(put)"] / 1e6
	served := now["throughput"]
	if p50 < 6 && p99 < 50 && served > 0.9 {
		return nil
	}
	return &CauseCase{
		cause, start, end,
		fmt.Sprintf("put p50 %.1fms, p99 %.0fms, %.0f %% served", p50, p99, 100*served),
	}
}
