package judge

import (
	"slices"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestDisagreementOfTheEnginesIsAFailureOfTheTestbed(t *testing.T) {
	found := checker.Disagreement{Key: "k1", Porcupine: checker.OK, Blocks: checker.Illegal, Ops: make([]history.Op, 2)}
	all := checkers.ConvertConsistency(checker.Result{Disagreements: []checker.Disagreement{found}}).Disagreements
	if len(all) != 1 || len(all[0].History) != 2 {
		t.Fatalf("disagreements = %+v, want one with its two operations", all)
	}

	j := newPassingJudgement(t)
	j.res.Consistency.Disagreements = all
	j.decideVerdict()
	if r := j.res; r.Verdict != run.Inconclusive || r.Reason != run.TestbedBroken || r.Why != found.String() || r.Warnings != nil {
		t.Errorf("%s (%s): %s; warnings %q", r.Verdict, r.Reason, r.Why, r.Warnings)
	}

	// The comparison of replicas uses neither engine, so its violation stands.
	j.res.Replicas = run.Replicas{Verdict: findings.Diverged, Why: "n2 differs"}
	j.decideVerdict()
	if r := j.res; r.Verdict != run.Violation || !slices.Contains(r.Warnings, found.String()) {
		t.Errorf("with diverged replicas: %s; warnings %q", r.Verdict, r.Warnings)
	}
}
