package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestBreakpointCostExcusesOnlyTheFailuresThatItExplains(t *testing.T) {
	const puts, stopCost = 400, ms / 10 // the puts take 10 ms
	for _, tt := range []struct {
		expect      string
		stopsPerPut int
		want        run.Reason
	}{
		{"p50 in recovery < 9ms", 0, run.ExpectationMissed},
		{"p50 in recovery < 9ms", 10, run.FunctionTooHot},
		{"p50 in recovery < 8ms", 10, run.ExpectationMissed},
		{"p50 in recovery < 2ms", 90, run.FunctionTooHot},
		{"throughput in recovery > 110/s", 10, run.FunctionTooHot},
		{"throughput in recovery > 125/s", 10, run.ExpectationMissed},
		{"p50 in baseline < 500us", 90, run.ExpectationMissed},
		{"p50 in recovery < 11ms", 90, run.AllChecksPassed},
	} {
		measured := map[string]any{
			run.FunctionCallsKey: puts*tt.stopsPerPut + 5, run.FunctionHitsKey: 5, run.BreakpointCostKey: stopCost,
		}
		j := newPassingJudgement(t, withParsedExpectation(t, tt.expect),
			withRecordedEvent(run.Event{T: 4 * s, Type: run.FaultFired, Fault: "f1"}),
			withHealedFault("code.delay", run.EffectVerified, measured))
		j.res.Faults[0].Start = 4 * s
		j.res.Faults[0].End = 8 * s
		j.rec.Plan.Load.Closed = true

		j.decideVerdict()
		if j.res.Reason != tt.want {
			t.Errorf("%s, %d stops: %s (%s), want %s", tt.expect, tt.stopsPerPut, j.res.Reason, j.res.Why, tt.want)
		}
	}
}

func TestLateReleaseOfDelayedCallsExcusesAFailure(t *testing.T) {
	for wait, want := range map[int64]run.Reason{0: run.ExpectationMissed, 2 * ms: run.FunctionTooHot} {
		measured := map[string]any{run.FunctionCallsKey: 400, run.FunctionHitsKey: 400, run.SchedulerWaitKey: wait}
		j := newPassingJudgement(t, withParsedExpectation(t, "p50 in recovery < 9ms"),
			withRecordedEvent(run.Event{T: 4 * s, Type: run.FaultFired, Fault: "f1"}),
			withHealedFault("code.delay", run.EffectVerified, measured))
		j.res.Faults[0].Start = 4 * s
		j.res.Faults[0].End = 8 * s

		j.decideVerdict()
		if j.res.Reason != want {
			t.Errorf("a wait of %d ns: %s (%s), want %s", wait, j.res.Reason, j.res.Why, want)
		}
	}
}

func TestOnlyAHotFunctionGetsAWarning(t *testing.T) {
	measured := map[string]any{
		run.FunctionKey: "a.org/b.f", run.FunctionCallsKey: 905, run.FunctionHitsKey: 5, run.BreakpointCostKey: ms / 10,
	}
	warnings := func() string {
		j := newPassingJudgement(t, withHealedFault("code.delay", run.EffectVerified, measured))
		j.decideVerdict()
		return strings.Join(j.res.Warnings, "\n")
	}
	judgetest.AssertEqual(t, "not hot", warnings(), "")

	measured[run.BreakpointShareKey] = 60.0
	judgetest.AssertEqual(t, "hot", warnings(),
		"b.f is hot: the breakpoint of f1 also cost 900 other calls 100µs each, which is 60% of the added time")

	measured = map[string]any{run.SchedulerWaitKey: 2 * ms}
	judgetest.AssertEqual(t, "busy CPUs", warnings(),
		"the calls that f1 delayed waited another 2ms for a CPU; lower the load or percent")
}

func TestUnrequestedWaitIsTheMeanOfStopsAndLateReleases(t *testing.T) {
	for _, tt := range []struct{ calls, hits, wait, wantCount, wantCost float64 }{
		{40, 10, 0, 30, 100},
		{40, 0, 500, 40, 100},
		{40, 10, 500, 40, 200},
	} {
		count, cost := unrequestedWaits(run.Fault{Measured: map[string]any{
			run.FunctionCallsKey: tt.calls, run.FunctionHitsKey: tt.hits,
			run.BreakpointCostKey: 100, run.SchedulerWaitKey: tt.wait,
		}})
		if count != tt.wantCount || cost != tt.wantCost {
			t.Errorf("%+v: got %v calls of %v ns", tt, count, cost)
		}
	}
}

func TestBreakpointCostIsSharedAmongTheRequestsOfTheBusiestKind(t *testing.T) {
	const milli = float64(ms)
	puts := []history.Op{judgetest.AckedPutOp(s, s+120*ms), judgetest.AckedPutOp(4*s-30*ms, 4*s)}
	cost := func(share, fastest, typical, stretch float64) []interference.Cost {
		return []interference.Cost{
			{Share: share, Fastest: fastest * milli, Typical: typical * milli, Slowest: typical * milli, Stretch: stretch},
		}
	}

	for _, tt := range []struct {
		name  string
		stops int // each counts as 1.5 ms
		end   int64
		ops   []history.Op
		want  []interference.Cost
	}{
		{"no stop", 0, 4 * s, puts, nil},
		{"never injected", 20, s, puts, nil},
		{"a part of the latency", 20, 4 * s, puts, cost(0.01, 15, 15, 0)},
		{"more than the fastest request", 78, 4 * s, puts, cost(0.039, 30, 58.5, 0)},
		{"most of the latency", 80, 4 * s, puts, cost(0.04, 30, 60, 0.8)},
		{"more than the latency", 1598, 4 * s, puts, cost(0.799, 30, 1198.5, 1)},
		{"most of the time", 1600, 4 * s, puts, []interference.Cost{{Share: 1}}},
		{"one request", 160, 4 * s, puts[:1], cost(0.08, 120, 240, 1)},
		{"no request", 20, 4 * s, nil, cost(0.01, 0, 30, 0)},
	} {
		j := newSmallJudgement(judgetest.NewSmallRecord(t, tt.ops...))
		measured := map[string]any{run.FunctionCallsKey: tt.stops, run.BreakpointCostKey: ms}
		j.res.Faults = []run.Fault{{Start: s, End: tt.end, Measured: measured}}

		var got []interference.Cost
		for _, loss := range j.breakpointLosses() {
			got = append(got, loss.Cost)
		}
		judgetest.AssertEqual(t, tt.name, got, tt.want)
	}
}

func TestBusiestKindCountsOnlySuccessesWithinTheFault(t *testing.T) {
	get := judgetest.AckedPutOp(1500*ms, 1505*ms)
	get.Kind = history.Get
	rec := judgetest.NewSmallRecord(t,
		judgetest.AckedPutOp(s-1, s+9*ms), judgetest.AckedPutOp(s, s+2*ms), judgetest.AckedPutOp(s+ms, s+5*ms),
		judgetest.FailedOpAt(history.Put, s+2*ms, "refused"),
		get, judgetest.AckedPutOp(2*s-ms, 2*s+1))

	got := busiestKindDuring(rec, run.Span{Start: s, End: 2 * s})
	if got != (opTotals{count: 2, totalLatency: float64(6 * ms), minLatency: float64(2 * ms)}) {
		t.Errorf("got %+v, want the two puts of 2 and 4 ms", got)
	}
}
