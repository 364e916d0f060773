package judge

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

// A restart has no planned duration, so the plan has no fault phase for it.
func TestRestartTimeIsExcludedFromTheBaseline(t *testing.T) {
	// seconds returns consecutive baseline, fault and recovery phases that end at the given seconds. Empty phases are
	// omitted.
	seconds := func(ends ...int64) (out []run.Phase) {
		var start int64
		for i, name := range []string{"baseline", "fault", "recovery"} {
			if ends[i] > start {
				out = append(out, run.Phase{Name: name, Start: start * 1e9, End: ends[i] * 1e9})
			}
			start = ends[i]
		}
		return out
	}
	for name, tt := range map[string]struct{ announced, want []run.Phase }{
		"postponed recovery":  {seconds(7, 7, 9), seconds(3, 7, 9)},
		"instant fault":       {seconds(3, 3, 9), seconds(3, 3, 9)},
		"planned fault phase": {seconds(2, 7, 9), seconds(2, 7, 9)},
	} {
		got := withFaultPhase(tt.announced, []run.Event{{Type: run.FaultFired, T: 3e9}})
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}
