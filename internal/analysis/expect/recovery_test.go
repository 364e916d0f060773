package expect

import (
	"testing"

	"brownout/internal/run"
)

func TestRecoveryExpectationPassesOnlyIfRunRecoveredAsStated(t *testing.T) {
	class := func(c run.RecoveryClass) *run.Recovery { return &run.Recovery{Class: c} }
	fixed := &run.Recovery{Class: run.Recovered, BeforeFix: class(run.Metastable)}
	for _, tt := range []struct {
		expectation string
		recovery    *run.Recovery
		want        run.Verdict
	}{
		{"recovers", class(run.Recovered), run.Pass},
		{"recovers", class(run.Metastable), run.Fail},
		{"recovers", class(run.Unavailable), run.Fail},
		{"recovers", class(run.Draining), run.Inconclusive},
		{"recovers", class(run.Overloaded), run.Inconclusive},
		{"recovers", class(run.RecoveryUnknown), run.Inconclusive},
		{"recovers", nil, run.Inconclusive},
		{"recovers", fixed, run.Pass},
		{"recovery is draining", class(run.Draining), run.Pass},
		{"recovery is metastable", class(run.Draining), run.Fail},
		{"recovery before the fix is metastable", fixed, run.Pass},
		{"recovery before the fix is recovered", fixed, run.Fail},
		{"recovery before the fix is metastable", class(run.Metastable), run.Inconclusive},
	} {
		source := newFakeSource()
		source.Recovery = tt.recovery
		if got := parseAndEval(t, tt.expectation, source); got.Verdict != tt.want {
			t.Errorf("%s with %+v: got %s (%s), want %s", tt.expectation, tt.recovery, got.Verdict, got.Why, tt.want)
		}
	}
}

// The run lacks a recovery phase, the fix that the expectation refers to, or a verified fault.
func TestRecoveryExpectationIsInconclusiveWithoutEvidence(t *testing.T) {
	const beforeFix = "recovery before the fix is metastable"
	source := newFakeSource()
	checkOutcome(t, beforeFix, source,
		inconclusiveOutcome("the run has no recovery phase after a fault, load entry or action"))
	source.Recovery = &run.Recovery{Class: run.Recovered}
	checkOutcome(t, beforeFix, source,
		outcome{run.Inconclusive, run.FixUnverified, "no fix was applied after the last trigger had ended"})
	source.Faults[0].Bit = run.EffectAbsent
	checkOutcome(t, "recovers", source,
		outcome{run.Inconclusive, run.FaultHadNoEffect, "f1 disk.delay had no verified effect"})
}
