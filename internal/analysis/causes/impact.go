package causes

import (
	"math"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A clientImpact holds the latency that clients suffered in a window. Operations are grouped into time buckets by their
// due times.
type clientImpact struct {
	run.Span
	bucketWidth int64
	buckets     []impactSum
	total       impactSum
}

// An impactSum holds the summed latencies of a set of operations.
type impactSum struct {
	ops           float64
	latency       float64 // total latency, in ns
	excessLatency float64 // total latency above the typical latency, in ns
	// logSlowdown is the sum of log2(latency / twice the typical latency). The logarithm keeps a few timeouts from
	// outweighing many slow requests.
	logSlowdown float64
	lastReturn  int64 // time of the latest response
}

func (s *impactSum) add(o impactSum) {
	s.ops += o.ops
	s.latency += o.latency
	s.excessLatency += o.excessLatency
	s.logSlowdown += o.logSlowdown
	s.lastReturn = max(s.lastReturn, o.lastReturn)
}

// minFailureLatency is the minimum latency that a failed operation counts as having had.
const minFailureLatency = 100 * millisecond

func (w *windowAnalysis) measureImpact() *clientImpact {
	const maxSteps = 20_000
	m := &clientImpact{Span: w.Span, bucketWidth: max(5*millisecond, w.Length()/maxSteps)}
	m.buckets = make([]impactSum, w.Length()/m.bucketWidth+1)
	var typicalLatency [2]float64
	for class := range typicalLatency {
		from := w.load
		if w.baselineLoad != nil && w.baselineLoad.latency[class].N() > 0 {
			from = w.baselineLoad
		}
		typicalLatency[class] = max(float64(from.latency[class].Quantile(0.5)), 1)
	}
	for op := range w.table.During(w.Start, w.End) {
		if !w.Contains(op.Due) {
			continue
		}
		latency, typical := float64(op.Return-op.Due), typicalLatency[readWriteIndex(op)]
		if op.Outcome != history.OK {
			latency = max(latency, float64(minFailureLatency))
		}
		h := impactSum{1, latency, max(latency-typical, 0), math.Log2(max(latency/(2*typical), 1)), op.Return}
		m.buckets[(op.Due-w.Start)/m.bucketWidth].add(h)
		m.total.add(h)
	}
	return m
}

// affectedBy returns the summed latencies of the operations that were due during the spans, or while the queue that
// built up in a span drained. It excludes operations that were due long before a span began.
func (c *clientImpact) affectedBy(spans []run.Span) (sum impactSum) {
	counted := make([]bool, len(c.buckets))
	for _, s := range spans {
		// Widen the span: operations that were due just before it also wait, and the work leaves dirty pages to flush
		// and files to delete.
		margin := min(max(s.Length()/5, 20*millisecond), second/2)
		from, to := c.bucketRange(run.Span{Start: s.Start - margin, End: max(c.drainedAt(s.End), s.End+margin)})
		for i := from; i < to; i++ {
			if !counted[i] {
				counted[i] = true
				sum.add(c.buckets[i])
			}
		}
	}
	return sum
}

// bucketRange returns the half-open range of indices into c.buckets that s touches.
func (c *clientImpact) bucketRange(s run.Span) (from, to int64) {
	if !s.Touches(c.Span) {
		return 0, 0
	}
	return max(s.Start-c.Start, 0) / c.bucketWidth, (min(s.End, c.End)-c.Start)/c.bucketWidth + 1
}

func (c *clientImpact) sumDuring(s run.Span) (sum impactSum) {
	from, to := c.bucketRange(s)
	for _, h := range c.buckets[from:to] {
		sum.add(h)
	}
	return sum
}

// drainedAt returns the time at which the queue that existed at t had drained. The queue lasts as long as new
// operations are due before earlier operations finish, and their latency keeps falling. If latency stays high, it has
// another cause.
func (c *clientImpact) drainedAt(t int64) int64 {
	const stride, minFall = 100 * millisecond, 0.1 // minFall is in ns of latency per ns of elapsed time
	queue := c.sumDuring(run.Span{Start: t - stride, End: t})
	limit := 1.1 * queue.latency / max(queue.ops, 1)
	for ; t < min(queue.lastReturn, c.End); t += stride {
		next := c.sumDuring(run.Span{Start: t, End: t + stride})
		limit -= minFall * float64(stride)
		if next.latency > limit*next.ops {
			break
		}
		queue.add(next)
	}
	return t
}

// latencyShareOf returns the fraction of the window's added latency that the operations in h account for. If there is
// no baseline, it returns their added latency as a fraction of the window's total latency.
func (w *windowAnalysis) latencyShareOf(h impactSum) float64 {
	if w.baselineLoad == nil {
		return h.excessLatency / max(w.impact.total.latency, 1)
	}
	return h.excessLatency / max(w.impact.total.excessLatency, 1)
}

// isSlowdownConfinedTo reports whether the slowdown is confined to the operations in h: they account for at least half
// of the added latency, and the window's other operations were few or much faster.
func (w *windowAnalysis) isSlowdownConfinedTo(h impactSum) bool {
	all := w.impact.total
	if w.latencyShareOf(h) < 0.5 || h.logSlowdown < 0.5*all.logSlowdown {
		return false
	}
	others := all.ops - h.ops
	return others < 0.1*all.ops || (all.logSlowdown-h.logSlowdown)/others < 0.4*h.logSlowdown/h.ops
}

// outageAround returns the longest period near t in which no read (class 0) or no write (class 1) succeeded.
func (e *Evidence) outageAround(t int64, class int) run.Span {
	const reach, step, slack = 60 * second, 2 * millisecond, 100 * millisecond
	near := run.Span{Start: t - reach, End: t + reach}
	answered := make([]bool, near.Length()/step)
	load := run.Span{Start: near.End, End: near.Start}
	for op := range e.table.During(near.Start, near.End) {
		if readWriteIndex(op) != class {
			continue
		}
		load = run.Span{Start: min(load.Start, op.Due), End: max(load.End, op.Return)}
		if near.Contains(op.Return) && op.Outcome == history.OK {
			answered[(op.Return-near.Start)/step] = true
		}
	}
	longest := run.Span{Start: t, End: t}
	from := max(load.Start, near.Start)
	for at := from; at <= min(load.End, near.End); at += step {
		if at+step <= min(load.End, near.End) && !answered[(at-near.Start)/step] {
			continue
		}
		if gap := (run.Span{Start: from, End: at}); gap.Touches(run.Span{Start: t, End: t}.Widen(slack)) &&
			gap.Length() > longest.Length() {
			longest = gap
		}
		from = at
	}
	return longest
}

// clientOutageAround returns the longest period near t in which no write succeeded. If the load has hardly any writes,
// it considers the reads instead.
func (w *windowAnalysis) clientOutageAround(t int64) run.Span {
	if w.load.writes < 0.05*w.load.offered {
		return w.outageAround(t, 0)
	}
	return w.outageAround(t, 1)
}
