package judge

import (
	"strings"
	"testing"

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
		j.rec.plan.Load.Closed = true

		j.decideVerdict()
		if j.res.Reason != tt.want {
			t.Errorf("%s, %d stops: %s (%s), want %s", tt.expect, tt.stopsPerPut, j.res.Reason, j.res.Why, tt.want)
		}
	}
}

func TestLateReleaseOfDelayedCallsExcusesAFailure(t *testing.T) {
	for wait, want := range map[int64]run.Reason{0: run.ExpectationMissed, 2 * ms: run.FunctionTooHot} {
		measured := map[string]any{run.FunctionCallsKey: 400, run.FunctionHitsKey: 400, "scheduler_wait_ns": wait}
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
	assertEqual(t, "not hot", warnings(), "")

	measured[run.BreakpointShareKey] = 60.0
	assertEqual(t, "hot", warnings(),
		"b.f is hot: the breakpoint of f1 also cost 900 other calls 100µs each, which is 60% of the added time")
}
