package judge

import (
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestOnlyAnUnclaimedAnomalyThatTheGuaranteesPermitIsNoViolation(t *testing.T) {
	within := plan.Plan{WithinGuarantees: true}
	claimed := []record.Expectation{{Kind: expect.Linearizable}}
	for _, tt := range []struct {
		name        string
		rec         record.Record
		reads       run.Promised
		label       string
		isPermitted bool
	}{
		{"a permitted stale read", record.Record{Plan: within}, run.PromisedNo, "stale read", true},
		{"a scenario without the expectation", record.Record{}, run.PromisedNo, "stale read", false},
		{
			"a scenario that claims more than the store",
			record.Record{Plan: within, Expectations: claimed},
			run.PromisedNo, "stale read", false,
		},
		{"a store that promises fresh reads", record.Record{Plan: within}, run.PromisedYes, "stale read", false},
		{"a store that declares nothing", record.Record{Plan: within}, run.Undeclared, "stale read", false},
		{"an anomaly that no lag explains", record.Record{Plan: within}, run.PromisedNo, "phantom value", false},
	} {
		seen := run.Consistency{Verdict: string(checker.Illegal), Violations: []run.Conflict{{Label: tt.label}}}
		j := &judgement{rec: &tt.rec, res: &run.Result{Consistency: seen}}
		j.rec.Manifest.Target.Guarantees = guaranteesOf(tt.reads, run.PromisedYes)
		j.checks = []run.Check{{Name: run.LinearizableCheck, Verdict: run.Violation, Why: "k has a " + tt.label}}

		j.permitViolations()

		isViolation := j.checks[0].Verdict == run.Violation
		isShownAsUnclaimed := len(j.res.Unclaimed) == 1
		if isViolation == tt.isPermitted || isShownAsUnclaimed != tt.isPermitted {
			t.Errorf("%s: check %+v, unclaimed %+v", tt.name, j.checks[0], j.res.Unclaimed)
		}
	}
}
