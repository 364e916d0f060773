package hunt

import (
	"testing"

	"brownout/internal/run"
)

func TestSearchWithUnfinishedRunsIsInconclusiveAlsoAfterAMerge(t *testing.T) {
	for _, tt := range []struct {
		name     string
		findings Findings
		want     run.Verdict
	}{
		{"finished", Findings{}, run.Pass},
		{"killed", Findings{Started: []StartedRun{{Run: "run-3"}}}, run.Inconclusive},
	} {
		if got := tt.findings.VerdictOf(2, 9); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		merged, err := MergeFindings([]Findings{{}, tt.findings}, nil, t.TempDir())
		if got := merged.VerdictOf(4, 18); err != nil || got != tt.want {
			t.Errorf("%s, merged: got %s, %v; want %s", tt.name, got, err, tt.want)
		}
	}
}
