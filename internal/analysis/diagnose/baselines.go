package diagnose

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/run"
)

const (
	baselineMargin      = int64(25e7) // gap left between a slowdown and a baseline, in ns
	maxComparedBaseline = int64(10e9) // the longest part of a baseline that a slowdown is compared with, in ns
	minStatsWindow      = int64(1e9)  // the shortest time over which quantiles are computed, in ns
)

// findBaselines returns the periods that a slowdown can be compared with. If no period is free of both slowdowns and
// episodes, it accepts those with episodes, and the warm-up.
func (o *Observations) findBaselines(slow []run.Span, episodes []*row) []run.Span {
	usableFrom := func(start int64, busy []run.Span) []run.Span {
		all := subtractSpans(run.Span{Start: start, End: o.end}, slices.Concat(busy, slow, o.idlePeriods()))
		return slices.DeleteFunc(all, func(s run.Span) bool { return s.Length() < scanWindow || o.causes.HasBacklog(s) })
	}

	var active []run.Span
	for _, e := range episodes {
		active = append(active, e.active)
	}
	if baselines := usableFrom(o.start, active); splitIntoWindows(baselines, minStatsWindow) != nil {
		return baselines
	}
	return usableFrom(o.loadStart(), nil)
}

// idlePeriods returns the long pauses between requests, as when a test waits. They cannot serve as a baseline.
func (o *Observations) idlePeriods() (idle []run.Span) {
	const minPause, minMissingRequests = int64(1e9), 20
	meanGap := (o.end - o.start) / int64(max(len(o.ops), 1))
	for i := 1; i < len(o.ops); i++ {
		pause := run.Span{Start: o.ops[i-1].due, End: o.ops[i].due}
		if pause.Length() >= max(minPause, minMissingRequests*meanGap) {
			idle = append(idle, pause)
		}
	}
	return idle
}

// nearestBaseline returns the baseline that is nearest to s and long enough, or an empty span if there is none.
func nearestBaseline(baselines []run.Span, s run.Span) run.Span {
	best := run.Span{}
	bestScore := math.Inf(-1)
	for _, c := range baselines {
		if c.End <= s.Start {
			c.Start = max(c.Start, c.End-maxComparedBaseline)
		} else {
			c.End = min(c.End, c.Start+maxComparedBaseline)
		}

		// The time after a slowdown may still show its effects, so it counts as further away.
		distance := max(c.Start-s.End+mergeGap*int64(btoi(c.End > s.Start)), s.Start-c.End)
		score := float64(min(c.Length(), int64(3e9))) - 0.1*float64(distance)
		if score > bestScore && c.Length() >= scanWindow {
			best = c
			bestScore = score
		}
	}
	return best
}

// splitIntoWindows cuts baselines into as many windows of the given length as fit, in time order.
func splitIntoWindows(baselines []run.Span, length int64) (out []run.Span) {
	for _, c := range baselines {
		for at := c.Start; at+length <= c.End; at += length {
			out = append(out, run.Span{Start: at, End: at + length})
		}
	}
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

// joinSpans sorts spans, and joins those that are at most gap apart.
func joinSpans(all []run.Span, gap int64) (out []run.Span) {
	slices.SortFunc(all, func(a, b run.Span) int { return cmp.Compare(a.Start, b.Start) })
	for _, s := range all {
		if n := len(out); n > 0 && s.Start <= out[n-1].End+gap {
			out[n-1].End = max(out[n-1].End, s.End)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// spansFrom returns the parts of the spans that lie after start.
func spansFrom(start int64, all []run.Span) (out []run.Span) {
	for _, s := range all {
		if s.End > start {
			out = append(out, run.Span{Start: max(s.Start, start), End: s.End})
		}
	}
	return out
}

func totalLength(all []run.Span) (sum int64) {
	for _, s := range all {
		sum += s.Length()
	}
	return sum
}
