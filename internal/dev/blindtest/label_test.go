package blindtest

import (
	"math/rand/v2"
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// generateOps returns one minute of operations at 250 per second. slower returns the factor on each operation's
// latency. An operation that takes a second or more has an unknown outcome.
func generateOps(slower func(due int64, kind history.Kind) float64) (ops []history.Op) {
	r := rand.New(rand.NewPCG(1, 2))
	for due := int64(0); due < 60*secondNanos; due += 4e6 {
		kind := history.Put
		if r.IntN(2) == 0 {
			kind = history.Get
		}
		took := int64((1e6 + 1e6*r.ExpFloat64()) * slower(due, kind))
		o := history.Op{Kind: kind, Outcome: history.OK, Due: due, Return: due + took}
		if took >= secondNanos {
			o.Outcome = history.Unknown
		}
		ops = append(ops, o)
	}
	return ops
}

func TestClientImpactIsDetectedOnlyAboveBaselineNoise(t *testing.T) {
	fault := func(due int64) bool { return due >= 40*secondNanos && due < 45*secondNanos }
	for _, tt := range []struct {
		name   string
		slower func(due int64, kind history.Kind) float64
		want   string // the metric that shows the impact; "" for no impact
	}{
		{"no slowdown", func(int64, history.Kind) float64 { return 1 }, ""},
		{"10 percent slower", func(due int64, _ history.Kind) float64 { return 1 + 0.1*float64(btoi(fault(due))) }, ""},
		{"writes take three times as long", func(due int64, kind history.Kind) float64 {
			return 1 + 2*float64(btoi(fault(due) && kind == history.Put))
		}, "p50(put)"},
		{"a few reads are much slower", func(due int64, kind history.Kind) float64 {
			return 1 + 30*float64(btoi(fault(due) && kind == history.Get && due/4e6%25 == 0))
		}, "p99(get)"},
		{"the host slows down before the fault and stays slow", func(due int64, _ history.Kind) float64 {
			return 1 + 0.8*float64(btoi(due >= 38*secondNanos))
		}, ""},
		{"equally slow during the whole run", func(int64, history.Kind) float64 { return 20 }, ""},
	} {
		calm := faultFreeIntervals([]InjectedFault{{Start: 40 * secondNanos, End: 45 * secondNanos}}, 4*secondNanos,
			60*secondNanos)
		got := newClientStats(generateOps(tt.slower), calm, false).measureImpact(40*secondNanos, 45*secondNanos)
		if !got.Measured || got.Felt != (tt.want != "") || (tt.want != "" && got.What != tt.want) {
			t.Errorf("%s: %+v, want %q", tt.name, got, tt.want)
		}
	}
}

func TestLatencySpikeIsDetectedWithOnlyOneFaultFreePeriod(t *testing.T) {
	for factor, want := range map[float64]bool{1: false, 3: false, 100: true} {
		c := newClientStats(generateOps(func(due int64, _ history.Kind) float64 {
			return 1 + (factor-1)*float64(btoi(due >= 3*secondNanos && due < 3*secondNanos+secondNanos/2))
		}), [][2]int64{{2 * secondNanos, 6 * secondNanos}}, false)
		if got := c.hasStall(2*secondNanos, 6*secondNanos); got != want {
			t.Errorf("half a second at %v times the latency: stalled is %v", factor, got)
		}
	}
}

func TestBaselineIntervalsExcludeFaultsAndTheirRecovery(t *testing.T) {
	got := faultFreeIntervals([]InjectedFault{{Start: 14 * secondNanos, End: 19 * secondNanos}, {Start: 16 * secondNanos, End: 21 * secondNanos}, {Start: 26 * secondNanos, End: 30 * secondNanos}}, 4*secondNanos, 41*secondNanos)
	want := [][2]int64{{6 * secondNanos, 10 * secondNanos}, {10 * secondNanos, 14 * secondNanos}, {23 * secondNanos, 26 * secondNanos}, {33 * secondNanos, 37 * secondNanos}, {37 * secondNanos, 41 * secondNanos}}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestImpactOfOverlappingFaultsIsMeasuredSeparately(t *testing.T) {
	slower := func(due int64, _ history.Kind) float64 {
		return 1 + 9*float64(btoi(due >= 40*secondNanos && due < 45*secondNanos))
	}
	truths := []InjectedFault{{Culprit: "disk", Start: 40 * secondNanos, End: 45 * secondNanos}, {Culprit: "cpu", Start: 42 * secondNanos, End: 47 * secondNanos}}
	cases := groupIntoCases("", truths,
		newClientStats(generateOps(slower), faultFreeIntervals(truths, 4*secondNanos, 60*secondNanos), false))
	if len(cases) != 1 || !cases[0].Impact.Felt || !cases[0].Faults[0].Impact.Felt || cases[0].Faults[1].Impact.Felt ||
		!cases[0].Faults[1].Impact.Measured {
		t.Errorf("%+v; want one case in which only the first fault is felt", cases)
	}
}

// A node that exited unexpectedly is missing until it serves again. No generated fault explains that time, so it must
// be excluded from scoring.
func TestUnexpectedNodeDowntimeIsExcludedFromScoring(t *testing.T) {
	p := &plan.Plan{Phases: []plan.Phase{{Name: "baseline", End: 60e9}}}
	ended := func(expected bool) run.Event {
		return run.Event{T: 20 * secondNanos, Type: run.NodeExited, Node: "n3", Data: run.Pack(run.ExitData{Expected: expected, ExitCode: 2})}
	}
	ready := run.Event{T: 30 * secondNanos, Type: run.NodeReady, Node: "n3"}
	for _, tt := range []struct {
		name   string
		events []run.Event
		until  int64 // end of the excluded time; 0 if nothing is excluded
	}{
		{"killed by a fault", []run.Event{ended(true), ready}, 0},
		{"exited unexpectedly", []run.Event{ended(false), ready}, 30 * secondNanos},
		{"exited and never restarted", []run.Event{ended(false)}, 60 * secondNanos},
	} {
		out, no := injectedFaults(p, tt.events)
		if tt.until == 0 {
			if len(out)+len(no) > 0 {
				t.Errorf("%s: %+v, %q; want nothing left out", tt.name, out, no)
			}
			continue
		}
		if len(out) != 1 || len(no) != 1 || out[0].Start != 20*secondNanos || out[0].End != tt.until ||
			out[0].Culprit != "" {
			t.Errorf("%s: %+v, %q; want no case from 20 s to %d ns", tt.name, out, no, tt.until)
		}
	}
}
