package diagnose

import (
	"testing"
)

// probedPeriod returns the period from 1 s to 6 s, in which n1 sends a probe to n2 every 100 ms. delayOf returns the
// delay of the probe with the given number in ns, or a negative value if that probe is lost.
func probedPeriod(delayOf func(probe int) int64) *period {
	sent := &series{isCounter: true}
	arrived := &series{isCounter: true}
	delay := &series{isProbeDelay: true}
	count := 0.0
	for i := range 100 {
		now := int64(i) * probeInterval
		for probe := range i {
			if d := delayOf(probe); d >= 0 && int64(probe)+d/probeInterval+1 == int64(i) {
				count++
				delay.add(now, float64(d))
			}
		}
		sent.add(now, float64(i+1))
		arrived.add(now, count)
	}
	metrics := nodeMetrics{"link.to_n2_sent": sent, "link.to_n2_arrived": arrived, "link.to_n2_ns": delay}
	return &period{observed: &Observations{nodes: map[string]nodeMetrics{"n1": metrics}}, Span: secs(1, 6)}
}

func TestLinkIsPartitionedOnlyIfNoProbeArrives(t *testing.T) {
	loseIf := func(isLost func(probe int) bool) func(int) int64 {
		return func(probe int) int64 { return -int64(btoi(isLost(probe))) }
	}
	for _, tt := range []struct {
		name    string
		delayOf func(probe int) int64
		want    int64
	}{
		{"a healthy link", loseIf(func(int) bool { return false }), 0},
		{"cut for 2 s", loseIf(func(i int) bool { return i >= 20 && i < 40 }), 2e9},
		{"cut until the end of the run", loseIf(func(i int) bool { return i >= 20 }), 4e9},
		{"cut twice", loseIf(func(i int) bool { return i >= 20 && i < 50 && i/10 != 3 }), 2e9},
		{"four of five probes are lost", loseIf(func(i int) bool { return i%5 != 0 }), 0},
		{"a long burst among random loss", loseIf(func(i int) bool { return i%4 == 0 || i/10 == 3 }), 0},
		{"a delay of 2 s begins", func(i int) int64 { return 2e9 * int64(btoi(i >= 20)) }, 0},
	} {
		l := probedPeriod(tt.delayOf).readLinks()[newLinkEnds("n1", "n2")]
		assertEqual(t, tt.name, l.cutFor, [2]int64{tt.want, 0})
		assertEqual(t, tt.name+": partitioned", l.isPartitioned(), tt.want > 0)
	}
}

func TestPartitionIsDescribedByItsSidesAndDirection(t *testing.T) {
	both := linkStats{cutFor: [2]int64{3e9, 3e9}}
	up := linkStats{cutFor: [2]int64{3e9, 0}}
	down := linkStats{cutFor: [2]int64{0, 3e9}}
	type links = map[linkEnds]linkStats
	for want, cutLinks := range map[string]links{
		"between n1 and n2":       {{"n1", "n2"}: both, {"n1", "n3"}: {}},
		"between n2 and {n1, n3}": {{"n1", "n2"}: both, {"n2", "n3"}: both},
		"between {n1, n2} and {n3, n4}": {
			{"n1", "n3"}: both, {"n1", "n4"}: both, {"n2", "n3"}: both, {"n2", "n4"}: both,
		},
		"from n1 to {n2, n3} (one way)": {{"n1", "n2"}: up, {"n1", "n3"}: up},
		"from {n2, n3} to n1 (one way)": {{"n1", "n2"}: down, {"n1", "n3"}: down},

		"between n1 and n2, from n3 to n1 (one way)": {{"n1", "n2"}: both, {"n1", "n3"}: down},
	} {
		assertEqual(t, want, (&period{links: cutLinks}).partitionSides(), want)
	}
}
