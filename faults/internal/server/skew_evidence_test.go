package server

import (
	"testing"
	"time"

	"brownout/faults/internal/clock"
	"brownout/internal/run"
	"brownout/kvserver"
)

// How a clock was read, as a number of processes.
const byTIME, inProcess = 0, 2

// clockThatGained returns a node whose clock was 7 ms ahead, and gained more within a second. Each sample has the given
// uncertainty.
func clockThatGained(gain, uncertainty time.Duration, processes int) skewedNode {
	first := clock.Sample{When: at(0), Off: 7 * ms, Err: uncertainty, Processes: processes}
	last := clock.Sample{When: at(time.Second), Off: 7*ms + gain, Err: uncertainty, Processes: processes}
	return skewedNode{Name: "n1", Baseline: first, First: first, Last: last}
}

func TestClockMustHaveTheRequestedOffset(t *testing.T) {
	offset := func(got, uncertainty time.Duration, processes int) skewSamples {
		n := clockThatGained(got, uncertainty, processes)
		n.First = n.Last // one sample is enough
		return skewSamples{kvserver.ClockRequest{OffsetNS: int64(100 * ms)}, []skewedNode{n}}
	}
	checkFault(t, judgeSkew, nil, []row[skewSamples]{
		{"no effect", offset(0, 0, byTIME), no("offset 0s (requested 100ms); n=15 TIME replies: n1: tolerance 2ms")},
		{"2 ms more", offset(102*ms, 0, byTIME), yes("").with(values{"off_ns": int64(102 * ms), "n": 15})},
		{"over 2 ms more", offset(102*ms+1, 0, byTIME), no("")},
		{"2 ms less", offset(98*ms, 0, byTIME), yes("")},
		{"over 2 ms less", offset(98*ms-1, 0, byTIME), no("")},
		{"slow replies", offset(112*ms, 5*ms, byTIME), yes("")},
		{"more than they explain", offset(112*ms+1, 5*ms, byTIME), no("tolerance 12ms")},
		{"100 µs more", offset(100100*us, 0, inProcess), yes("read by 2 processes").with(values{"n": 2})},
		{"over 100 µs more", offset(100100*us+1, 0, inProcess), no("tolerance 100µs")},
	})
}

func TestClockMustDriftAtTheRequestedRate(t *testing.T) {
	drift := func(rate float64, gain, uncertainty time.Duration, processes int) skewSamples {
		n := clockThatGained(gain, uncertainty, processes)
		n.Baseline.Off = 0 // the clock has drifted before the first sample
		return skewSamples{kvserver.ClockRequest{Rate: rate}, []skewedNode{n}}
	}
	once := drift(0.5, 0, 0, byTIME)
	once.Nodes[0].Last = once.Nodes[0].First

	checkFault(t, judgeSkew, nil, []row[skewSamples]{
		{"no effect", drift(0.5, 0, 0, byTIME), no("drift +0% (requested +50%) over 1s: n1: tolerance 2.5 percentage")},
		{"5% more", drift(0.5, 525*ms, 0, byTIME), yes("").with(values{"percent": 52.5})},
		{"over 5% more", drift(0.5, 525*ms+1, 0, byTIME), no("")},
		{"5% less", drift(0.5, 475*ms, 0, byTIME), yes("")},
		{"over 5% less", drift(0.5, 475*ms-1, 0, byTIME), no("")},
		{"backwards", drift(-0.5, -525*ms, 0, inProcess), yes("")},
		{"the wrong direction", drift(-0.5, 500*ms, 0, inProcess), no("")},
		{"within 0.05 points", drift(0.002, 2499*us, 0, byTIME), yes("")},
		{"over 0.05 points", drift(0.002, 2501*us, 0, byTIME), no("tolerance 0.05 ")},
		{"no effect of a slow drift", drift(0.0004, 0, 0, byTIME), no("less than half")},
		{"under half of a slow drift", drift(0.0004, 199*us, 0, byTIME), no("less than half")},
		{"over half of a slow drift", drift(0.0004, 201*us, 0, byTIME), yes("")},
		{"slow replies may hide it", drift(0.5, 0, 250*ms, byTIME), unknown(run.CauseTooShort, "uncertainty")},
		{"no floor inside processes", drift(0.002, 2101*us, 0, inProcess), no("tolerance 0.01 ")},
		{"slow replies", drift(0.5, 800*ms, 150*ms, byTIME), yes("")},
		{"more than they explain", drift(0.5, 800*ms+1, 150*ms, byTIME), no("tolerance 30 ")},
		{"uncertain by half", drift(0.5, 500*ms, 125*ms, inProcess), yes("")},
		{
			"uncertain by over half", drift(0.5, 500*ms, 125*ms+1, inProcess),
			unknown(run.CauseTooShort, "uncertainty").with(values{"needs_for_ns": int64(4 * time.Second)}),
		},
		{"one sample", once, unknown(run.CauseTooShort, "a drift needs two samples")},
	})
}

func TestHealedClockIsBackAtItsBaseline(t *testing.T) {
	checkRows(t, judgeSkewHeal, []row[skewedNode]{
		{"2 ms ahead", clockThatGained(2*ms, 0, byTIME), yes("").with(values{"off_ns": int64(9 * ms)})},
		{"over 2 ms ahead", clockThatGained(2*ms+1, 0, byTIME), no("n1: clock offset is still 9ms")},
		{"100 µs behind", clockThatGained(-100*us, 0, inProcess), yes("")},
		{"over 100 µs behind", clockThatGained(-100*us-1, 0, inProcess), no("tolerance 100µs")},
	})
}

func TestSkewBelowTheToleranceMustShowAndDisappear(t *testing.T) {
	injected := func(got, uncertainty time.Duration) skewSamples {
		n := clockThatGained(got, uncertainty, byTIME)
		return skewSamples{kvserver.ClockRequest{OffsetNS: int64(2 * ms)}, []skewedNode{n}}
	}
	checkFault(t, judgeSkew, nil, []row[skewSamples]{
		{"no effect", injected(0, 0), no("less than half")},
		{"half", injected(ms, 0), yes("")},
		{"slow replies may hide it", injected(0, ms), unknown(run.CauseProbeStarved, "uncertain by 2ms")},
	})

	healed := func(got, uncertainty time.Duration) skewedNode {
		n := clockThatGained(got, uncertainty, byTIME)
		n.HealedOffset = 2 * ms
		return n
	}
	checkRows(t, judgeSkewHeal, []row[skewedNode]{
		{"half remains", healed(ms, 0), no("is still")},
		{"less remains", healed(ms-1, 0), yes("")},
		{"slow replies explain it", healed(2*ms, ms), yes("")},
	})
}
