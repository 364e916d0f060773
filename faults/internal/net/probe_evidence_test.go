package net

import (
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

func TestProbesMustShowTheFaultOnSelectedPacketsOnly(t *testing.T) {
	probes := func(effect packetEffect, requested wire.Impairment, s streamSample) probeSamples {
		s.Link, s.IsSelected = n1n2, true
		return probeSamples{Effect: effect, Requested: requested, Streams: []streamSample{s}}
	}
	delayed := func(by time.Duration) probeSamples {
		return probes(effectDelayed, wire.Impairment{Delay: 100 * ms}, streamSample{Delays: repeat(3, by)})
	}
	limited := func(to float64) probeSamples {
		return probes(effectLimited, wire.Impairment{RateBitsPerSec: 1e6}, streamSample{Rates: repeat(3, to)})
	}
	lost := func(k, n int) probeSamples {
		return probes(effectLost, wire.Impairment{Loss: 0.25}, streamSample{Affected: proportion{k, n}})
	}
	bothWays := func(s *probeSamples) {
		s.Streams = append(s.Streams, streamSample{Link: n2n1, Delays: s.Streams[0].Delays})
	}
	silentMTU := probes(effectDropped, wire.Impairment{Partition: true, TooBig: 576}, streamSample{Affected: proportion{20, 20}})

	checkRows(t, judgeProbes, nil, []row[probeSamples]{
		{"shortest delay", delayed(95 * ms), yes("+95ms")},
		{"too short", delayed(94 * ms), no("expected 100ms")},
		{"too long", delayed(106 * ms), no("expected 100ms")},
		{"no delay", delayed(0), no("not delayed")},
		{"both ways", changed(delayed(100*ms), bothWays), no("n2>n1: probes that should be unaffected")},
		{"lowest rate", limited(0.91e6), yes("910 kbit/s")},
		{"too slow", limited(0.89e6), no("tolerance")},
		{"too fast", limited(1.11e6), no("not limited")},
		{"loss", lost(20, 80), yes("25% of packets lost")},
		{"too few", lost(20, 79), tooShort(1, "only 79 probes")},
		{"too little loss", lost(150, 1000), no("150 of 1000")},
		{"no ICMP", silentMTU, no("no ICMP message")},
	})
	checkHealRows(t, judgeProbesHeal, []row[probeSamples]{
		{"healed", delayed(49 * ms), yes("")},
		{"still slow", delayed(50 * ms), no("still delayed")},
		{"nothing arrives", lost(0, 0), no("")},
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
