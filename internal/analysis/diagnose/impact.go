package diagnose

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// minImpact is the smallest relative change that counts as client impact: 30 % more latency, or throughput lower by the
// same factor.
const leastImpact = 0.3

// A span is a time interval of the run, in ns.
type span struct{ from, to int64 }

func (s span) length() int64       { return s.to - s.from }
func (s span) common(t span) int64 { return max(0, min(s.to, t.to)-max(s.from, t.from)) }

// opsDue returns the operations that were due in s.
func (o *Observed) due(s span) []op { return o.ops[o.dueBefore(s.from):o.dueBefore(s.to)] }

// countDueBefore returns the number of operations that were due before t.
func (o *Observed) dueBefore(t int64) int {
	return sort.Search(len(o.ops), func(i int) bool { return o.ops[i].due >= t })
}

// meanLatencies returns the mean latency of reads and of writes in s, in ns, and the number of each.
func (o *Observed) means(s span) (mean, n [2]float64) {
	for _, op := range o.due(s) {
		mean[op.class()] += float64(op.took())
		n[op.class()]++
	}
	return [2]float64{mean[0] / max(n[0], 1), mean[1] / max(n[1], 1)}, n
}

// mainClass returns the class of requests (0 for reads, 1 for writes) with the largest total latency in s.
func (o *Observed) mainClass(s span) int {
	mean, n := o.means(s)
	return btoi(mean[1]*n[1] >= mean[0]*n[0])
}

// slowedClass returns the class of requests whose latency rose most in s compared with base. Writes pass through more
// states than reads, so it prefers writes unless reads slowed down clearly more.
func (o *Observed) slowedClass(s, base span) int {
	now, n := o.means(s)
	before, _ := o.means(base)
	return btoi(n[1] > 0 && (n[0] == 0 || 2*(now[1]-before[1]) >= now[0]-before[0]))
}

func (o *Observed) className(class int) string {
	if len(o.ops) > 0 && o.ops[0].is(isRequest|isMean) {
		return "requests"
	}
	return []string{"reads", "writes"}[class]
}

// rates returns the operations per second that were due in a span, and those that succeeded in it.
func (o *Observed) rates(s span) (offered, served float64) {
	if o.slowest == 0 {
		for _, op := range o.ops {
			o.slowest = max(o.slowest, op.took())
		}
	}
	for _, op := range o.due(span{s.from - o.slowest, s.to}) {
		at := op.due + op.took()
		served += float64(btoi(op.is(isOK) && s.from <= at && at < s.to))
	}
	seconds := float64(s.length()) / 1e9
	return float64(len(o.due(s))) / seconds, served / seconds
}

// clientStats holds the clients' latency quantiles, in ns, and their throughput in one span.
type measured struct {
	p50, p99 [2]float64 // indexed by class (reads, writes); NaN if there were too few operations
	rate     float64    // successful operations per second
}

// minQuantileOps is the smallest number of operations for which quantiles are reported.
const fewest = 20

func (o *Observed) measure(s span) measured {
	if m, ok := o.measured[s]; ok {
		return m
	}
	var m measured
	_, m.rate = o.rates(s)
	for c, v := range o.latencies(o.due(s)) {
		m.p50[c] = ranked(v, len(v)/2)
		m.p99[c] = ranked(v, len(v)*99/100)
	}
	if o.measured == nil {
		o.measured = map[span]measured{}
	}
	o.measured[s] = m
	return m
}

// A clientMetric is one value of [clientStats], such as the median latency of reads.
type number struct {
	what, unit string
	of         func(measured) float64
	sign       float64 // -1 if a lower value is worse, else 1
}

var impactMetrics = []number{
	{"p50(get)", "ns", func(m measured) float64 { return m.p50[0] }, 1},
	{"p99(get)", "ns", func(m measured) float64 { return m.p99[0] }, 1},
	{"p50(put)", "ns", func(m measured) float64 { return m.p50[1] }, 1},
	{"p99(put)", "ns", func(m measured) float64 { return m.p99[1] }, 1},
	{"throughput", "per_s", func(m measured) float64 { return m.rate }, -1},
}

