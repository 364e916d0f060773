package search

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/report/summary"
	"brownout/internal/run"
)

func catchUpFailure(isStillCatchingUp bool) []run.Event {
	failure := run.FailureData{
		Stage:           run.StageCatchUp,
		StillCatchingUp: isStillCatchingUp,
		Nodes:           []run.FailedNode{{Node: "n2", State: "stays at 7"}},
	}
	return []run.Event{{Type: run.FaultFired}, {Type: run.StoreFailed, Data: run.Pack(failure)}}
}

func TestReplicaIsNamedOnlyIfItHasStopped(t *testing.T) {
	for _, verdict := range []run.Verdict{run.Fail, run.Inconclusive} {
		res := run.Result{Verdict: verdict, Reason: run.NotRecovered}
		stuck, slow := Case{}.OutcomeOf(res, catchUpFailure(false)), Case{}.OutcomeOf(res, catchUpFailure(true))

		if stuck.StuckReplica != "n2" || slow.StuckReplica != "" || stuck.Excused != (verdict == run.Inconclusive) {
			t.Errorf("%s: a stuck replica gives %+v, and a slow one %+v", verdict, stuck, slow)
		}
	}
}

func TestFailureNamesItsStuckReplicaFirst(t *testing.T) {
	res := run.Result{Verdict: run.Fail, Reason: run.NotRecovered, Why: "the store did not recover within 5s"}
	found := Case{}.OutcomeOf(res, catchUpFailure(false)).Finding("run-1", 0, 1)

	for _, all := range []Findings{
		{Violations: []Finding{found}},
		{FailedRecoveries: []FailedRecovery{Failure{Finding: found}.toFailedRecovery()}},
	} {
		s := all.Summarize(Effort{Runs: 1, Tested: 1}, summary.Section{})
		if s.Headline != "replica n2 is stuck" || !strings.HasPrefix(s.Reason, "n2 stays at 7") {
			t.Errorf("%s: %s", s.Headline, s.Reason)
		}
	}
}

// A sourceTestbed returns the same short scenario for every case.
type sourceTestbed struct{ Testbed }

func (sourceTestbed) Source(Case, ...string) ([]byte, error) { return []byte("version: 1\n"), nil }

func TestProgressNamesTheStuckReplicaOfAFailedRecovery(t *testing.T) {
	for stuckReplica, want := range map[string]string{
		"n2": "replica n2 is stuck: the reason;",
		"":   "no recovery: the reason;",
	} {
		var logged string
		lab := Lab{Testbed: sourceTestbed{}, progress: newProgress()}
		lab.Dir = t.TempDir()
		lab.Log = func(_ time.Duration, line string) { logged = line }

		failure := FailedRecovery{Why: "the reason", StuckReplica: stuckReplica}
		err := lab.AddFailedRecovery(&Findings{}, failure, Case{}, 1)
		if err != nil || !strings.HasPrefix(logged, want) {
			t.Errorf("logged %q, %v; want %q first", logged, err, want)
		}
	}
}
