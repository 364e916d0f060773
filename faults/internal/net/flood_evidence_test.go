package net

import (
	"testing"
	"time"

	"brownout/faults/internal/fault"
)

func TestFloodMustReachItsReceivers(t *testing.T) {
	// The receiver got 1 Mbit/s at the baseline.
	receiving := func(rate, capacity float64) floodSamples {
		return floodSamples{
			Receivers: []floodReceiver{{Name: "n2", BaselineRate: 1e6, FloodRate: rate}},
			Links:     []floodedLink{{n1n2, 0, ms, arrivals{4, []time.Duration{2 * ms, 3 * ms, 4 * ms}}}},
			Capacity:  capacity,
			SentRate:  12e6,
		}
	}
	limited := func(s *floodSamples) { s.Links[0].Limit = 5e6 }
	twoLinks := func(s *floodSamples) { s.Links = repeat(2, s.Links[0]) }
	stalled := func(s *floodSamples) { s.Links[0].arrivals = arrivals{} }

	checkRows(t, judgeFlood, fault.Dose{"limit_bits_per_s": 10e6}, []row[floodSamples]{
		{"no effect", receiving(1e6, 1e9), no("n2 received 0 bit/s of flood traffic (expected 10 Mbit/s)")},
		{"least", receiving(9e6, 1e9), yes("flood 8 Mbit/s (requested 10 Mbit/s)").with(map[string]any{
			"bits_per_s": 8e6, "asked_bits_per_s": 10e6, "sent_bits_per_s": 12e6, "capacity_bits_per_s": 1e9,
			"p50_ns": int64(2e6), "p99_ns": int64(3e6), "lost_percent": 25.0, "n": 4, "taken_percent": nil,
		})},
		{"too little", receiving(8.99e6, 1e9), no("received 7.99 Mbit/s")},
		{"too little at the capacity", receiving(8.99e6, 10e6), no("received 7.99 Mbit/s")},
		{"least if saturated", receiving(4e6, 5e6), yes("uses 80% of").with(map[string]any{"taken_percent": 80.0})},
		{"too little if saturated", receiving(3.99e6, 5e6), no("(expected 5 Mbit/s)")},
		{"a limit since the baseline", changed(receiving(4e6, 1e9), limited), yes("link capacity 5 Mbit/s")},
		{"least on two links", changed(receiving(17e6, 1e9), twoLinks), yes("(requested 20 Mbit/s)")},
		{"too little on two links", changed(receiving(16.99e6, 1e9), twoLinks), no("(expected 20 Mbit/s)")},
		{"stalled probe", changed(receiving(11e6, 1e9), stalled), yes("0 of 0 probes lost")},
	})
}

func TestFloodIsHealedWhenTrafficDrops(t *testing.T) {
	// The request was 1 Mbit/s on each link.
	rates := func(baseline, flood, healed float64) floodHealSamples {
		return floodHealSamples{[]floodReceiver{{"n2", baseline, flood, healed}}, 1e6}
	}
	checkHealRows(t, judgeFloodHeal, []row[floodHealSamples]{
		{"the flood outlasts the heal", rates(1e6, 20e6, 20e6), no("n2 still receives 20 Mbit/s")},
		{"most", rates(1e6, 20e6, 11e6), yes("has dropped")},
		{"too much", rates(1e6, 20e6, 11.01e6), no("still receives")},
		{"a small flood outlasts the heal", rates(0, 1e6, 1e6), no("still receives 1 Mbit/s")},
		{"half of a small flood", rates(1e6, 2e6, 1.5e6), yes("")},
		{"over half of a small flood", rates(1e6, 2e6, 1.51e6), no("still receives")},
		{"the target has sent more since the baseline", rates(0, 2e6, 1e6), yes("")},
		{"the flood never arrived", rates(1e6, 1e6, 1.49e6), yes("")},
		{"within the target's noise", rates(3e6, 4e6, 3.75e6), yes("")},
		{"beyond the target's noise", rates(3e6, 4e6, 3.76e6), no("still receives")},
		{"most for a busy target", rates(15e6, 20e6, 16e6), yes("")},
		{"too much for a busy target", rates(15e6, 20e6, 16.01e6), no("still receives")},
	})
}
