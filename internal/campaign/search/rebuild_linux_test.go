package search

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/campaign/inputs"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A rebuildingTestbed replaces a program during each run.
type rebuildingTestbed struct {
	Testbed
	program string
}

func (t rebuildingTestbed) Run(context.Context, Round) (run.Result, error) {
	return run.Result{}, os.WriteFile(t.program, []byte("a longer, second build"), 0o755)
}

func TestSearchStopsIfAProgramIsRebuiltDuringARun(t *testing.T) {
	program := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(program, []byte("first build"), 0o755); err != nil {
		t.Fatal(err)
	}
	p := &plan.Plan{Target: plan.Target{Kind: "kvserver", Nodes: 1}, Checks: []plan.Check{{Command: []string{program}}}}
	used, err := inputs.Of(p)
	if err != nil {
		t.Fatal(err)
	}

	lab := &Lab{Testbed: rebuildingTestbed{program: program}, Inputs: used}
	lab.Campaign.Inputs = used.ReadOnlyHashes()
	_, err = lab.RunRound(t.Context(), Round{Dir: t.TempDir()})
	if _, isChanged := errors.AsType[*inputs.ChangedError](err); !isChanged {
		t.Errorf("got %v", err)
	}
}
