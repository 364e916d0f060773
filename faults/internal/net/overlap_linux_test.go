package net

import (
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
	at := func(millis int) time.Time { return begin.Add(time.Duration(millis) * ms) }
	a, b := wire.Impairment{Delay: 5 * ms}, wire.Impairment{Loss: 0.1}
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
	own, other := wire.Impairment{Delay: 20 * ms}, wire.Impairment{Delay: 7 * ms}
	b := &Bench{Bench: &fault.Bench{Bed: fault.Bed{Network: plan.Network{Delay: ms}}}}
	for _, asked := range [][]wire.Impairment{{own, other}, {other}} {
		others, all := b.composeImpairments(fault.Link{}, asked, own)
		if others.Delay != 8*ms || all.Delay != 28*ms {
			t.Errorf("of %v: others %v, all %v; want 8ms and 28ms", asked, others.Delay, all.Delay)
		}
	}
}
