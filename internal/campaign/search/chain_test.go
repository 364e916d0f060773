package search

import (
	"testing"
	"time"
)

func TestStallMayLastAsLongAsAChainOfOutages(t *testing.T) {
	const outage = 5 * time.Second

	for gap, want := range map[time.Duration]time.Duration{
		0:               2 * outage,
		ElectionGap - 1: 2*outage + ElectionGap - 1,
		ElectionGap:     2 * MaxFaultLength,
	} {
		c := Case{Faults: []Fault{{At: outage + gap, For: outage}, {For: outage}}}
		if got := c.Limits().MaxStall - c.QuietPeriod(); got != want {
			t.Errorf("with a gap of %v, a stall may last %v before the quiet period, want %v", gap, got, want)
		}
	}
}
