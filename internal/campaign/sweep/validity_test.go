package sweep

import (
	"strings"
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/analysis/judge"
	"brownout/internal/run"
)

func trialWithBaseline(ops run.Ops) Trial {
	return Trial{Phases: []run.Phase{{Name: "baseline", Ops: map[string]run.Ops{"all": ops}}, {Name: "fault"}}}
}

func TestValidityIsTheSameOnAnOwnAndOnASharedCluster(t *testing.T) {
	verified := run.Fault{ID: "f1", Bit: run.EffectVerified, Overlap: 1}
	absent := run.Fault{ID: "f1", Bit: run.EffectAbsent, Overlap: 1}
	unmet := run.Fault{ID: "f1", Bit: run.EffectVerified}
	for _, tt := range []struct {
		name    string
		verdict run.Verdict
		reason  run.Reason
		fault   run.Fault
		want    string
	}{
		{"a violation", run.Violation, run.WriteLost, verified, ""},
		{"requests timed out", run.Inconclusive, run.RequestsUnanswered, verified, ""},
		{"the store could not take the load", run.Inconclusive, run.LoadNotSent, verified, ""},
		{"a load of only reads", run.Inconclusive, run.NothingObserved, verified, ""},
		{"a failure hides an unverified fault", run.Fail, run.ExpectationMissed, absent, "was not verified"},
		{"no request met the fault", run.Inconclusive, run.FaultOverlappedNoOps, unmet, "met no traffic"},
		{"a broken testbed", run.Inconclusive, run.TestbedBroken, verified, "the run's reason"},
	} {
		finished := FinishedRun{Recording: &judge.Recording{Interference: interference.New(nil, interference.Load{})}}
		finished.Result = run.Result{Verdict: tt.verdict, Reason: tt.reason, Why: "the run's reason"}
		finished.Result.Faults = []run.Fault{tt.fault}

		for _, job := range []Job{{}, {timeSlices: []timeSlice{{faults: []string{"f1"}}}}} {
			trials := []Trial{trialWithBaseline(run.Ops{OK: 1, Rate: 1})}
			job.excludeInvalid(finished, trials)
			if got := trials[0].Excluded; !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("%s: excluded because %q, want %q", tt.name, got, tt.want)
			}
		}
	}
}

func TestTrialNeedsAWorkingStoreBeforeItsFault(t *testing.T) {
	for ops, want := range map[run.Ops]bool{{OK: 9, Fail: 1, Rate: 9}: false, {Fail: 9}: true} {
		if why := whyUnfitBaseline(trialWithBaseline(ops)); (why != "") != want {
			t.Errorf("%+v is excluded because %q", ops, why)
		}
	}
}
