package causes

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// writesWithStalls returns 12 s of writes that take 2 ms and return at the multiples of an interval. A reply that would
// arrive inside a stall arrives at its end, so each stall is exactly a period without a successful write.
func writesWithStalls(intervalMS int64, stalls ...run.Span) []history.Op {
	dueTimes := msSpan(intervalMS-2, 12_000+intervalMS-2)
	return evenlySpacedOps(history.Put, 12_000/intervalMS, dueTimes, 2*millisecond, func(op *history.Op) {
		for _, s := range stalls {
			if s.Start < op.Return && op.Return < s.End {
				op.Return = s.End
			}
		}
	})
}

// An outage is a period in which no operation succeeded.
func TestLongestOutageAroundAGivenTimeIsFound(t *testing.T) {
	e := newEvidenceOf(
		writesWithStalls(10, msSpan(1000, 2000), msSpan(2050, 2550), msSpan(2560, 3060)),
		opAt(history.Put, 1500, 1500, 1502, failedWith("no")),
		opAt(history.Put, 12_500, 12_500, 13_000, failedWith("no")),
		opAt(history.Get, 1200, 1200, 1600),
		opAt(history.Get, 1200, 1200, 200_000),
	)
	for _, tt := range []struct {
		name  string
		at    int64
		class int
		want  run.Span
	}{
		{"inside", 1500, 1, msSpan(1000, 2000)},
		{"100 ms before", 900, 1, msSpan(1000, 2000)},
		{"100 ms after", 2100, 1, msSpan(1000, 2000)},
		{"too long after", 2102, 1, msSpan(2050, 2550)},
		{"the first of two equal ones", 2554, 1, msSpan(2050, 2550)},
		{"until the load ends", 12_400, 1, msSpan(12_000, 13_000)},
		{"after the load", 20_000, 1, msSpan(20_000, 20_000)},
		{"from the first read", 1300, 0, msSpan(1200, 1600)},
		{"a minute to each side", 100_000, 0, msSpan(40_000, 160_000)},
	} {
		if got := e.outageAround(tt.at*millisecond, tt.class); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
	for writes, want := range map[float64]run.Span{5: msSpan(1000, 2000), 4: msSpan(1200, 1600)} {
		q := windowAnalysis{Evidence: e, load: &loadStats{offered: 100, writes: writes}}
		if got := q.clientOutageAround(1300 * millisecond); got != want {
			t.Errorf("with %v %% of writes: %v, want %v", writes, got, want)
		}
	}
}

// Work from 4.5 s to 5 s affects the requests from 4.35 s to 5.4 s. A request counts as slow from 2 ms on.
func TestSlowdownIsConfinedIfOtherRequestsAreFewOrMuchFaster(t *testing.T) {
	for _, tt := range []struct {
		name                     string
		others, dueMS, latencyMS int64
		confined, coversWindow   bool
	}{
		{"as slow", 4, 5400, 100, false, false},
		{"few", 3, 5400, 100, true, true},
		{"in the queue behind the work", 4, 5399, 100, true, true},
		{"just before the work", 4, 4350, 100, true, true},
		{"earlier", 4, 4349, 100, false, false},
		{"before the window", 4, 3999, 100, true, true},
		{"much faster", 4, 5400, 9, true, false},
		{"a little faster", 4, 5400, 10, false, false},
		{"much faster, but many", 60, 5400, 9, false, false},
	} {
		q := newAnalysis(slices.Concat(
			evenlySpacedOps(history.Get, 10, baselineSpan, millisecond),
			evenlySpacedOps(history.Get, 20, msSpan(4500, 5000), 1, failedWith("no")),
			evenlySpacedOps(history.Get, tt.others, msSpan(tt.dueMS, tt.dueMS), tt.latencyMS*millisecond),
		))
		q.baselineLoad = q.measureLoad(baselineSpan)
		confined, covers := q.isSlowdownConfinedTo([]run.Span{msSpan(4500, 5000)})
		if confined != tt.confined || covers != tt.coversWindow {
			t.Errorf("%s: confined %t, covers the window %t", tt.name, confined, covers)
		}
	}
}
