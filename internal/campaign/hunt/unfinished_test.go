package hunt

import (
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

func TestSearchWithUnresolvedRunsKeepsItsVerdictInAMerge(t *testing.T) {
	for _, tt := range []struct {
		name     string
		findings search.Findings
		want     run.Verdict
	}{
		{"finished", search.Findings{}, run.Pass},
		{"killed", search.Findings{Started: []search.StartedRun{{Run: "run-3"}}}, run.Inconclusive},
		{"a run without a verdict", search.Findings{InconclusiveRuns: []search.InconclusiveRun{{}}}, run.Pass},
		{
			"a store that failed to start",
			search.Findings{InconclusiveRuns: []search.InconclusiveRun{{NeverReady: true}}},
			run.Inconclusive,
		},
		{
			"a proof that awaits its reproduction",
			search.Findings{Pending: []search.Failure{{Finding: search.Finding{IsProof: true}}}},
			run.Violation,
		},
	} {
		if got := tt.findings.VerdictOf(2, 9); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		merged, err := search.MergeFindings([]search.Findings{{}, tt.findings}, nil, t.TempDir())
		if got := merged.VerdictOf(4, 18); err != nil || got != tt.want {
			t.Errorf("%s, merged: got %s, %v; want %s", tt.name, got, err, tt.want)
		}
	}
}
