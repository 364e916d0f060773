package nemesis

import (
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

// A fault that closely follows another either takes over that fault's meter, or takes its own baseline before that
// fault begins.
func TestBackToBackFaultsGetAFaultFreeBaseline(t *testing.T) {
	const ms = time.Millisecond
	f := func(kind, on string, baseline, to, add time.Duration) plan.Fault {
		f := plan.Fault{Kind: kind, On: on, Start: baseline * ms, End: to * ms, Params: plan.Params{"add_ns": int64(add)}}
		if strings.HasPrefix(kind, "net.") {
			f.On, f.From = "", on
		}
		return f
	}
	for _, tt := range []struct {
		name     string
		fs       []plan.Fault
		baseline []int // expected baseline time of each fault, in milliseconds
	}{
		{"again and again", []plan.Fault{f("disk.delay", "n1", 0, 300, 1), f("disk.delay", "n1", 360, 660, 1), f("disk.delay", "n1", 720, 1020, 1)}, []int{-800, -800, -800}},
		{"enough time between two faults", []plan.Fault{f("disk.delay", "n1", 0, 300, 1), f("disk.delay", "n1", 1300, 1600, 1)}, []int{-800, 500}},
		{"different intensity", []plan.Fault{f("disk.delay", "n1", 0, 1000, 1), f("disk.delay", "n1", 1200, 1600, 2)}, []int{-800, -800}},
		{"different network delay, which needs no baseline", []plan.Fault{f("net.delay", "n1", 0, 1000, 1), f("net.delay", "n1", 1200, 1600, 2)}, []int{-800, 400}},
		{"different node", []plan.Fault{f("disk.delay", "n1", 0, 1000, 1), f("disk.delay", "n2", 1200, 1600, 1)}, []int{-800, 400}},
		{"first fault stays active throughout", []plan.Fault{f("disk.delay", "n1", 0, 9000, 1), f("disk.delay", "n1", 1200, 1600, 2)}, []int{-800, 400}},
	} {
		for i, want := range tt.baseline {
			if got := baselineTimes(tt.fs)[i]; got != time.Duration(want)*ms {
				t.Errorf("%s: fault %d is aimed at from %v on, want %d ms", tt.name, i, got, want)
			}
		}
	}
}
