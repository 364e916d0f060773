package run

// A Span is the half-open interval of time [Start, End), in ns on the run's clock.
type Span struct {
	Start int64 `json:"start_ns"`
	End   int64 `json:"end_ns"`
}

// Length returns the span's length in ns.
func (s Span) Length() int64 { return s.End - s.Start }

// Seconds returns the span's length in seconds.
func (s Span) Seconds() float64 { return float64(s.Length()) / 1e9 }

// Contains reports whether the time t is in the span.
func (s Span) Contains(t int64) bool { return s.Start <= t && t < s.End }

// Overlap returns the length in ns of the time that is in both spans.
func (s Span) Overlap(other Span) int64 {
	return max(0, min(s.End, other.End)-max(s.Start, other.Start))
}

// Touches reports whether the spans overlap, or one ends where the other starts.
func (s Span) Touches(other Span) bool { return s.Start <= other.End && other.Start <= s.End }

// Widen returns the span with a margin of the given ns on each side.
func (s Span) Widen(margin int64) Span { return Span{Start: s.Start - margin, End: s.End + margin} }
