package record

import (
	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

const (
	// FaultTimeSlackNanos is how long a fault may act before its start event or after its end event.
	FaultTimeSlackNanos = int64(300e6)
	// LateEffectNanos is how long after a fault or an OOM kill an event still counts as its effect.
	LateEffectNanos = int64(1e9)
)

// MergeSpans returns sorted, disjoint spans that cover the same time as spans.
func MergeSpans(spans []run.Span) []run.Span { return metric.Union(spans) }

// OverlapWith returns how much of [start, end) lies in spans, which must be sorted and disjoint.
func OverlapWith(spans []run.Span, start, end int64) int64 {
	return interference.Overlap(spans, run.Span{Start: start, End: end})
}