// metricsOf returns the client metrics that suit the workload of the first non-empty list of operations.
func metricsOf(some ...[]op) []number {
	p50 := impactMetrics[2]
	p99 := impactMetrics[3]
	rate := impactMetrics[4]
	for _, ops := range some {
		switch {
		case len(ops) == 0:
		case ops[0].is(isRequest):
			p50.what = "p50"
			p99.what = "p99"
			return []number{p50, p99, rate}
		case ops[0].is(isMean):
			p50.what = "mean" // the mean latency of the interval that holds the median request
			return []number{p50, rate}
		default:
			named := slices.Clone(impactMetrics)
			for class, kind := range ops[0].classKinds() {
				named[2*class].what = "p50(" + kind + ")"
				named[2*class+1].what = "p99(" + kind + ")"
			}
			return named
		}
	}
	return impactMetrics
}

const (
	near   = 3      // number of baseline windows on each side that a span is compared with
	normal = 1.4826 // converts a median absolute deviation to a standard deviation
)

// clientImpact compares the client metrics in s with those of nearby baseline windows of the same length. factor is how
// many times worse the clients fared. It is 1 if no metric changed by more than minImpact and by more than sigmas
// standard deviations of the baseline's own variation.
func (o *Observed) impact(s span, baselines []span, sigmas float64) (impact []run.Felt, times float64) {
	now := o.measure(s)
	all := pieces(baselines, s.length())
	in := make([]measured, len(all))
	for i, c := range all {
		in[i] = o.measure(c)
	}
	times = 1
	for _, n := range metricsOf(o.due(s), o.due(span{0, s.from})) {
		is := n.of(now)
		usual := n.near(in, all, s, -1)
		if math.IsNaN(is) || math.IsNaN(usual) {
			continue
		}
		impact = append(impact, run.Felt{What: n.what, Before: usual, Now: is, Unit: n.unit})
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
		if grown := n.sign * math.Log(max(is, 1e-9)/usual); grown > max(math.Log(1+leastImpact), spread) {
			times = max(times, min(math.Exp(grown), 1e6))
		}
	}
	return impact, times
}

// metricsWithoutBaseline returns the client metrics of a span that has no baseline to compare with.
func (o *Observed) levels(s span) (out []run.Felt) {
	for _, n := range metricsOf(o.due(s)) {
		if v := n.of(o.measure(s)); !math.IsNaN(v) {
			out = append(out, run.Felt{What: n.what, Now: v, Unit: n.unit})
		}
	}
	return out
}

// typicalNear returns the metric's typical value around s: the median of the nearest baseline windows before s or after
// it, whichever is worse. It ignores the window at index skip. Taking the worse side allows for drift in the host's
// speed, which no culprit explains.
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

// Bounds on the length of a window over which quantiles are computed, in ns.
const (
	shortest = int64(1e9)
	longest  = int64(4e9)
)

// comparisonWindows cuts baselines into windows of the given length, or into shorter ones if that yields too few.
func pieces(baselines []span, length int64) (out []span) {
	for length = min(max(length, shortest), longest); ; length = max(length/2, shortest) {
		out = stretches(baselines, length)
		if len(out) >= near || length == shortest {
			break
		}
	}
	if len(out) == 0 { // half-length windows are better than none
		out = stretches(baselines, shortest/2)
	}
	return out
}

// splitIntoWindows cuts baselines into as many windows of the given length as fit, in time order.
func stretches(baselines []span, length int64) (out []span) {
	for _, c := range baselines {
		for at := c.to - length; at >= c.from; at -= length {
			out = append(out, span{at, at + length})
		}
	}
	slices.SortFunc(out, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	return out
}

// complement returns the parts of all that lie outside the busy spans and a margin around them.
func complement(all span, busy []span) (out []span) {
	slices.SortFunc(busy, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	at := all.from
	for _, b := range busy {
		if to := min(b.from-margin, all.to); to > at {
			out = append(out, span{at, to})
		}
		at = max(at, b.to+margin)
	}
	if at < all.to {
		out = append(out, span{at, all.to})
	}
	return out
}

// excludeSpan returns the parts of the spans in all that lie outside s and a margin around it.
func without(all []span, s span) (out []span) {
	for _, x := range all {
		out = append(out, complement(x, []span{s})...)
	}
	return out
}

// union joins spans that overlap.
func union(all []span) (out []span) {
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for _, s := range all {
		if n := len(out); n > 0 && s.from <= out[n-1].to {
			out[n-1].to = max(out[n-1].to, s.to)
		} else {
			out = append(out, s)
		}
	}
	return out
}
