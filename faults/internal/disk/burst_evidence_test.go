package disk

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

// bursts returns the samples of one node whose probe got these rates under [iops100].
func bursts(rates ...float64) burstSamples {
	return burstSamples{
		rateLimit: iops100, MaxPause: 2 * sec, Measured: sec,
		Nodes: []burstNode{{Node: "n1", BurstOps: 12, BurstDuration: sec, ProbeRates: rates, InFlight: sec}},
	}
}

func (s burstSamples) and(other burstSamples) burstSamples {
	s.Nodes = slices.Concat(s.Nodes, other.Nodes)
	return s
}

func TestBurstsReachTheLimitButDoNotExceedIt(t *testing.T) {
	withBaseline := func(rate float64) burstSamples {
		s := bursts(100)
		s.BaselineRate = rate
		return s
	}
	checkFault(t, judgeBursts, nil, []row[burstSamples]{
		{"no effect", bursts(1000), no("n1 got 1000 ops/s, above the limit")},
		{"8 % above", bursts(108), yes("rate 108 ops/s (requested limit 100 ops/s)")},
		{"over 8 % above", bursts(108.1), no("tolerance 8%")},
		{"8 % below", bursts(92, 50).and(bursts(100)), yes("").with(values{"ops_per_s": 92.0, "n": 3})},
		{"over 8 % below", bursts(91.9), no("below the limit").with(values{"ops_per_s": 91.9})},
		{"one fast burst in eleven", bursts(append(times(10, 100.0), 500)...), yes("p90 of 11 bursts, max 500")},
		{"one fast burst in ten", bursts(append(times(9, 100.0), 500)...), no("above the limit")},

		{"baseline 8 % above", withBaseline(108), yes("")},
		{"lower baseline", withBaseline(107.9), noEffect(run.CauseLimitNotReached, "the limit has no effect")},
		{"no burst", bursts(), tooShort("rate not measured").with(values{"n": 0, "ops_per_s": nil})},
		{"one stalled probe", bursts(100).and(bursts()), tooShort("running for 1s").needing(5 * sec)},
	})
}

func TestFastestBurstOfTheSlowestNodeShowsThatALimitIsGone(t *testing.T) {
	checkRows(t, judgeBurstsHeal, []row[burstSamples]{
		{"one fast burst", bursts(100, 200, 100), yes("rate 200")},
		{"one node is still limited", bursts(100).and(bursts(900)), no("rate 100")},
		{"stalled probe", bursts(900).and(bursts()), no("no probe burst completed")},
	})
}

func TestRateNearTheBaselineDoesNotVerifyALimit(t *testing.T) {
	at := func(rate float64) burstSamples {
		return burstSamples{
			rateLimit: rateLimit{Limit: 100, BaselineRate: 110, Unit: "ops"},
			Nodes:     []burstNode{{Node: "n1", ProbeRates: []float64{rate}}},
		}
	}
	checkFault(t, judgeBursts, nil, []row[burstSamples]{
		{"halfway", at(105), yes("")},
		{"nearer to the baseline", at(105.1), noEffect(run.CauseLimitNotReached, "nearer to the baseline")},
	})
}
