package judge

import (
	"testing"

	"brownout/internal/run"
)

func TestNextOperationCountsAsOverlappingInstantaneousFault(t *testing.T) {
	for _, tt := range []struct {
		kind        string
		at          int64 // time of the fault; no operation is in flight then
		wantOverlap bool
	}{
		{"net.reset", 8*s + 10*ms, true},
		{"net.reset", 12*s - 10*ms, false},
		{"net.delay", 8*s + 10*ms, false},
	} {
		st := newHealthyRun()
		st.plan.Expect = nil
		st.plan.Faults[0].Kind = tt.kind
		st.event(run.FaultFired).T = tt.at
		st.event(run.FaultHealed).T = tt.at + ms
		if res := mustJudge(t, st.files(t)); (res.Faults[0].Overlap > 0) != tt.wantOverlap {
			t.Errorf("%+v: %d operations met it: %s", tt, res.Faults[0].Overlap, res.Why)
		}
	}
}
