package net

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// delayedBy returns the samples of one link with the impairment own, on which no probe was lost.
func delayedBy(own wire.Impairment, delays []time.Duration) delaySamples {
	link := linkDelays{quietLink(own, wire.Impairment{}), arrivals{len(delays), delays}}
	return delaySamples{Links: []linkDelays{link}, TotalLinks: 1, Duration: time.Second}
}

// evenDelays returns n evenly spaced delays above from, up to and including to.
func evenDelays(n int, from, to time.Duration) (delays []time.Duration) {
	for i := range n {
		delays = append(delays, from+(to-from)*time.Duration(i+1)/time.Duration(n))
	}
	return delays
}

func TestLongDelayIsVerifiedWithinAFraction(t *testing.T) {
	own := wire.Impairment{Delay: 20 * ms}
	measured := func(delay time.Duration) delaySamples { return delayedBy(own, repeat(100, delay)) }
	onBusyHost := func(delay time.Duration) delaySamples {
		return changed(measured(delay), func(s *delaySamples) { s.WakeupLatencies = busyWakeups() })
	}
	beside := func(other wire.Impairment, delay time.Duration) delaySamples {
		return changed(measured(delay), func(s *delaySamples) { s.Links[0].probedLink = quietLink(own, other) })
	}
	afterBaseline := func(baseline []time.Duration, delay time.Duration) delaySamples {
		return changed(measured(delay), func(s *delaySamples) { s.Links[0].BaselineDelays = baseline })
	}

	checkRows(t, judgeDelay, fault.Dose{"add_ns": 20 * ms}, []row[delaySamples]{
		{"no effect", measured(0), no("p50 0s, expected 20ms (19ms to 21ms) (n=100); tolerance 5% or 300µs")},
		{"shortest", measured(19 * ms), yes("+19ms (requested +20ms); p99 +19ms, sd 0s, n=100 on 1 link")},
		{"too short", measured(19*ms - 1), no("n1>n2: p50")},
		{"longest", measured(21 * ms), yes("")},
		{"too long", measured(21*ms + 1), no("n1>n2: p50")},
		{"longest on a busy host", onBusyHost(22 * ms), yes("")},
		{"too long on a busy host", onBusyHost(22*ms + 1), no("p50")},
		{"too short on a busy host", onBusyHost(19*ms - 1), no("p50")},
		{"the host's delay is subtracted", afterBaseline(repeat(10, 5*ms), 25*ms), yes("latency +20ms")},
		{"no baseline", afterBaseline(nil, 20*ms), no("no probe arrived at baseline")},
		{"another delay is subtracted", beside(wire.Impairment{Delay: 7 * ms}, 27*ms), yes("latency +20ms")},
		{"a limit's delay is subtracted", beside(wire.Impairment{RateBitsPerSec: 106e3}, 28*ms), yes("latency +20ms")},
		{"only the other delay", beside(wire.Impairment{Delay: 20 * ms}, 20*ms), no("p50 0s")},
		{"partitioned", beside(wire.Impairment{Partition: true}, 0), masked("partitions all of its links")},
		{"too few probes", delayedBy(own, repeat(2, 20*ms)), tooShort(2, "only 2 probes in 1s, and each needs 120ms")},
		{"stalled probe", delayedBy(own, nil), tooShort(2, "on 1 link: n1>n2: only 0 probes")},
		{"fewest probes", delayedBy(own, []time.Duration{19 * ms, 20 * ms, 21 * ms}), yes("").with(map[string]any{
			"p50_ns": int64(20e6), "p99_ns": int64(21e6), "max_ns": int64(21e6), "sd_ns": int64(1e6), "n": 3,
			"lost": nil, "reverse_p50_ns": nil, "tcp_conns": nil,
		})},
		{
			"sampled links and the target's connections",
			changed(measured(20*ms), func(s *delaySamples) {
				s.TotalLinks = 600
				s.TCP = tcpSummary{Conns: 2, RTT: 21 * ms, BaselineRTT: ms, Retransmits: 4}
			}),
			yes("1 of 600 links; 2 TCP connections of the target: RTT 21ms (baseline 1ms), 4 retransmits").
				with(map[string]any{"tcp_conns": 2, "tcp_rtt_ns": int64(21e6), "tcp_retrans": 4}),
		},
	})
}

