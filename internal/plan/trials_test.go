package plan

import (
	"fmt"
	"testing"
	"time"
)

// A new step begins after a fault that has a trigger, but only if [Trials.Hurry] is set.
func TestFaultScheduleCanBeSplitAfterAFaultThatAwaitsATrigger(t *testing.T) {
	const s = time.Second
	p := &Plan{
		Faults: []Fault{
			{ID: "crash", Start: s, End: s},
			{ID: "error", Start: s, End: 2 * s, When: &Trigger{Within: 2 * s}},
			{ID: "restart", Start: 4 * s, End: 4 * s},
			{ID: "next", Start: 7 * s, End: 8 * s},
		},
		Actions: []Action{{ID: "compact", At: 2 * s}},
	}
	for _, tt := range []struct {
		hurry bool
		trial int
		want  string
	}{
		{false, 0, "| crash 0s error 0s restart 3s compact 1s "},
		{true, 0, "| crash 0s error 0s compact 1s | restart 0s "},
		{true, 1, "| next 1s "},
	} {
		got := ""
		for _, step := range (&Trials{Starts: []time.Duration{s, 6 * s}, Hurry: tt.hurry}).Steps(p, tt.trial) {
			got += "| "
			for _, f := range step.At(0).Faults {
				got += fmt.Sprintf("%s %v ", f.ID, f.Start)
			}
			for _, a := range step.At(0).Actions {
				got += fmt.Sprintf("%s %v ", a.ID, a.At)
			}
		}
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
