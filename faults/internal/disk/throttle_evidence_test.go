package disk

import (
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
)

// throttled returns the samples of one node under [iops100], with a busy phase at each of the rates.
func throttled(rates ...int) throttleSamples {
	n := throttleNode{Node: "n1", InFlight: sec}
	for phase, rate := range rates {
		start := time.Duration(phase) * 3 * sec
		n.Completions = slices.Concat(n.Completions, times(rate, start), times(1, start+sec))
	}
	return throttleSamples{
		rateLimit: iops100, OpSize: 1, Busy: sec, Idle: 2 * sec, Measured: sec, Nodes: []throttleNode{n},
	}
}

func TestThrottledProbeReachesTheLimitButDoesNotExceedIt(t *testing.T) {
	withNode := func(s throttleSamples, ops float64) throttleSamples {
		s.Nodes[0].Own = nodeIO{Amount: ops, Time: sec}
		return s
	}
	slowDisk := throttled(100)
	slowDisk.BaselineRate = 107
	checkFault(t, judgeThrottle, nil, []row[throttleSamples]{
		{"no effect", throttled(1000), no("above the limit")},
		{"8 % above", throttled(108), yes("over 109 probe operations").with(values{"ops_per_s": 108.0, "n": 109})},
		{"9 % above", throttled(109), no("above the limit")},
		{"8 % below", throttled(92), yes("")},
		{"9 % below", throttled(91), no("below the limit").with(values{"ops_per_s": 91.0})},
		{"unused budget in the first phase", throttled(300, 100), yes("rate 100")},

		{"the node saturates the limit", withNode(throttled(), 92), yes("").with(values{"ops_per_s": 92.0})},
		{"the node needs less", withNode(throttled(100), 91), yes("").with(values{"ops_per_s": 100.0})},
		{"the node has submitted more", withNode(throttled(100), 300), yes("rate 100")},

		{"the disk is as slow as the limit", slowDisk, noEffect(run.CauseLimitNotReached, "no effect")},
		{"two operations", throttled(1), tooShort("only 2").needing(6 * sec)},
		{"stalled probe", throttled(), tooShort("running for 1s").with(values{"n": 0, "ops_per_s": nil})},
	})

	if got := throttled(100, 300, 200).peakRate(); got != 300 {
		t.Errorf("peak rate %v, want 300", got)
	}
}

func TestThrottledRateIsMeasuredFromBatchToBatch(t *testing.T) {
	for _, tt := range []struct {
		name        string
		completions []time.Duration
		want        []float64
	}{
		{"three operations", []time.Duration{0, ms, 500 * ms}, []float64{40}},
		{"all at once", []time.Duration{0, 0, 0}, nil},
		{"two gaps", []time.Duration{0, 490 * ms, 500 * ms, sec, sec}, []float64{40}},
		{"three gaps", []time.Duration{0, 500 * ms, 511 * ms, sec, sec, sec}, []float64{40}},
		{"two phases", []time.Duration{0, 0, sec, 2001 * ms, 2001 * ms, 2501 * ms}, []float64{20, 40}},
	} {
		s := throttleSamples{OpSize: 10, Idle: 2 * sec}
		if got := s.phaseRates(throttleNode{Completions: tt.completions}); !slices.Equal(got, tt.want) {
			t.Errorf("%s: rates %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestCgroupLimitThatTheNodeNeverReachesIsMarked(t *testing.T) {
	underLoad := func(probeRate int, busiestSlice float64) throttleSamples {
		s := throttled(probeRate)
		s.InRealRun = true
		s.Nodes[0].Own = nodeIO{Amount: 10, Time: sec, BusiestSlice: busiestSlice}
		return s
	}
	for busiestSlice, want := range map[float64]bool{1: true, 0.99: false} {
		if r, _, _ := judgeThrottle(underLoad(100, busiestSlice), nil); r.Values[run.LimitReachedKey] != want {
			t.Errorf("with %v operations in a slice: %v", busiestSlice, r.Values)
		}
	}
	checkFault(t, judgeThrottle, nil, []row[throttleSamples]{
		{"a wrong limit comes first", underLoad(200, 0), no("above the limit")},
	})
}
