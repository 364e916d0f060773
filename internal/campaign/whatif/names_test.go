package whatif

import (
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestNotesShowAFaultsName(t *testing.T) {
	p := &plan.Plan{Faults: []plan.Fault{{ID: "f1", Name: "slow", Kind: "disk.delay"}}}
	if notes := strings.Join(timelineNotes(p, p.Faults), " "); !strings.Contains(notes, "f1 slow disk.delay") {
		t.Error(notes)
	}
}
