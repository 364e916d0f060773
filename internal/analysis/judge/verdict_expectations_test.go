package judge

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestExpectationIsInconclusiveIfItsResultCannotBeTrusted(t *testing.T) {
	const (
		missed   = "p50 in recovery < 5ms"
		unsteady = "the baseline was not steady"
	)
	unchanged := func(*judgement) {}
	// The thirds of this baseline have latencies of 1, 2 and 4 ms, and the recovery phase has 10 ms.
	drift := func(j *judgement) {
		j.res.Phases[0].End = 3 * s
		j.rec.MeasuredOps = history.NewTable(slices.Concat(judgetest.OkPutsEvery10ms(0, s, ms),
			judgetest.OkPutsEvery10ms(s, 2*s, 2*ms),
			judgetest.OkPutsEvery10ms(2*s, 3*s, 4*ms), judgetest.OkPutsEvery10ms(4*s, 8*s, 10*ms)))
	}
	busyHost := withRecordedEvent(run.Event{
		Type: run.HostNoise, Phase: "recovery", Data: run.Pack(run.HostData{ForeignCPU: new(0.2)}),
	})
	violation := func(j *judgement) {
		j.checks[0].Verdict = run.Violation
		busyHost(j)
	}
	for _, tt := range []struct {
		name, expect string
		edit         judgementEdit
		verdict      run.Verdict
		reason       run.Reason
		mentions     string // the expected remark about the baseline in the explanation
	}{
		{"a miss", missed, unchanged, run.Fail, "", ""},
		{
			"a miss with a write gap", missed, withProgressVerdict(findings.Unknown, ""), run.Inconclusive,
			run.TestbedLate, "",
		},
		{
			"a miss with the store's own backlog",
			missed, withProgressVerdict(findings.Unknown, run.TooLittleData), run.Fail, "", "",
		},
		{"a close miss on a busy host", "p50 in recovery < 9ms", busyHost, run.Inconclusive, run.HostBusy, ""},
		{"a clear miss on a busy host", missed, busyHost, run.Fail, "", ""},
		{"a pass on a busy host", "p50 in recovery < 1s", busyHost, run.Pass, "", ""},
		{"a violation on a busy host", "linearizable", violation, run.Fail, "", ""},
		{"a steady baseline", "p50 in recovery < 20x baseline", unchanged, run.Pass, "", ""},
		{"drift and a fixed limit", missed, drift, run.Fail, "", ""},
		{"drift and a fixed limit on the baseline itself", "p50 in baseline > 10s", drift, run.Fail, "", ""},
		{"drift and no data", "p50(get) in recovery < 2x baseline", drift, run.Inconclusive, run.TooLittleData, ""},
		{
			"met with each third",
			"p50 in recovery < 20x baseline", drift, run.Pass, "", "each third of it gives the same",
		},
		{
			"missed with each third",
			"p50 in recovery < 2x baseline", drift, run.Fail, "", "each third of it gives the same",
		},
		{
			"missed with the first third",
			"p50 in recovery < 8x baseline", drift, run.Inconclusive, run.BaselineUnstable, unsteady,
		},
		{
			"missed with the last third",
			"p50 in recovery > 4x baseline", drift, run.Inconclusive, run.BaselineUnstable, unsteady,
		},
	} {
		j := newPassingJudgement(t, tt.edit, withParsedExpectation(t, tt.expect))
		j.decideVerdict()
		e := j.res.Expectations[0]
		if e.Verdict != tt.verdict || e.Reason != tt.reason || !strings.Contains(e.Why, tt.mentions) ||
			strings.Contains(e.Why, unsteady) != (tt.mentions != "") {
			t.Errorf("%s: %s, %q: %s; want %s, %q: %s", tt.name, e.Verdict, e.Reason, e.Why, tt.verdict, tt.reason,
				tt.mentions)
		}
	}
}

func TestLatencyExpectationMakesTheVerdictDependOnAccurateTestbedTiming(t *testing.T) {
	j := newPassingJudgement(t, withParsedExpectation(t, "p50 in recovery < 1s"), withParsedExpectation(t, "linearizable"))
	j.decideVerdict()
	judgetest.AssertEqual(t, "needs timing", j.needsTiming(), true)
}

func TestRunWithoutExpectationsHasAnEmptyListOfThem(t *testing.T) {
	j := newPassingJudgement(t)
	j.decideVerdict()
	if j.res.Expectations == nil {
		t.Error("the list is nil, which the result file would show as null")
	}
}

// The recovery time is measured again with each third of the baseline as the reference.
func TestRecoveryTimeVerdictIsRecheckedAgainstEachThirdOfTheBaseline(t *testing.T) {
	// After the heal at 4 s, puts take 4 ms. That is normal only if the first third of the baseline was as slow.
	for firstThird, want := range map[int64]bool{4 * ms: true, ms: false} {
		j := newPassingJudgement(t)
		j.rec.MeasuredOps = history.NewTable(append(judgetest.OkPutsEvery10ms(0, s, firstThird),
			judgetest.OkPutsEvery10ms(s, 8*s, 4*ms)...))
		j.rec.Plan.Faults = []plan.Fault{{ID: "f1", Kind: "net.delay"}}
		j.rec.Events = []run.Event{
			{T: 3 * s, Type: run.FaultFired, Fault: "f1"},
			{T: 3 * s, Type: run.FaultMeasured, Fault: "f1", Bit: run.EffectVerified},
			{T: 4 * s, Type: run.FaultHealed, Fault: "f1"},
			{T: 4 * s, Type: run.FaultHealVerified, Fault: "f1", Healed: run.HealedYes},
		}
		j.res.Phases[0].End = 3 * s
		j.res.Faults = faultResults(j.rec, j.res.Phases)
		got := j.sameVerdictForBaselineThirds(parsedExpectationOf(t, "time_to_recover(f1) < 1s"), run.Pass)
		judgetest.AssertEqual(t, "first third at "+time.Duration(firstThird).String(), got, want)
	}
}

func TestMissingBaselinePhaseIsTreatedLikeAnUnstableBaseline(t *testing.T) {
	j := newPassingJudgement(t)
	j.res.Phases = j.res.Phases[1:]
	judgetest.AssertEqual(t, "reason", j.unsteadyBaselineReason(), "the run has no baseline phase")
	same := j.sameVerdictForBaselineThirds(parsedExpectationOf(t, "p50 in recovery < 1s"), run.Pass)
	judgetest.AssertEqual(t, "same verdict for each third", same, false)
}
