package hunt

import (
	"testing"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

func TestSearchWithUnfinishedRunsIsInconclusiveAlsoAfterAMerge(t *testing.T) {
	for _, tt := range []struct {
		name     string
		findings search.Findings
		want     run.Verdict
	}{
		{"finished", search.Findings{}, run.Pass},
		{"killed", search.Findings{Started: []search.StartedRun{{Run: "run-3"}}}, run.Inconclusive},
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
