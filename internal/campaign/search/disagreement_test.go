package search

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A disagreeingTestbed ends each run with a disagreement of the checker's engines.
type disagreeingTestbed struct{ Testbed }

func (disagreeingTestbed) Run(_ context.Context, r Round) (run.Result, error) {
	res := run.Result{Verdict: run.Inconclusive}
	res.Consistency.Disagreements = []run.Disagreement{{Text: "they disagree", History: []json.RawMessage{[]byte("{}")}}}
	return res, text.WriteViolationDiagrams(filepath.Join(r.Dir, run.ViolationsDir), res.Consistency, nil)
}

func TestSearchStopsAtADisagreementAndKeepsTheHistory(t *testing.T) {
	var lab Lab
	lab.Dir = t.TempDir()
	lab.Testbed = disagreeingTestbed{}

	_, err := lab.RunRound(t.Context(), Round{Dir: filepath.Join(lab.Dir, "7")})
	kept := filepath.Join(lab.Dir, "7-disagreement-1.jsonl")
	if want := "they disagree; its history is in " + kept; err == nil || err.Error() != want {
		t.Errorf("error = %v, want %q", err, want)
	}
	if history, err := os.ReadFile(kept); string(history) != "{}\n" {
		t.Errorf("history = %q, %v", history, err)
	}
}
