package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestInconclusiveRunGetsAdviceForItsReason(t *testing.T) {
	for r := range adviceByReason {
		if next := NextStepAdvice(run.Result{Verdict: run.Inconclusive, Reason: r}); next != adviceByReason[r] {
			t.Errorf("%s: %s", r, next)
		}
	}
}

func TestAdviceNamesTheFixedPoolOnlyIfItExplainsEveryFailure(t *testing.T) {
	queued := run.Expectation{Verdict: run.Fail, FixedPool: &run.FixedPoolMiss{Clients: 16}}
	for other, want := range map[run.Verdict]bool{run.Pass: true, run.Fail: false} {
		next := NextStepAdvice(run.Result{
			Verdict:      run.Fail,
			Reason:       run.ExpectationMissed,
			WhyParts:     run.WhyParts{Expectation: 1},
			Expectations: []run.Expectation{queued, {Verdict: other}},
		})
		if strings.Contains(next, "workload.load.clients") != want {
			t.Errorf("beside an expectation with the verdict %s: %s", other, next)
		}
	}
}

// TestInconclusiveResultInOldFileFormatStillSuggestsANextStep covers results that have no Reason field, only the
// message in Why. After they are converted to the current format, they must get the same advice as new results.
func TestInconclusiveResultInOldFileFormatStillSuggestsANextStep(t *testing.T) {
	for _, tt := range []struct {
		old  run.Result
		want run.Reason
	}{
		{run.Result{Why: "testbed starved: 300 of 2000 due operations were never sent"}, run.TestbedLate},
		{run.Result{Why: "host too noisy: others used 41 % of the host's CPU time"}, run.HostBusy},
		{run.Result{Why: "linearizability undecided: out of time"}, run.Undecided},
		{run.Result{Why: "interrupted: Ctrl-C", Interrupted: true}, run.WasInterrupted},
	} {
		tt.old.Verdict = run.Inconclusive
		tt.old.Upgrade()
		if next := NextStepAdvice(tt.old); next != adviceByReason[tt.want] {
			t.Errorf("%s: next %q", tt.old.Why, next)
		}
	}
}
