package judge

import (
	"fmt"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

const (
	// faultTimeSlackNanos is how long a fault may act before its start event or after its end event.
	faultTimeSlackNanos = int64(300e6)
	// lateEffectNanos is how long after a fault or an OOM kill an event still counts as its effect.
	lateEffectNanos = int64(1e9)
)

// mergeSpans returns sorted, disjoint spans that cover the same time as spans.
func mergeSpans(spans []run.Span) []run.Span { return metric.Union(spans) }

// overlapWith returns how much of [start, end) lies in spans, which must be sorted and disjoint.
func overlapWith(spans []run.Span, start, end int64) int64 {
	return interference.Overlap(spans, run.Span{Start: start, End: end})
}

func spanText(s run.Span) string {
	return fmt.Sprintf("from %s to %s", quantity.TimeOffset(s.Start), quantity.TimeOffset(s.End))
}
