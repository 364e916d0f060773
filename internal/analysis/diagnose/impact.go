package diagnose

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// leastFelt is the smallest change that counts as one: 30 % more time, or as much less throughput.
const leastFelt = 0.3

// A span is a stretch of the run, in ns.
type span struct{ from, to int64 }

func (s span) length() int64       { return s.to - s.from }
func (s span) common(t span) int64 { return max(0, min(s.to, t.to)-max(s.from, t.from)) }

// due returns the operations that were due in a span.
func (o *Observed) due(s span) []op { return o.ops[o.dueBefore(s.from):o.dueBefore(s.to)] }

// dueBefore counts the operations that were due before a time.
func (o *Observed) dueBefore(t int64) int {
	return sort.Search(len(o.ops), func(i int) bool { return o.ops[i].due >= t })
}

// wakes is how often a thread of a node gets a CPU for each operation, over the whole run.
func (o *Observed) wakes() float64 {
	if o.slices == 0 {
		for _, n := range o.names() {
			if g, ok := o.nodes[n]["sched.slices"].grown(o.start, o.end); ok {
				o.slices = max(o.slices, g/float64(max(len(o.ops), 1)))
			}
		}
		o.slices = min(max(o.slices, 5), 50)
	}
	return o.slices
}

// writes is how many operations other than reads were due in a span, per second.
func (o *Observed) writes(s span) float64 {
	return float64(o.writesBefore(s.to)-o.writesBefore(s.from)) / float64(s.length()) * 1e9
}

// writesBefore counts the writes that were due before a time.
func (o *Observed) writesBefore(t int64) int {
	const stride = 64
	count := func(ops []op) (n int) {
		for _, op := range ops {
			n += op.class()
		}
		return n
	}
	if o.written == nil {
		o.written = []int{0}
		for ops := range slices.Chunk(o.ops, stride) {
			o.written = append(o.written, o.written[len(o.written)-1]+count(ops))
		}
	}
	i := o.dueBefore(t)
	return o.written[i/stride] + count(o.ops[i-i%stride:i])
}

// mean response time in spans, in ns; NaN without an operation.
func (o *Observed) mean(spans ...span) float64 {
	sum, n := 0.0, 0
	for _, s := range spans {
		ops := o.due(s)
		for i := range ops {
			sum += float64(ops[i].took())
		}
		n += len(ops)
	}
	return sum / float64(n)
}

// longer is by how much operations took longer than in calm times, on average.
func (o *Observed) longer(s span, calm []span) float64 {
	if d := o.mean(s) - o.mean(calm...); d > 0 {
		return d
	}
	return 0
}

// typical is how long a write takes when little else goes on.
func (o *Observed) typical() float64 {
	if o.usual == 0 {
		var v []float64
		for at := o.start; at+lookFor <= o.end; at += lookFor {
			if write := o.medians(span{at, at + lookFor})[1]; write > 0 {
				v = append(v, write)
			}
		}
		if o.usual = stats.UpperQuantile(v, 0.35); math.IsNaN(o.usual) {
			o.usual = 2 * leastCost
		}
	}
	return o.usual
}

// measured is what clients measured in a stretch of time: quantiles of their response times,
// in ns, and their throughput.
type measured struct {
	p50, p99 [2]float64 // of reads and writes; NaN if there were few
	rate     float64    // operations answered ok, per second
}

// fewest operations of which quantiles are told.
const fewest = 20

func (o *Observed) measure(s span) measured {
	if m, ok := o.measured[s]; ok {
		return m
	}
	ops, ok := o.due(s), 0
	for _, op := range ops {
		ok += btoi(op.is(isOK))
	}
	m := measured{rate: float64(ok) / float64(s.length()) * 1e9}
	for c, v := range o.latencies(ops) {
		m.p50[c], m.p99[c] = ranked(v, len(v)/2), ranked(v, len(v)*99/100)
	}
	if o.measured == nil {
		o.measured = map[span]measured{}
	}
	o.measured[s] = m
	return m
}

// A number is one of what clients measured.
type number struct {
	what, unit string
	of         func(measured) float64
	sign       float64 // -1 if less of it is worse
}

var impactMetrics = []number{
	{"p50(get)", "ns", func(m measured) float64 { return m.p50[0] }, 1},
	{"p99(get)", "ns", func(m measured) float64 { return m.p99[0] }, 1},
	{"p50(put)", "ns", func(m measured) float64 { return m.p50[1] }, 1},
	{"p99(put)", "ns", func(m measured) float64 { return m.p99[1] }, 1},
	{"throughput", "per_s", func(m measured) float64 { return m.rate }, -1},
}

