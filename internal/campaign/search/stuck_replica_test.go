package search

import (
	"strings"
	"testing"

	"brownout/internal/report/summary"
	"brownout/internal/run"
)

func TestFailureNamesItsStuckReplicaFirst(t *testing.T) {
	replica := func(node string, outcome run.ReplicaOutcome, why string) run.ReplicaLag {
		return run.ReplicaLag{ReplicaCatchUp: run.ReplicaCatchUp{Node: node, Outcome: outcome, Why: why}}
	}
	res := run.Result{Verdict: run.Fail, Reason: run.NotRecovered, Why: "the store did not recover within 5s"}
	res.Replication = &run.Replication{Replicas: []run.ReplicaLag{
		replica("n1", run.ReplicaCaughtUp, ""),
		replica("n2", run.ReplicaStuck, "stays at 7"),
	}}
	found := Case{}.OutcomeOf(res, []run.Event{{Type: run.StoreFailed}}).Finding("run-1", 0, 1)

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
