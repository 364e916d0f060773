package blindtest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"

	"brownout/internal/history"
	"brownout/internal/stats"
)

// A clientStats holds a run's operations and their metrics in the baseline intervals. It measures client impact.
type clients struct {
	ops      []history.Op // sorted by the time at which they were due
	baseline [][2]int64
	of       []map[string]float64 // the metrics of each baseline interval
	spread   map[string]float64   // the noise of each metric, as a factor
}

func newClients(all []history.Op, baseline [][2]int64) *clients {
	c := &clients{baseline: baseline, spread: map[string]float64{}}
	for _, o := range all {
		if o.Phase == "" {
			c.ops = append(c.ops, o)
		}
	}
	slices.SortStableFunc(c.ops, func(a, b history.Op) int { return cmp.Compare(a.Due, b.Due) })
	for _, s := range baseline {
		c.of = append(c.of, c.numbers(s[0], s[1]))
	}
	off := map[string][]float64{}
	for i, s := range baseline {
		for name, times := range c.worseAt(c.of[i], s[0], i) {
			off[name] = append(off[name], math.Abs(math.Log(times)))
		}
	}
	for name, d := range off {
		c.spread[name] = min(math.Exp(sigmas*normal*stats.Median(d)), widest)
	}
	return c
}

// nearbyBaselines returns the metrics of the baseline intervals to compare with at time t: the last few before t, and
// the first few after it. It leaves out the interval with the index skip.
func (c *clients) near(t int64, but int) (before, after []map[string]float64) {
	for i := len(c.baseline) - 1; i >= 0 && len(before) < few; i-- {
		if i != but && c.baseline[i][1] <= t {
			before = append(before, c.of[i])
		}
	}
	for i := 0; i < len(c.baseline) && len(after) < few; i++ {
		if i != but && c.baseline[i][1] > t {
			after = append(after, c.of[i])
		}
	}
	return before, after
}

// degradationAt returns the factor by which each metric at time t is worse than in the baseline. It compares with the
// baseline before t and after t and takes the smaller factor, because the host's own speed drifts too.
func (c *clients) worseAt(now map[string]float64, t int64, but int) map[string]float64 {
	before, after := c.near(t, but)
	out := worse(now, before)
	for name, times := range worse(now, after) {
		if was, ok := out[name]; !ok || times < was {
			out[name] = times
		}
	}
	return out
}

// metrics returns the latency quantiles and the throughput of the operations that were due in an interval. The
// throughput is the share of these operations that succeeded in time.
func (c *clients) numbers(start, end int64) map[string]float64 {
	hists := map[string]*stats.Hist{reads: {}, writes: {}}
	due := 0
	ok := 0
	for _, o := range c.due(start, end) {
		kind := writes
		if o.Kind == history.Get {
			kind = reads
		}
		hists[kind].Record(o.Return - o.Due)
		due++
		ok += btoi(o.Outcome == history.OK && o.Return <= end+second/10)
	}
	out := map[string]float64{}
	for kind, h := range hists {
		if h.N() < 20 {
			continue
		}
		out["p50("+kind+")"] = float64(max(h.Quantile(0.5), 1))
		out["p99("+kind+")"] = float64(max(h.Quantile(0.99), 1))
	}
	if due > 0 {
		out["throughput"] = float64(max(ok, 1)) / float64(due)
	}
	return out
}

// degradation returns the factor by which each metric is worse than its median in the given baseline intervals.
func worse(now map[string]float64, before []map[string]float64) map[string]float64 {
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

// effect measures the client impact in an interval by comparing it with the nearby baseline intervals.
func (c *clients) effect(start, end int64) Effect {
	e := Effect{Lost: map[string]float64{}}
	i := slices.IndexFunc(c.baseline, func(s [2]int64) bool { return s[0] == start && s[1] == end })
	now := c.numbers(start, end)
	times := c.worseAt(now, start, i)
	for _, kind := range []string{reads, writes} {
		if by, ok := times["p50("+kind+")"]; ok {
			e.Lost[kind] = max(0, now["p50("+kind+")"]*(1-1/by))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(times)) {
		e.Known = true
		by := times[name]
		limit := max(least, c.spread[name])
		if name == "throughput" {
			limit = max(1/(2-least), c.spread[name]) // 30 % less throughput
		} else {
			e.Slow = max(e.Slow, by)
		}
		if by >= limit && by > e.Times {
			e.Felt = true
			e.What = name
			e.Times = by
		}
	}
	return e
}

// stalled reports whether the mean latency of some second of an interval exceeded [stallFactor] times that of the
// baseline's median second. Unlike effect, it needs no other interval to compare with, and it does not use the spread,
// which a stall itself would inflate.
func (c *clients) stalled(start, end int64) bool {
	var usual []float64
	for _, s := range c.baseline {
		usual = append(usual, c.meansBySecond(s[0], s[1])...)
	}
	limit := stall * stats.Median(usual)
	return slices.ContainsFunc(c.meansBySecond(start, end), func(mean float64) bool { return mean > limit })
}

func (c *clients) meansBySecond(start, end int64) (means []float64) {
	for at := start; at+second <= end; at += second {
		ops := c.due(at, at+second)
		sum := 0.0
		for _, o := range ops {
			sum += float64(o.Return - o.Due)
		}
		means = append(means, sum/float64(max(len(ops), 1)))
	}
	return means
}

// opsDueIn returns the operations that were due in an interval.
func (c *clients) due(start, end int64) []history.Op {
	before := func(t int64) int { return sort.Search(len(c.ops), func(i int) bool { return c.ops[i].Due >= t }) }
	return c.ops[before(start):before(max(start, end))]
}

// A CauseCase is a [Cause] that had client impact.
type CauseCase struct {
	Cause
	Start, End int64
	Impact     string
}

// causeCase returns the case for a cause, or nil if its client impact is too small to distinguish from noise. A short
// run has no spread to compare with, so the limits are fixed at several times a healthy cluster's latency.
func (c *clients) causeCase(cause Cause, start, end int64) *CauseCase {
	if !cause.Throughout {
		e := c.effect(start, end)
		if !e.Felt || strings.HasPrefix(e.What, "p50") && e.Times < 2 || strings.HasPrefix(e.What, "p99") && e.Times < 4 {
			return nil
		}
		return &CauseCase{cause, start, end, fmt.Sprintf("%s %.1f times worse", e.What, e.Times)}
	}
	now := c.numbers(start, end)
	p50 := now["p50(put)"] / 1e6
	p99 := now["p99(put)"] / 1e6
	served := now["throughput"]
	if p50 < 6 && p99 < 50 && served > 0.9 {
		return nil
	}
	return &CauseCase{cause, start, end, fmt.Sprintf("put p50 %.1fms, p99 %.0fms, %.0f %% served", p50, p99, 100*served)}
}