func TestShortDelayIsVerifiedWithinAFloorPlusNoise(t *testing.T) {
	measured := func(delay, hostJitter time.Duration) delaySamples {
		s := delayedBy(wire.Impairment{Delay: 3 * ms}, repeat(100, delay))
		s.Links[0].BaselineDelays = jitteryBaseline(hostJitter)
		return s
	}
	afterJitterFault := func(delay time.Duration) delaySamples {
		s := measured(delay, 0)
		s.Links[0].AtBaseline = wire.Impairment{Delay: 10 * ms, Jitter: ms}
		s.Links[0].BaselineDelays = evenDelays(100, 9*ms, 11*ms)
		return s
	}

	checkRows(t, judgeDelay, fault.Dose{"add_ns": 3 * ms}, []row[delaySamples]{
		{"shortest", measured(2700*us, 0), yes("")},
		{"too short", measured(2700*us-1, 0), no("p50")},
		{"longest", measured(3300*us, 0), yes("")},
		{"too long", measured(3300*us+1, 0), no("p50")},
		{"shortest with host jitter", measured(1700*us, ms), yes("")},
		{"too short with host jitter", measured(1700*us-1, ms), no("p50")},
		{"longest with host jitter", measured(4300*us, ms), yes("")},
		{"too long with host jitter", measured(4300*us+1, ms), no("p50")},
		{"longest with any host jitter", measured(5300*us, 9*ms), yes("")},
		{"too long with any host jitter", measured(5300*us+1, 9*ms), no("p50")},
		{"longest after an uncertain baseline", afterJitterFault(3597 * us), yes("")},
		{"too long after an uncertain baseline", afterJitterFault(3598 * us), no("p50")},
	})
}

func TestDelayBelowTheToleranceMustStillShow(t *testing.T) {
	// The link has a fault-free delay of 5ms.
	measured := func(own wire.Impairment, added time.Duration) delaySamples {
		s := delayedBy(own, repeat(3, 5*ms+added))
		s.Links[0].probedLink = quietLink(own, wire.Impairment{Delay: 5 * ms})
		return s
	}
	short := wire.Impairment{Delay: 200 * us}

	checkRows(t, judgeDelay, fault.Dose{"add_ns": 200 * us}, []row[delaySamples]{
		{"no effect", measured(short, 0), no("p50 0s, less than half of the delay")},
		{"shortest", measured(short, 100*us), yes("")},
		{"too short", measured(short, 100*us-1), no("less than half")},
	})
	checkRows(t, judgeDelay, fault.Dose{"jitter_ns": ms}, []row[delaySamples]{
		{"jitter may shorten a delay", measured(wire.Impairment{Jitter: ms}, -600*us), yes("")},
	})
}

func TestJitterBelowTheToleranceMustStillShow(t *testing.T) {
	// Half of the packets get no delay. Of 400 probes, a tenth should get at least 139µs.
	jitter := wire.Impairment{Jitter: 200 * us}
	ordered := wire.Impairment{Jitter: 200 * us, Ordered: true}
	spread := func(by time.Duration) []time.Duration { return append(repeat(300, 90*us), repeat(100, 90*us+by)...) }
	absent := no("less than half of the jitter")

	checkRows(t, judgeDelay, fault.Dose{"jitter_ns": 200 * us}, []row[delaySamples]{
		{"no effect", delayedBy(jitter, spread(0)), absent},
		{"narrowest", delayedBy(jitter, spread(70*us)), yes("")},
		{"too narrow", delayedBy(jitter, spread(69*us)), absent},
		{"widened by noise", delayedBy(jitter, spread(400*us)), yes("")},
		{"queued behind slower packets", delayedBy(ordered, repeat(400, 70*us)), yes("")},
		{"too fast to have queued", delayedBy(ordered, repeat(400, 69*us)), absent},
	})
}

