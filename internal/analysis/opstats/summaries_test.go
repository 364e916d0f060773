package opstats

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestIntervalsOfSummariesFollowFromTheirRequests(t *testing.T) {
	ops := []history.Op{dropped(1500)} // from a line of its own
	want := Summaries{}
	for number := range 8 {
		want[number] = run.Span{Start: int64(number) * 1000, End: int64(number+1) * 1000}
		ops = append(ops, summaryOf(number, history.Fail, 1)...)
	}

	// Only this summary shows the length of an interval, and only by both outcomes together.
	ops = slices.Concat(ops, summaryOf(3, history.OK, 10)[:5], summaryOf(3, history.Unknown, 10)[5:])
	assertEqual(t, "intervals", loadOf(ops...).Summaries, want)
}

func TestPeriodIsTrimmedOrWidenedToWholeSummaries(t *testing.T) {
	span := func(start, end int64) []run.Span { return []run.Span{{Start: start, End: end}} }
	all := Summaries{
		1: {End: 1000}, 2: {Start: 1000, End: 1100}, 3: {Start: 1100, End: 2100}, 4: {Start: 2100, End: 3100},
	}
	for _, tt := range []struct {
		name                     string
		period, trimmed, widened []run.Span
	}{
		{"around a short summary", span(900, 1200), span(1000, 1100), span(0, 2100)},
		{"exactly one summary", span(1100, 2100), span(1100, 2100), span(1100, 2100)},
		{"within one summary", span(1200, 1300), nil, span(1100, 2100)},
	} {
		assertEqual(t, tt.name+": trimmed", all.Trim(tt.period), tt.trimmed)
		assertEqual(t, tt.name+": widened", all.Widen(tt.period), tt.widened)
	}
	assertEqual(t, "a load without summaries lacks one", Summaries(nil).NoneWithin(nil), false)
}
