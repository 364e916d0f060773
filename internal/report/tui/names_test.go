package tui

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestEventLinesShowAFaultsName(t *testing.T) {
	m := New(&plan.Plan{Faults: []plan.Fault{{ID: "f1", Name: "slow"}}}, "")
	m.Event(run.Event{Type: run.FaultFired, Fault: "f1", Kind: "disk.delay"}, time.Time{})
	if line := m.eventLines[0].text; !strings.Contains(line, "f1 slow disk.delay") || m.faults[0].state != faultActive {
		t.Errorf("%q in state %d", line, m.faults[0].state)
	}
}
