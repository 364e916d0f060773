package inspect

import (
	"slices"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestTraceOffersEachPhaseAndInjectedFaultOnce(t *testing.T) {
	got := periodNames([]run.Event{
		{Type: run.PhaseStarted, Phase: "baseline"},
		{Type: run.FaultFired, Fault: "f1"},
		{Type: run.FaultFired, Fault: "f2"},
		{Type: run.FaultFired, Fault: "f2.2"},
	}, &plan.Plan{Faults: []plan.Fault{{ID: "f1", Name: "slow"}, {ID: "f3", Name: "never"}}})
	if want := []string{"baseline", "slow", "f2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
