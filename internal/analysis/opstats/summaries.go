package opstats

import (
	"maps"
	"slices"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// Summaries holds the interval of each of a load tool's summaries, by the summary's number. A summary without requests
// is absent. It mixes nothing, so any part of its interval counts as time in which no request completed.
type Summaries map[int]run.Span

// FindSummaries returns the intervals of the summaries that ops were derived from, or nil if they were not.
func FindSummaries(ops *history.Table) Summaries {
	spreads := findSpreads(ops)
	if len(spreads) == 0 {
		return nil
	}

	// The first and the last request of a spread lie half a step inside the interval.
	all := Summaries{}
	for key, s := range spreads {
		interval := s.Widen(s.Length() / max(s.n-1, 1) / 2)
		if known, ok := all[key.number]; ok {
			interval = hull(interval, known)
		}
		all[key.number] = interval
	}

	// The timeline cuts the first and the last summary short, and a single request shows only an interval's middle.
	typical := all.TypicalLength()
	numbers := slices.Sorted(maps.Keys(all))
	for i, number := range numbers {
		interval := all[number]
		switch {
		case interval.Length() == 0:
			interval = interval.Widen(max(typical/2, 1))
		case i == 0:
			interval.Start = min(interval.Start, interval.End-typical)
		case i == len(numbers)-1:
			interval.End = max(interval.End, interval.Start+typical)
		}
		all[number] = interval
	}
	return all
}

// A spread describes the n requests of one summary that have one outcome. They return at even steps.
type spread struct {
	run.Span // from the first return to the last
	n        int64
}

type spreadKey struct {
	number  int
	outcome history.Outcome
}

func findSpreads(ops *history.Table) map[spreadKey]*spread {
	spreads := map[spreadKey]*spread{}
	for o := range ops.All() {
		if o.Kind != history.IntervalMean {
			if o.DroppedByTool() { // a tool may report these in lines of their own
				continue
			}
			return nil
		}

		key := spreadKey{o.Client, o.Outcome}
		at := run.Span{Start: o.Return, End: o.Return}
		if s := spreads[key]; s != nil {
			*s = spread{hull(s.Span, at), s.n + 1}
		} else {
			spreads[key] = &spread{at, 1}
		}
	}
	return spreads
}

// Trim returns the period without the summaries that span one of its edges.
func (all Summaries) Trim(period []run.Span) (trimmed []run.Span) {
	if all == nil {
		return period
	}

	// Summaries arrive with jitter, so a shorter gap between two of them is not a summary without requests.
	minIdleTime := all.TypicalLength() / 2
	for _, span := range period {
		rest := span
		hasSummary := false
		for _, interval := range all {
			hasSummary = hasSummary || encloses(span, interval)
			if interval.Start < span.Start {
				rest.Start = max(rest.Start, interval.End)
			}
			if interval.End > span.End {
				rest.End = min(rest.End, interval.Start)
			}
		}
		if rest.Length() > minIdleTime || (hasSummary && rest.Length() > 0) {
			trimmed = append(trimmed, rest)
		}
	}
	return trimmed
}

// Widen returns the period with the whole of the summaries that span one of its edges. The spans may then overlap.
func (all Summaries) Widen(period []run.Span) []run.Span {
	widened := slices.Clone(period)
	for i, span := range period {
		for _, interval := range all {
			if span.Overlap(interval) > 0 {
				widened[i] = hull(widened[i], interval)
			}
		}
	}
	return widened
}

// NoneWithin reports whether the load has summaries, but no whole one in the period. The period's throughput, errors
// and mean latency are then unknown.
func (all Summaries) NoneWithin(period []run.Span) bool {
	return all != nil && len(all.Trim(period)) == 0
}

// TypicalLength returns the usual length of an interval. It is above the median, because some intervals are cut short.
func (all Summaries) TypicalLength() int64 {
	var lengths []int64
	for _, interval := range all {
		if interval.Length() > 0 {
			lengths = append(lengths, interval.Length())
		}
	}
	return stats.Quantile(lengths, 0.75)
}

func hull(a, b run.Span) run.Span {
	return run.Span{Start: min(a.Start, b.Start), End: max(a.End, b.End)}
}