func TestJitterIsVerifiedQuantileByQuantile(t *testing.T) {
	independent := wire.Impairment{Delay: 20 * ms, Jitter: 10 * ms}
	correlated := wire.Impairment{Delay: 20 * ms, Jitter: 10 * ms, Corr: 0.6}
	ordered := wire.Impairment{Delay: 20 * ms, Jitter: 10 * ms, Ordered: true}
	shifted := func(by time.Duration) []time.Duration { return evenDelays(400, 10*ms+by, 30*ms+by) }

	checkRows(t, judgeDelay, fault.Dose{"add_ns": 20 * ms, "jitter_ns": 10 * ms}, []row[delaySamples]{
		{"no jitter", delayedBy(independent, repeat(400, 20*ms)), no("p2 20ms")},
		{"shortest", delayedBy(independent, shifted(-910*us)), yes("")},
		{"too short", delayedBy(independent, shifted(-930*us)), no("p2 ")},
		{"longest", delayedBy(independent, shifted(1000*us)), yes("")},
		{"too long", delayedBy(independent, shifted(1020*us)), no("p2 ")},
		{"longest if correlated", delayedBy(correlated, shifted(1490*us)), yes("")},
		{"too long if correlated", delayedBy(correlated, shifted(1510*us)), no("p2 ")},
	})
	checkRows(t, judgeDelay, fault.Dose{"add_ns": 20 * ms, "jitter_ns": 10 * ms, "order": "keep"}, []row[delaySamples]{
		{"longest if ordered", delayedBy(ordered, repeat(400, 30510*us)), yes("; order: keep")},
		{"too long if ordered", delayedBy(ordered, repeat(400, 30530*us)), no("p2 ")},
	})
}

func TestDelayTraceMayBeReplayedOnlyInPart(t *testing.T) {
	own := wire.Impairment{Trace: wire.EncodeTrace([]time.Duration{10 * ms, 10 * ms, 10 * ms, 30 * ms})}
	checkRows(t, judgeDelay, fault.Dose{"trace": "10ms, 10ms, 10ms, 30ms"}, []row[delaySamples]{
		{"most probes without the peak", delayedBy(own, repeat(1900, 10*ms)), yes("")},
		{"too many probes without the peak", delayedBy(own, repeat(1920, 10*ms)), no("p90 10ms, expected 30ms")},
	})
}

func TestTailOfANearlyConstantDelayIsIgnored(t *testing.T) {
	slowTail := append(repeat(80, 2*ms), repeat(20, 9*ms)...)
	for spread, want := range map[time.Duration]bool{300 * us: true, 301 * us: false} {
		dist := delayDistribution(wire.Impairment{Trace: wire.EncodeTrace([]time.Duration{2 * ms, 2*ms + spread})})
		if why, ok := fitsDistribution(dist, slowTail, 0, false, 0.05, 300*us, noHostNoise); ok != want {
			t.Errorf("spread of %v: fits = %v, want %v: %s", spread, ok, want, why)
		}
	}
}

func TestDelayMustNotLosePackets(t *testing.T) {
	own := wire.Impairment{Delay: 20 * ms}
	losing := func(lost int, others wire.Impairment) delaySamples {
		return delaySamples{Links: []linkDelays{{quietLink(own, others), arrivals{400, repeat(400-lost, 20*ms)}}}}
	}
	onLossyHost := func(lost int) delaySamples {
		return changed(losing(lost, wire.Impairment{}), func(s *delaySamples) { s.Links[0].BaselineLoss.K = 1 })
	}

	checkRows(t, judgeDelay, fault.Dose{"add_ns": 20 * ms}, []row[delaySamples]{
		{"most loss", losing(20, wire.Impairment{}), yes("").with(map[string]any{"lost": 20, "n": 380})},
		{"too much loss", losing(21, wire.Impairment{}), no("21 of 400 probes were lost")},
		{"most loss with a loss fault", losing(83, wire.Impairment{Loss: 0.1}), yes("")},
		{"too much loss with a loss fault", losing(85, wire.Impairment{Loss: 0.1}), no("were lost")},
		{"most loss on a lossy host", onLossyHost(83), yes("")},
		{"too much loss on a lossy host", onLossyHost(85), no("were lost")},
		{"full queue", losing(397, wire.Impairment{RateBitsPerSec: 1e6}), yes("")},
		{"too few arrivals", losing(398, wire.Impairment{RateBitsPerSec: 1e6}), no("2 of 400 probes arrived")},
	})
}

