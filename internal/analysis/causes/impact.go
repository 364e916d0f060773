package causes

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// minFailureLatency is the minimum latency that a failed operation counts as having had.
const minFailureLatency = 100 * millisecond

// isSlowdownConfinedTo reports whether the operations that were due during the spans account for most of the slowdown,
// while the window's other operations were few or much faster. coversWindow is true if they were few.
func (w *windowAnalysis) isSlowdownConfinedTo(spans []run.Span) (confined, coversWindow bool) {
	// Operations that were due just before a span also wait, and the span leaves a queue and dirty pages behind.
	affects := func(due int64) bool {
		return slices.ContainsFunc(spans, func(s run.Span) bool {
			s.End += s.Length() / 2
			return s.Widen(min(max(s.Length()/5, 20*millisecond), second/2)).Contains(due)
		})
	}

	usual := cmp.Or(w.baselineLoad, w.load)
	typical := [2]int64{usual.service[0].Quantile(0.5), usual.service[1].Quantile(0.5)}
	var inside, outside struct{ ops, slowdown float64 }
	for op := range w.table.During(w.Start, w.End) {
		if !w.Contains(op.Due) {
			continue
		}
		latency := op.Return - op.Due
		if op.Outcome != history.OK {
			latency = max(latency, minFailureLatency)
		}

		sum := &outside
		if affects(op.Due) {
			sum = &inside
		}
		sum.ops++
		// The logarithm keeps a few timeouts from outweighing many slow requests.
		sum.slowdown += math.Log2(max(float64(latency)/float64(2*typical[readWriteIndex(op)]+1), 1))
	}

	coversWindow = outside.ops < 0.2*inside.ops
	othersAreFast := outside.slowdown*inside.ops < 0.4*inside.slowdown*outside.ops
	return inside.slowdown > outside.slowdown && (coversWindow || othersAreFast), coversWindow
}

// outageAround returns the longest period near t in which no read (class 0) or no write (class 1) succeeded.
func (e *Evidence) outageAround(t int64, class int) run.Span {
	const reach, slack = 60 * second, 100 * millisecond
	instant := run.Span{Start: t, End: t}
	longest := instant
	finder := opstats.OutageFinder{Found: func(o opstats.Outage) {
		if o.Touches(instant.Widen(slack)) && o.Length() > longest.Length() {
			longest = o.Span
		}
	}}

	near := instant.Widen(reach)
	load := run.Span{Start: near.End, End: near.Start}
	for op := range e.table.During(near.Start, near.End) {
		if readWriteIndex(op) != class {
			continue
		}
		load = run.Span{Start: min(load.Start, op.Due), End: max(load.End, op.Return)}
		if near.Contains(op.Return) && op.Outcome == history.OK {
			finder.AddSuccess(op.Return)
		}
	}

	// A cause may begin before any request meets it, so the outage counts from the last success.
	load = run.Span{Start: max(load.Start, near.Start), End: min(load.End, near.End)}
	finder.AddRequest(load)
	finder.Finish(load.End)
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
