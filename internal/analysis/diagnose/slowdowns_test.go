package diagnose

import (
	"math"
	"testing"

	"brownout/internal/run"
)

func slowSpansFromLatency(o *Observed) (out []span) {
	severe, moderate := o.slowPeriods()
	for _, g := range groupIntoCandidates(nil, severe, moderate) {
		out = append(out, g.span)
	}
	return out
}

// The slowdown lasts from 10 s to 16 s, and no node metric changes.
func TestSlowPeriodsAreFoundFromClientLatencyAlone(t *testing.T) {
	for _, tt := range []struct {
		name  string
		world syntheticRun
		late  int // one in this many operations takes 60 ms longer; 0 for none
		found bool
	}{
		{"nothing", syntheticRun{}, 0, false},
		{"all requests much slower", syntheticRun{writeDelay: 20e6, readDelay: 20e6}, 0, true},
		{"writes about 50 percent slower", syntheticRun{writeDelay: 1e6}, 0, true},
		{"writes about 10 percent slower", syntheticRun{writeDelay: 2e5}, 0, false},
		{"one request in 25 is very slow", syntheticRun{}, 25, true},
		{"one request in 1000 is very slow", syntheticRun{}, 1000, false},
	} {
		o := tt.world.observations()
		for i := range o.ops {
			if op := &o.ops[i]; tt.late > 0 && i%tt.late == 0 && op.due >= faultStart && op.due < faultEnd {
				op.bits += 60e6 << latencyShift
			}
		}
		got := slowSpansFromLatency(o)
		if !tt.found {
			if len(got) > 0 {
				t.Errorf("%s: %v, want none", tt.name, got)
			}
			continue
		}
		if len(got) != 1 || math.Abs(float64(got[0].from-faultStart)) > 1e9 ||
			math.Abs(float64(got[0].to-faultEnd)) > 1e9 {
			t.Errorf("%s: %v, want one from %v to %v", tt.name, got, faultStart, faultEnd)
		}
	}
}

// TestPeriodOfFailedWritesIsNeverUsedAsBaseline checks that a store that refuses all writes from 10 s on counts as slow for all
// that time, even though that is most of the run.
func TestPeriodOfFailedWritesIsNeverUsedAsBaseline(t *testing.T) {
	o := syntheticRun{}.observations()
	for i := range o.ops {
		if op := &o.ops[i]; op.hasFlag(flagWrite) && op.due >= faultStart {
			op.bits &^= flagOK
		}
	}
	much := slowSpansFromLatency(o)
	if len(much) != 1 || math.Abs(float64(much[0].from-faultStart)) > 1e9 ||
		math.Abs(float64(much[0].to-runEnd)) > 1e9 {
		t.Errorf("%v, want one from %v to %v", much, faultStart, runEnd)
	}
	if d := o.Diagnose(Options{}); d.Answer != run.Unclear {
		t.Errorf("%s: %s, want a slowdown although latency did not rise", d.Answer, d.Text)
	}
}

func TestIdleRunHasNoSlowPeriods(t *testing.T) {
	for _, ops := range [][]packedOp{nil, {{1e9, 1e9 << latencyShift}}} {
		o := &Observed{ops: ops, nodes: map[string]nodeMetrics{}, end: runEnd}
		if got := slowSpansFromLatency(o); len(got) > 0 {
			t.Errorf("%d operations: %v", len(ops), got)
		}
	}
}