// metricsOf returns the client metrics for the kind of load that some operations belong to.
func metricsOf(some ...[]op) []number {
	p50, p99, rate := impactMetrics[2], impactMetrics[3], impactMetrics[4]
	for _, ops := range some {
		switch {
		case len(ops) == 0:
		case ops[0].is(isRequest):
			p50.what, p99.what = "p50", "p99"
			return []number{p50, p99, rate}
		case ops[0].is(isMean):
			p50.what = "mean" // that of the median request's interval
			return []number{p50, rate}
		}
	}
	return impactMetrics
}

const (
	near   = 3      // calm stretches that a time is compared with
	sigmas = 3      // of the usual spread that a change has to exceed
	fewer  = 2      // … if there is a culprit to explain it
	normal = 1.4826 // a median absolute deviation in standard deviations
)

// impact returns what clients measured in a span, beside calm stretches of the same length near
// it, and how many times slower they were: 1 if that is no more than so many standard deviations of what
// they vary by themselves.
func (o *Observed) impact(s span, calm []span, sigmas float64) (felt []run.Felt, times float64) {
	now := o.measure(s)
	all := pieces(calm, s.length())
	in := make([]measured, len(all))
	for i, c := range all {
		in[i] = o.measure(c)
	}
	times = 1
	for _, n := range metricsOf(o.due(s), o.due(span{0, s.from})) {
		is, usual := n.of(now), n.near(in, all, s, -1)
		if math.IsNaN(is) || math.IsNaN(usual) {
			continue
		}
		felt = append(felt, run.Felt{What: n.what, Before: usual, Now: is, Unit: n.unit})
		var off []float64
		for i, c := range all {
			if x := math.Abs(math.Log(n.of(in[i]) / n.near(in, all, c, i))); !math.IsNaN(x) && !math.IsInf(x, 0) {
				off = append(off, x)
			}
		}
		spread := 0.0
		if len(off) > 0 {
			spread = sigmas * normal * stats.UpperQuantile(off, 0.5)
		}
		if grown := n.sign * math.Log(max(is, 1e-9)/usual); grown > max(math.Log(1+leastFelt), spread) {
			times = max(times, min(math.Exp(grown), 1e6))
		}
	}
	return felt, times
}

// near is what a number usually was around a time: the median of the calm stretches nearest
// before it or after it, whichever is worse, without the one at but. A host gets faster and
// slower by itself, which no culprit explains.
func (n number) near(in []measured, at []span, s span, but int) float64 {
	var before, after []float64
	for i := len(at) - 1; i >= 0 && len(before) < near; i-- {
		if x := n.of(in[i]); i != but && at[i].to <= s.from && x > 0 {
			before = append(before, x)
		}
	}
	for i := 0; i < len(at) && len(after) < near; i++ {
		if x := n.of(in[i]); i != but && at[i].to > s.from && x > 0 {
			after = append(after, x)
		}
	}
	a, b := stats.UpperQuantile(before, 0.5), stats.UpperQuantile(after, 0.5)
	if len(before) == 0 || len(after) > 0 && n.sign*b > n.sign*a {
		return b
	}
	return a
}

// Lengths of stretches that quantiles are taken of.
const (
	shortest = int64(1e9)
	longest  = int64(4e9)
)

// pieces cuts calm time into stretches of a length, or shorter ones where there are too few so long.
func pieces(calm []span, length int64) (out []span) {
	for length = min(max(length, shortest), longest); ; length = max(length/2, shortest) {
		if out = stretches(calm, length); len(out) >= near || length == shortest {
			break
		}
	}
	if len(out) == 0 { // better than nothing
		out = stretches(calm, shortest/2)
	}
	return out
}

// stretches returns as many stretches of a length as there are, in the order of their time.
func stretches(calm []span, length int64) (out []span) {
	for _, c := range calm {
		for at := c.to - length; at >= c.from; at -= length {
			out = append(out, span{at, at + length})
		}
	}
	slices.SortFunc(out, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	return out
}

// complement is what is left of all without busy times and a margin around them.
func complement(all span, busy []span) (out []span) {
	slices.SortFunc(busy, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	at := all.from
	for _, b := range busy {
		if b.from-margin > at {
			out = append(out, span{at, b.from - margin})
		}
		at = max(at, b.to+margin)
	}
	if at < all.to {
		out = append(out, span{at, all.to})
	}
	return out
}
