package session

import (
	"fmt"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/plan"
)

func TestFaultPhaseOfASteeredRunSpansItsSteps(t *testing.T) {
	const s = time.Second
	two := []plan.Fault{{Start: 3 * s, End: 4 * s}, {Start: 2 * s, End: 5 * s}}
	for _, tt := range []struct {
		name    string
		faults  []plan.Fault
		actions []plan.Action
		toolEnd time.Duration
		want    string
	}{
		{"no step", nil, nil, 9 * s, "[{baseline 0s 9s}]"},
		{"not injected yet", []plan.Fault{{}}, nil, clock.Never, "[{baseline 0s 30s}]"},
		{"still running", two, nil, clock.Never, "[{baseline 0s 2s} {fault 2s 30s}]"},
		{"healed", two, nil, 9 * s, "[{baseline 0s 2s} {fault 2s 5s} {recovery 5s 9s}]"},
		{"left active", two, nil, 4 * s, "[{baseline 0s 2s} {fault 2s 4s}]"},
		{"an action", two, []plan.Action{{At: 6 * s, For: s}}, 9 * s, "[{baseline 0s 2s} {fault 2s 7s} {recovery 7s 9s}]"},
	} {
		p := &plan.Plan{Faults: tt.faults, Actions: tt.actions, Load: plan.Load{Tool: &plan.Tool{TimeLimit: 30 * s}}}
		got := fmt.Sprint(steeredPhases(p, tt.toolEnd))
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}
