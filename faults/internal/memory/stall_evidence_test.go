package memory

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

const ms = time.Millisecond

func stalledNode(nodeGap time.Duration, probeStalls ...time.Duration) stallSample {
	return stallSample{Node: "n1", LongestGap: nodeGap, ProbeStalls: probeStalls, Hits: 4}
}

func TestStallIsVerifiedWithinItsTolerance(t *testing.T) {
	for _, tt := range []struct {
		name           string
		requested, got time.Duration
		want           evidencetest.Want
	}{
		{"no effect", 1000 * ms, 0, no("n=0")},
		{"no effect of a stall as short as the tolerance", 10 * ms, 0, no("n=0")},
		{"5% shorter", 1000 * ms, 950 * ms, yes},
		{"over 5% shorter", 1000 * ms, 950*ms - 1, no("n1: tolerance -50ms +150ms")},
		{"15% longer", 1000 * ms, 1150 * ms, yes},
		{"over 15% longer", 1000 * ms, 1150*ms + 1, no("n1: tolerance -50ms +150ms")},
		{"10ms shorter", 100 * ms, 90 * ms, yes},
		{"over 10ms shorter", 100 * ms, 90*ms - 1, no("n1: tolerance -10ms +20ms")},
		{"20ms longer", 100 * ms, 120 * ms, yes},
		{"over 20ms longer", 100 * ms, 120*ms + 1, no("n1: tolerance -10ms +20ms")},
		{"half the length counts as a stall", 100 * ms, 50 * ms, no("n=1")},
		{"a shorter wait is noise", 100 * ms, 50*ms - 1, no("n=0")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			samples := stallSamples{Length: tt.requested, Nodes: []stallSample{stalledNode(tt.requested, tt.got)}}
			reading, answer, err := judgeStall(samples, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestStallMustAffectEachNodeItself(t *testing.T) {
	stalled := stalledNode(25*ms, 100*ms)
	idle := stalledNode(25*ms-1, 100*ms)
	spared := evidencetest.Want{Verdict: evidencetest.No, Cause: run.CauseNoAffectedCall, Why: "allocated no memory"}

	for _, tt := range []struct {
		name  string
		nodes []stallSample
		want  evidencetest.Want
	}{
		{"a gap of a quarter of the length", []stallSample{stalled}, yes},
		{"a shorter gap", []stallSample{idle}, spared},
		{"one of two nodes is idle", []stallSample{stalled, idle}, spared},
		{"an idle node does not excuse a wrong length", []stallSample{idle, stalledNode(0, 200*ms)}, no("tolerance")},
		{
			"the probe exited",
			[]stallSample{{Node: "n1", ProbeExited: true}},
			evidencetest.Want{
				Verdict: evidencetest.Unknown, Cause: run.CauseProbeStarved,
				Why: "n1: stalls not measured (requested 100ms): n1: the probe process exited",
			},
		},
		{"an exit excuses no other node", []stallSample{{ProbeExited: true}, stalledNode(0)}, no("tolerance")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judgeStall(stallSamples{Length: 100 * ms, Nodes: tt.nodes}, nil)
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestStallReadingHasTheMedianOfAllProbes(t *testing.T) {
	nodes := []stallSample{stalledNode(90*ms, 300*ms, 6*ms, 60*ms, 101*ms), stalledNode(80*ms, 102*ms, 103*ms)}
	want := evidencetest.Want{
		Verdict: evidencetest.Yes,
		Why:     "n1: allocations stalled for 101ms (requested 100ms); p50, n=3; the node's longest gap was 90ms",
		Values: map[string]any{
			"p50_ns": int64(102 * ms), "max_ns": int64(300 * ms), "n": 5,
			"ping_gap_max_ns": int64(80 * ms), "hits": int64(4),
		},
	}

	reading, answer, err := judgeStall(stallSamples{Length: 100 * ms, GapNoun: "gap", Nodes: nodes}, nil)
	want.Check(t, reading, answer, err)
}

func TestStallIsHealedIfNoProcessWaitsForMemory(t *testing.T) {
	alive := innerVerdict{Answer: fault.Answer{Yes: true}, Values: map[string]any{"n": 1}}

	for _, tt := range []struct {
		name string
		node stallHealSample
		want evidencetest.Want
	}{
		{"a wait under 50ms", stallHealSample{ProbeStalls: []time.Duration{50*ms - 1}}, yes},
		{"a wait of 50ms", stallHealSample{ProbeStalls: []time.Duration{6 * ms, 50 * ms}}, no("waited 50ms")},
		{"still waiting", stallHealSample{UnderOOM: true}, no("still waits for memory")},
		{"unreadable", stallHealSample{ReadError: "no such file"}, no("(no such file)")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.want.Values = alive.Values
			reading, answer, err := judgeStallHeal(stallHealSamples{alive, []stallHealSample{tt.node}})
			tt.want.Check(t, reading, answer, err)
		})
	}
}

func TestRecurringStallMayBeASecondLate(t *testing.T) {
	interval := quantity.Spread{Mean: 2000 * ms, Dev: 500 * ms}

	for _, tt := range []struct {
		name  string
		since time.Duration
		want  string
	}{
		{"a second late", 3600 * ms, ""},
		{"over a second late", 3600*ms + 1, "no allocation stall in n1's cgroup for 3.6s (requested every 2s ± 500ms)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := overdueStallReason("n1", tt.since, 100*ms, interval); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
