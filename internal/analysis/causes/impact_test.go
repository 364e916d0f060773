package causes

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Reads and writes each have their own typical latency.
func TestClientImpactIsTheTotalLatencyInExcessOfTheMedian(t *testing.T) {
	// A typical read takes 25 ms. The baseline has no writes, so a typical write takes the window's median of 2 ms.
	q := newAnalysis(slices.Concat(
		evenlySpacedOps(history.Get, 10, baselineSpan, 25*millisecond),
		opAt(history.Get, 3990, 3990, 4500),
		opAt(history.Get, 4000, 4100, 4200),
		opAt(history.Get, 4004, 4004, 4005, failedWith("no")),
		opAt(history.Get, 4005, 4005, 4006),
		opAt(history.Put, 4010, 4010, 4012),
		opAt(history.Put, 4011, 4011, 4013),
		opAt(history.Put, 4012, 4012, 4044),
	))
	want := []impactSum{
		{ops: 2, latency: 300e6, excessLatency: 250e6, logSlowdown: 3, lastReturn: 4200e6},
		{ops: 1, latency: 1e6, lastReturn: 4006e6},
		{ops: 3, latency: 36e6, excessLatency: 30e6, logSlowdown: 3, lastReturn: 4044e6},
		{},
	}
	if got := q.impact.buckets[:4]; !slices.Equal(got, want) {
		t.Errorf("the first steps of 5 ms are %+v, want %+v", got, want)
	}
	if total := (impactSum{6, 337e6, 280e6, 6, 4200e6}); q.impact.total != total {
		t.Errorf("the total is %+v, want %+v", q.impact.total, total)
	}
	long := q.analyzeWindow(Window{Span: run.Span{Start: 0, End: 200 * second}}).impact
	if long.bucketWidth != 10*millisecond || len(long.buckets) != 20_001 {
		t.Errorf("a long window has %d steps of %d ns", len(long.buckets), long.bucketWidth)
	}
}

// impactOfLatencies returns the impact in slowWindow of operations with the given due times and latencies, in ms.
func impactOfLatencies(latencies map[int64]int64) *clientImpact {
	ops := evenlySpacedOps(history.Get, 10, baselineSpan, 1)
	for due, latency := range latencies {
		ops = append(ops, opAt(history.Get, due, due, due+latency)...)
	}
	return newAnalysis(ops).impact
}

// The queue lasts while operations overlap and their latency keeps falling.
func TestQueueDrainTimeIsEstimatedFromLatency(t *testing.T) {
	// The queue counts as draining while latency stays below a limit. That limit starts 10 % above the mean latency
	// before 4.5 s, and falls by 10 ms every 100 ms.
	for _, tt := range []struct {
		name      string
		latencies map[int64]int64
		want      int64
	}{
		{"no queue", map[int64]int64{4390: 500}, 4500},
		{"one operation", map[int64]int64{4400: 400}, 4800},
		{"until the window ends", map[int64]int64{4450: 5000}, 6000},
		{"later operations prolong it", map[int64]int64{4440: 300, 4450: 500, 4550: 430, 4590: 430}, 5100},
		{"latency stays high", map[int64]int64{4440: 300, 4450: 500, 4550: 431, 4590: 431}, 4500},
		{"latency stops falling", map[int64]int64{4450: 400, 4550: 425, 4650: 425}, 4600},
	} {
		if got := impactOfLatencies(tt.latencies).drainedAt(4500 * millisecond); got != tt.want*millisecond {
			t.Errorf("%s: drained at %d ms, want %d ms", tt.name, got/millisecond, tt.want)
		}
	}
}

// The work also affects operations within a margin around it, which is a fifth of its length.
func TestOperationsDuringOrJustAroundBackgroundWorkCountAsAffected(t *testing.T) {
	// One operation is due in each time bucket of 5 ms, and both ends of a period count.
	window := msSpan(1000, 11_000)
	m := newEvidenceOf(evenlySpacedOps(history.Get, 2000, window, 0)).analyzeWindow(Window{Span: window}).impact
	for _, tt := range []struct {
		name  string
		spans []run.Span
		want  float64
	}{
		{"at least 20 ms", []run.Span{msSpan(2000, 2000)}, 40/5 + 1},
		{"a fifth", []run.Span{msSpan(2000, 2500)}, 700/5 + 1},
		{"at most 500 ms", []run.Span{msSpan(2000, 7000)}, 6000/5 + 1},
		{"overlapping work counts once", []run.Span{msSpan(2000, 2000), msSpan(2010, 2010)}, 50/5 + 1},
		{"before the window", []run.Span{msSpan(900, 900)}, 0},
		{"longer than the window", []run.Span{msSpan(0, 20_000)}, 2000},
	} {
		if got := m.affectedBy(tt.spans).ops; got != tt.want {
			t.Errorf("%s: %v operations, want %v", tt.name, got, tt.want)
		}
	}
	queue := impactOfLatencies(map[int64]int64{4450: 400, 4750: 100, 4950: 1})
	if got := queue.affectedBy([]run.Span{msSpan(4400, 4500)}).ops; got != 2 {
		t.Errorf("%v operations, want the one during the work and the one in its queue", got)
	}
}

// The operations must have at least half of the added latency, and the other operations must be few or fast.
func TestDetectsWhetherOnlyASubsetOfOperationsSlowedDown(t *testing.T) {
	q := &windowAnalysis{
		baselineLoad: &loadStats{},
		impact:       &clientImpact{total: impactSum{ops: 100, latency: 400, excessLatency: 100, logSlowdown: 70}},
	}
	for h, want := range map[impactSum]bool{
		{ops: 10, excessLatency: 50, logSlowdown: 35}: true,
		{ops: 10, excessLatency: 49, logSlowdown: 35}: false,
		{ops: 10, excessLatency: 50, logSlowdown: 34}: false,
		// The other operations are slowed down exactly 40 % as much as these.
		{ops: 50, excessLatency: 50, logSlowdown: 50}: false,
		{ops: 49, excessLatency: 50, logSlowdown: 50}: true,
		{ops: 90, excessLatency: 50, logSlowdown: 35}: false,
		{ops: 91, excessLatency: 50, logSlowdown: 35}: true,
	} {
		if got := q.isSlowdownConfinedTo(h); got != want {
			t.Errorf("%+v: %v, want %v", h, got, want)
		}
	}
	q.baselineLoad = nil
	if got := q.latencyShareOf(impactSum{excessLatency: 50}); got != 0.125 {
		t.Errorf("without a baseline, the share is %v, want an eighth of the total latency", got)
	}
}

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
		q := windowAnalysis{Evidence: e, load: &loadStats{opCounts: opCounts{offered: 100}, writes: writes}}
		if got := q.clientOutageAround(1300 * millisecond); got != want {
			t.Errorf("with %v %% of writes: %v, want %v", writes, got, want)
		}
	}
}
