package checkers

import (
	"fmt"
	"testing"

	"brownout/checker"
	"brownout/checker/txn"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// The checker uses the levels that the expectations name, or else the default level.
func TestIsolationLevelsNamedInExpectationsAreCheckedInsteadOfTheDefault(t *testing.T) {
	for _, tt := range []struct {
		requested, documented string
		expect                []string
		want                  string
	}{
		{"serializable", "", nil, "[serializable durable]"},
		{"repeatable read", "", nil, "[read committed durable]"},
		{"repeatable read", "snapshot isolation", []string{"durable"}, "[snapshot isolation durable]"},
		{"", "serializable", []string{"Snapshot Isolation", "snapshot-isolation"}, "[snapshot isolation durable]"},
		{"", "", []string{"serializable", "linearizable"}, "[serializable strict serializable durable]"},
	} {
		r := Input{Plan: &plan.Plan{}, Manifest: &run.Manifest{}}
		r.Plan.Load = plan.Load{Kind: "txn", Settings: map[string]string{"isolation": tt.requested}}
		r.Manifest.Target.Guarantees = &run.Guarantees{Isolation: tt.documented}
		for _, text := range tt.expect {
			r.Plan.Expect = append(r.Plan.Expect, plan.Expectation{Text: text})
		}
		found, err := newTxnChecker(r).Findings(t.Context(), checker.Options{})
		var names []string
		for _, f := range found {
			names = append(names, f.Name)
		}
		if err != nil || fmt.Sprint(names) != tt.want {
			t.Errorf("%+v: %v, %v", tt, names, err)
		}
	}
}

// This applies if the run recorded no guarantees of the store.
func TestWorkloadsIsolationLevelIsCheckedIfStoreDocumentsNone(t *testing.T) {
	r := Input{Plan: &plan.Plan{}, Manifest: &run.Manifest{}}
	r.Plan.Load.Settings = map[string]string{"isolation": "read uncommitted"}
	judgetest.AssertEqual(t, "level", defaultIsolationLevel(r), txn.ReadUncommitted)
}
