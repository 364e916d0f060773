package diagnose

import (
	"math"
	"testing"

	"brownout/internal/run"
)

func clientSpans(o *Observed) (out []span) {
	much, some := o.slowPeriods()
	for _, g := range groups(nil, much, some) {
		out = append(out, g.span)
	}
	return out
}

// TestSlowPeriodsFromClientLatency checks that a slowdown from 10 s to 16 s is found from the clients' latency alone.
func TestWaits(t *testing.T) {
	for _, tt := range []struct {
		name  string
		world world
		late  int // every late-th operation takes 60 ms longer; 0 for none
		found bool
	}{
		{"nothing", world{}, 0, false},
		{"much longer", world{slow: 20e6, reads: 20e6}, 0, true},
		{"typical writes by half", world{slow: 1e6}, 0, true},
		{"typical writes by a tenth", world{slow: 2e5}, 0, false},
		{"a few very late", world{}, 25, true},
		{"one in a thousand", world{}, 1000, false},
	} {
		o := tt.world.observed()
		for i := range o.ops {
			if op := &o.ops[i]; tt.late > 0 && i%tt.late == 0 && op.due >= happens && op.due < ends {
				op.bits += 60e6 << flagBits
			}
		}
		got := clientSpans(o)
		if !tt.found {
			if len(got) > 0 {
				t.Errorf("%s: %v, want none", tt.name, got)
			}
			continue
		}
		if len(got) != 1 || math.Abs(float64(got[0].from-happens)) > 1e9 || math.Abs(float64(got[0].to-ends)) > 1e9 {
			t.Errorf("%s: %v, want one from %v to %v", tt.name, got, happens, ends)
		}
	}
}

// TestFailedWritesNeverBecomeBaseline checks that a store that refuses all writes from 10 s on counts as slow for all
// that time, even though that is most of the run.
func TestFailuresAreNeverUsual(t *testing.T) {
	o := world{}.observed()
	for i := range o.ops {
		if op := &o.ops[i]; op.is(isWrite) && op.due >= happens {
			op.bits &^= isOK
		}
	}
	much := clientSpans(o)
	if len(much) != 1 || math.Abs(float64(much[0].from-happens)) > 1e9 || math.Abs(float64(much[0].to-over)) > 1e9 {
		t.Errorf("%v, want one from %v to %v", much, happens, over)
	}
	if d := o.Diagnose(Options{}); d.Answer != run.Unclear {
		t.Errorf("%s: %s, want a slowdown although latency did not rise", d.Answer, d.Text)
	}
}

func TestAnIdleRunHasNoWaits(t *testing.T) {
	for _, ops := range [][]op{nil, {{1e9, 1e9 << flagBits}}} {
		o := &Observed{ops: ops, nodes: map[string]numbers{}, end: over}
		if got := clientSpans(o); len(got) > 0 {
			t.Errorf("%d operations: %v", len(ops), got)
		}
	}
}
