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

// clients are a run's operations, and their baseline.
type clients struct {
	ops      []history.Op // by the time they were due
	baseline [][2]int64
	of       []map[string]float64 // the numbers of each baseline period
	spread   map[string]float64   // the noise of each number, as a factor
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

// near returns the baseline periods that a time is compared with: the last ones before it, and
// the next ones after it.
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

// worseAt returns how many times worse the numbers of a time are than in the baseline before it
// and after it, whichever is less: a host gets slower and faster by itself, too.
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

// numbers are what clients measured of the operations that were due in a time.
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

// worse returns how many times worse numbers are than the median of others.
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

// effect compares a time with the baseline around it.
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
			limit = max(1/(2-least), c.spread[name]) // 30 % less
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

// stalled reports whether the mean latency of some second of a time was [stall] times that of the baseline's median
// second. It needs no other interval to compare with, and a stall cannot hide in the spread that it causes itself.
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

// due returns the operations that were due in a time.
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

// causeCase returns nil if the client impact is too small to tell from noise. A short run has no spread to compare
// with, so the limits are fixed: several times a healthy cluster's latency.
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