func TestDelayMustSpareTheReverseDirection(t *testing.T) {
	reverse := func(n int, delay time.Duration) delaySamples {
		s := delayedBy(wire.Impairment{Delay: 20 * ms}, repeat(10, 20*ms))
		s.Controls = []controlDelays{{probedLink: quietControl(), Delays: repeat(n, delay)}}
		return s
	}
	addJitter := func(s *delaySamples) { s.Controls[0].BaselineDelays = jitteryBaseline(ms) }
	addDistance := func(s *delaySamples) { s.Controls[0].FaultFree.Delay = 5 * ms }

	checkRows(t, judgeDelay, fault.Dose{"add_ns": 20 * ms}, []row[delaySamples]{
		{"longest", reverse(3, ms), yes("reverse direction +1ms").with(map[string]any{"reverse_p50_ns": int64(1e6)})},
		{"too long", reverse(3, ms+1), no("1 link: n2>n1 should be unaffected")},
		{"too few probes to object", reverse(2, 20*ms), yes("")},
		{"longest with host jitter", changed(reverse(3, 2*ms), addJitter), yes("")},
		{"too long with host jitter", changed(reverse(3, 2*ms+1), addJitter), no("should be unaffected")},
		{"fault-free delay", changed(reverse(3, 5*ms), addDistance), yes("reverse direction +0s")},
	})
}

func TestTopologyDelayIsComparedWithoutABaseline(t *testing.T) {
	measured := func(requested time.Duration, n int, delay time.Duration) topologySamples {
		links := []topologyLink{{n1n2, repeat(n, delay)}}
		return topologySamples{Requested: wire.Impairment{Delay: requested}, Links: links, TotalLinks: 1}
	}
	busy := func(s *topologySamples) { s.WakeupLatencies = busyWakeups() }

	checkRows(t, judgeTopology, nil, []row[topologySamples]{
		{"no effect", measured(20*ms, 3, 0), no("p50 0s, expected 20ms")},
		{"no effect within the floor", measured(200*us, 3, 0), no("p50 0s (n=3)")},
		{"shortest", measured(20*ms, 3, 20*ms), yes("").with(map[string]any{"p50_ns": int64(20e6), "n": 3})},
		{"too short", measured(20*ms, 3, 20*ms-1), no("p50")},
		{"longest", measured(20*ms, 3, 21*ms), yes("latency 21ms (requested 20ms); p99 21ms, n=3 on 1 link")},
		{"too long", measured(20*ms, 3, 21*ms+1), no("p50")},
		{"longest by the floor", measured(ms, 3, 1300*us), yes("")},
		{"too long for the floor", measured(ms, 3, 1300*us+1), no("p50")},
		{"longest on a busy host", changed(measured(20*ms, 3, 22*ms), busy), yes("")},
		{"too long on a busy host", changed(measured(20*ms, 3, 22*ms+1), busy), no("p50")},
		{"too few probes", measured(20*ms, 2, 20*ms), tooShort(1, "only 2 probes arrived")},
		{"stalled probe", measured(20*ms, 0, 0), tooShort(1, "only 0 probes arrived")},
	})
}

func TestFewDelaysMayMissATail(t *testing.T) {
	const ms = time.Millisecond
	want := delayDistribution(wire.Impairment{Delay: 20 * ms, Jitter: 5 * ms})
	for repeats, fits := range map[int]bool{1: true, 5: false} {
		got := slices.Repeat([]time.Duration{19 * ms, 19 * ms, 20 * ms, 21 * ms, 23 * ms, 24 * ms}, repeats)
		if why, ok := fitsDistribution(want, got, 0, false, 0, 0, fault.WakeupJitter(nil)); ok != fits {
			t.Errorf("%d delays: fits = %v: %s", len(got), ok, why)
		}
	}
}
