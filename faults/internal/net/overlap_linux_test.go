package net

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/wire"
)

// TestBaselineUsesTheLongestPeriodWithoutFaultChanges checks that, if another fault changes during a baseline, the
// longest unchanged part is returned together with its impairments.
func TestBaselineUsesTheLongestPeriodWithoutFaultChanges(t *testing.T) {
	l, begin := fault.Link{From: "n1", To: "n2"}, time.Now()
	at := func(ms int) time.Time { return begin.Add(time.Duration(ms) * time.Millisecond) }
	a, b := wire.Impairment{Delay: 5 * testTick}, wire.Impairment{Loss: 0.1}
	bench := &Bench{Bench: &fault.Bench{}}
	bench.linkFaults.Past = map[fault.Link]*fault.Timeline[wire.Impairment]{l: {Changes: []fault.Change[wire.Impairment]{
		{Begun: at(100), Done: at(101), Asked: []wire.Impairment{a}},
		{Begun: at(300), Done: at(302), Asked: []wire.Impairment{a, b}},
		{Begun: at(900), Done: at(901), Asked: nil},
	}}}
	for _, tt := range []struct {
		from, to, start, end, asked int
	}{
		{0, 90, 0, 90, 0},
		{0, 150, 0, 100, 0},
		{50, 250, 101, 250, 1},
		{0, 1000, 302, 900, 2},
		{301, 320, 302, 320, 2},
		{950, 950, 950, 950, 0},
		{400, 400, 400, 400, 2},
	} {
		start, end, asked := bench.longestStablePeriod(l, at(tt.from), at(tt.to))
		if !start.Equal(at(tt.start)) || !end.Equal(at(tt.end)) || len(asked) != tt.asked {
			t.Errorf("in %d..%d: %v..%v, %d asked for; want %d..%d, %d", tt.from, tt.to, start.Sub(begin),
				end.Sub(begin), len(asked), tt.start, tt.end, tt.asked)
		}
	}
}

// TestExpectedLinkDelayIsComputedWithAndWithoutTheFault checks that the meter's own fault is part of the expected total
// and not of the other faults, even if its provider never applied it.
func TestExpectedLinkDelayIsComputedWithAndWithoutTheFault(t *testing.T) {
	own, other := wire.Impairment{Delay: 20 * testTick}, wire.Impairment{Delay: 7 * testTick}
	b := &Bench{Bench: &fault.Bench{Bed: fault.Bed{Network: plan.Network{Delay: testTick}}}}
	for _, asked := range [][]wire.Impairment{{own, other}, {other}} {
		others, all := b.composeImpairments(fault.Link{}, asked, own)
		if others.Delay != 8*testTick || all.Delay != 28*testTick {
			t.Errorf("of %v: others %v, all %v; want 8ms and 28ms", asked, others.Delay, all.Delay)
		}
	}
}

// TestPacketLossFaultIsDistinguishedFromBackgroundLoss simulates random packet loss. It also checks that a sample that
// is too small is recognized.
func TestPacketLossFaultIsDistinguishedFromBackgroundLoss(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	rng := rand.New(rand.NewPCG(3, 4))
	for _, tt := range []struct {
		name            string
		own, other      float64
		n               int
		distinguishable bool
	}{
		{"no other loss", 0.05, 0, 500, true},
		{"equal loss from another fault", 0.05, 0.05, 4000, true},
		{"much higher loss from another fault", 0.01, 0.3, 4000, false},
		{"much higher loss from another fault, with many probes", 0.01, 0.3, 200_000, true},
	} {
		m := &packetEffectMeter{effect: effectLost}
		m.baselineLoss = []proportion{{0, 1000}}
		m.impairments = []linkImpairments{{
			others:   wire.Impairment{Loss: tt.other},
			combined: wire.Compose(wire.Impairment{Loss: tt.own}, wire.Impairment{Loss: tt.other}),
		}}
		e := m.expectedRatesFor(0, tt.n)
		if e.distinguishable() != tt.distinguishable {
			t.Errorf("%s: tells = %v, want %v (%+v)", tt.name, e.distinguishable(), tt.distinguishable, e)
		}
		if !tt.distinguishable {
			continue
		}
		const rounds = 300
		wrong := 0
		for range rounds {
			with, without := 0, 0
			for range tt.n {
				if rng.Float64() < e.withFault {
					with++
				}
				if rng.Float64() < e.withoutFault {
					without++
				}
			}
			if !e.indicatesFault(float64(with)/float64(tt.n)) || e.indicatesFault(float64(without)/float64(tt.n)) {
				wrong++
			}
		}
		if wrong > rounds/10 {
			t.Errorf("%s: %d of %d are taken for the other", tt.name, wrong, rounds)
		}
	}
}

// TestPacketLossVerdictCombinesSamplesFromAllLinks uses links that each have too few probes for a
// conclusion, but enough probes together.
func TestPacketLossVerdictCombinesSamplesFromAllLinks(t *testing.T) {
	m := &packetEffectMeter{effect: effectLost}
	m.baselineLoss = []proportion{{0, 100}}
	m.impairments = []linkImpairments{{combined: wire.Impairment{Loss: 0.01}}}
	const n = 400
	var sum expectedRates
	for i := range 6 {
		e := m.expectedRatesFor(0, n)
		if bad, few := e.evaluate(proportion{0, n}, "lost"); bad != "" || few == "" {
			t.Errorf("one link: %q, %q; want too few", bad, few)
		}
		sum = sum.merge(i*n, e, n)
	}
	if bad, few := sum.evaluate(proportion{0, 6 * n}, "lost"); bad == "" || few != "" {
		t.Errorf("all links: %q, %q; want that nothing is lost", bad, few)
	}
	if bad, few := sum.evaluate(proportion{20, 6 * n}, "lost"); bad+few != "" {
		t.Errorf("all links, of which some lose: %q, %q", bad, few)
	}
	if one := m.expectedRatesFor(0, 6*n); math.Abs(sum.stdErrWith-one.stdErrWith) > 1e-9 {
		t.Errorf("the error of six links is %v, of one with as many probes %v", sum.stdErrWith, one.stdErrWith)
	}
}

// TestTimeBetweenRateLimitedPacketsIsEstimatedCorrectlyDespiteJitter checks that the mean slope of the arrival times of
// many packet trains is right, although jitter makes each single train unreliable.
func TestTimeBetweenRateLimitedPacketsIsEstimatedCorrectlyDespiteJitter(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	const gap, jitter, trains = 1.2e6, 5e6, 200
	var mean float64
	for range trains {
		var run []probeRecord
		for i := range 10 {
			d := probeRecord{arrivedWall: time.Duration(20e6 + gap*float64(i) + jitter*(2*rng.Float64()-1))}
			if i == 4 { // lost before the rate limit, so the next packet took its place in the queue
				run = append(run, probeRecord{})
			}
			run = append(run, d)
		}
		s, ok := fitPacketGap(run)
		if !ok {
			t.Fatal("no slope")
		}
		mean += s / trains
	}
	if math.Abs(mean-gap) > 0.1*gap {
		t.Errorf("%.0f ns from packet to packet, want %.0f", mean, gap)
	}
	if _, ok := fitPacketGap(make([]probeRecord, 10)); ok {
		t.Error("a train that did not arrive has a slope")
	}
}
