package net

import (
	"math"
	"testing"
	"time"

	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/run"
	"brownout/internal/wire"
)

// emulate returns the evidence of n packets of 1000 bytes, one every gap. The link emulator claims to enforce requested
// and others, but applies actual in place of requested.
func emulate(effect packetEffect, requested, actual, others wire.Impairment, n int, gap time.Duration) packetEvidence {
	const virtioHeader = 10
	e := wire.New(7, 1<<30)
	e.Set(0, 1, wire.Compose(actual, others), 1)
	for i := range time.Duration(n) {
		e.Push(0, 1, e.Alloc(virtioHeader+1000), 1+i*gap)
	}
	for due, ok := e.Next(); ok; due, ok = e.Next() {
		f, _ := e.Pop(due)
		e.RecordSent(&f, due)
	}

	tally := e.Tally(0, 1, 0)
	tally.Impairment = wire.Compose(requested, others)
	l := linkEvidence{Link: n1n2, WasRequested: true}
	l.addTally(linkTally{Tally: wire.Tally{Since: tally.Since}})
	l.addTally(linkTally{tally, others, time.Time{}.Add(time.Duration(n) * gap)}) // a second reading replaces the first
	l.setOffered(wire.Transfer{Bytes: l.tallyBytes, Time: time.Duration(n) * gap})
	return packetEvidence{Effect: effect, Requested: requested, Links: []linkEvidence{l}, TotalLinks: 1}
}

func TestEmulatorThatAppliesHalfOfAFaultIsCaught(t *testing.T) {
	type imp = wire.Impairment
	for _, tt := range []struct {
		effect      packetEffect
		whole, half imp
		packets     int
		summary     string
	}{
		{effectDelayed, imp{Delay: 50 * ms}, imp{Delay: 25 * ms}, 1, "latency +50ms (requested +50ms)"},
		{effectDelayed, imp{Delay: 20 * ms, Jitter: 10 * ms}, imp{Delay: 10 * ms, Jitter: 10 * ms}, 500, "500 packets"},
		{effectLimited, imp{RateBitsPerSec: 1e6}, imp{RateBitsPerSec: 2e6}, 1, "1 Mbit/s (read back)"},
		{effectLimited, imp{RateBitsPerSec: 1e6}, imp{RateBitsPerSec: 2e6}, 1000, "1 Mbit/s (requested 1 Mbit/s)"},
		{effectLost, imp{Loss: 0.2}, imp{Loss: 0.1}, 2000, "lost (requested 20%)"},
		{effectLost, imp{LossEvery: 4}, imp{LossEvery: 8}, 2000, "500 of 2000"},
		{effectDuplicated, imp{Duplicate: 0.2}, imp{Duplicate: 0.1}, 2000, "duplicated (requested 20%)"},
		{effectReordered, imp{Reorder: 0.2, Delay: ms}, imp{Reorder: 0.1, Delay: ms}, 2000, "reordered (requested 20%)"},
		{effectCorrupted, imp{Corrupt: 0.2}, imp{Corrupt: 0.1}, 2000, "corrupted (requested 20%)"},
	} {
		for _, others := range []imp{{}, {Delay: 30 * ms, RateBitsPerSec: 5e6, QueueBytes: 1 << 30}} {
			checkRows(t, judgePackets, nil, []row[packetEvidence]{
				{string(tt.effect), emulate(tt.effect, tt.whole, tt.whole, others, tt.packets, ms), yes(tt.summary)},
				{"half " + string(tt.effect), emulate(tt.effect, tt.whole, tt.half, others, tt.packets, ms), no("n1>n2: ")},
			})
		}
	}
}

func TestPacketFaultNeedsItsSettingOnItsLinksOnly(t *testing.T) {
	delay := wire.Impairment{Delay: ms}
	idle := func(change func(*packetEvidence)) packetEvidence {
		return changed(emulate(effectDelayed, delay, delay, wire.Impairment{}, 0, ms), change)
	}
	missed := no("sent no UDP packets")
	missed.Cause = run.CauseNoAffectedCall
	udp := targetTraffic{Filter: wire.Filter{Protocol: wire.UDP}, InRealRun: true}

	checkRows(t, judgePackets, nil, []row[packetEvidence]{
		{"idle", idle(func(*packetEvidence) {}), yes("+1ms (read back)").with(map[string]any{run.ReadBackKey: true})},
		{"never set", idle(func(s *packetEvidence) { s.Links[0].WasRequested = false }), no("never had")},
		{"changed", idle(func(s *packetEvidence) { s.Links[0].Mismatch = "another" }), no("n1>n2: another")},
		{"elsewhere too", idle(func(s *packetEvidence) { s.Stray = "n2>n1" }), no("n2>n1")},
		{"always cut", idle(func(s *packetEvidence) { s.Links[0].Tallies = nil }), masked("no packet reached it")},
		{"wrong filter", idle(func(s *packetEvidence) { s.Target = udp }), missed},
	})
}

func TestBandwidthLimitIsReachedIfPacketsWaitOrAreDropped(t *testing.T) {
	// Each packet has 8000 bits.
	wired := func(limit, otherLimit int64, gap time.Duration) packetEvidence {
		requested := wire.Impairment{RateBitsPerSec: limit}
		return emulate(effectLimited, requested, requested, wire.Impairment{RateBitsPerSec: otherLimit}, 200, gap)
	}
	netem := func(limit int64, gap time.Duration, dropped int) packetEvidence {
		s := wired(limit, 0, gap)
		s.Links[0].Tallies = []linkTally{{Tally: wire.Tally{Impairment: s.Requested, QueueDropped: dropped}}}
		s.Links[0].SinceInjection.Seen = 200
		return s
	}
	reached := yes("").with(map[string]any{run.LimitReachedKey: true})
	unreached := yes("").with(map[string]any{run.LimitReachedKey: false, run.LimitUsageKey: "n1>n2 used 500 kbit/s of 17 Mbit/s"})

	checkRows(t, judgePackets, nil, []row[packetEvidence]{
		{"each packet takes 500µs", wired(16e6, 0, 16*ms), reached},
		{"each packet takes less", wired(17e6, 0, 16*ms), unreached},
		{"a short burst", wired(100e6, 0, 1), reached},
		{"behind a lower limit", wired(17e6, 100e3, 16*ms), unreached},
		{"a full queue", wired(1e6, 0, ms), yes("its queue dropped 1")},

		{"netem: each packet takes 500µs", netem(16e6, 16*ms, 0), reached},
		{"netem: each packet takes less", netem(17e6, 16*ms, 0), unreached},
		{"netem: at the limit", netem(16.5e6, ms/2, 0), reached},
		{"netem: drops in a burst", netem(17e6, ms, 3).withQueue(100e3), yes("its queue dropped 3 packets").with(map[string]any{run.LimitReachedKey: true})},
		{"netem: drops far below the limit", netem(17e6, 16*ms, 3), expectation{
			Verdict: evidencetest.No, Cause: run.CauseNetemQueue, Why: "netem dropped 3 packets below the limit",
		}},
	})
}

func (s packetEvidence) withQueue(bytes int64) packetEvidence {
	s.Requested.QueueBytes = bytes
	return s
}

func TestPacketFaultsReportWhatTheEnforcerCounted(t *testing.T) {
	type imp = wire.Impairment
	exactly := func(effect packetEffect, requested, others imp) packetEvidence {
		return emulate(effect, requested, requested, others, 200, 16*ms)
	}
	limit, everyFourth, delay := imp{RateBitsPerSec: 1e6}, imp{LossEvery: 4}, imp{Delay: 5 * ms}

	trace := exactly(effectLimited, limit, imp{})
	trace.FollowsTrace = true
	corrupted := exactly(effectCorrupted, imp{Corrupt: 1}, imp{})
	corrupted.ChecksumErrors = new(190)
	partition := exactly(effectDropped, imp{Partition: true}, imp{})
	partition.OtherLinks = switchCounts{Seen: 30, Dropped: 1}

	type values = map[string]any
	checkRows(t, judgePackets, nil, []row[packetEvidence]{
		{"half a limit", exactly(effectLimited, limit, imp{}), yes("").with(values{"tcp_bits_per_s": 500e3})},
		{"trace", trace, yes("").with(values{"steps": 1, "steps_off": 0})},
		{"delay beside loss", exactly(effectDelayed, delay, everyFourth), yes("").with(values{"lost": 50})},
		{
			"loss beside delay", exactly(effectLost, everyFourth, delay),
			yes("").with(values{"p50_ns": int64(5 * ms), "off_sigmas": 0.0}),
		},
		{"corruption", corrupted, yes("").with(values{"checksum_errors": 190})},
		{"partition", partition, yes("").with(values{"passed": 29, "passed_n": 30})},
	})
}

func TestPacketFaultsLeaveOutWhatTheEnforcerDidNotCount(t *testing.T) {
	type imp = wire.Impairment
	limit, delay, loss := imp{RateBitsPerSec: 1e6}, imp{Delay: 5 * ms}, imp{Loss: 0.5}
	limitedFor := func(length time.Duration, change func(*packetEvidence)) packetEvidence {
		return changed(emulate(effectLimited, limit, limit, imp{}, 1, length), change)
	}
	unchanged := func(*packetEvidence) {}
	onlyUDP := func(s *packetEvidence) { s.Target.Filter.Protocol = wire.UDP }

	halfTheTrace := emulate(effectLimited, limit, imp{RateBitsPerSec: 5e5}, imp{}, 200, ms)
	halfTheTrace.FollowsTrace = true
	lost := emulate(effectLost, loss, loss, imp{}, 400, ms)
	lost.Links[0].Tallies[0].Lost = 210

	type values = map[string]any
	noRate := yes("").with(values{"tcp_bits_per_s": nil})
	checkRows(t, judgePackets, nil, []row[packetEvidence]{
		{"no loss", emulate(effectDelayed, delay, delay, imp{}, 9, ms), yes("").with(values{"lost": nil})},
		{
			"just long enough for a rate", limitedFor(usageInterval, unchanged),
			yes("").with(values{"tcp_bits_per_s": 8000 / usageInterval.Seconds()}),
		},
		{"too short for a rate", limitedFor(usageInterval-1, unchanged), noRate},
		{"only UDP", limitedFor(usageInterval, onlyUDP), noRate},
		{"a wrong step", halfTheTrace, no("").with(values{"steps_off": 1})},
	})

	reading, _, _ := judgePackets(lost, nil)
	if sigmas, _ := reading.Values["off_sigmas"].(float64); math.Abs(sigmas-1) > 0.01 {
		t.Errorf("210 of 400 packets are %v standard errors from a half, want 1", sigmas)
	}
}

func TestPartitionMustDropWhatTheSwitchSees(t *testing.T) {
	dropping := func(dropped int) packetEvidence {
		l := linkEvidence{Link: n1n2, WasRequested: true, Tallies: []linkTally{{}}}
		l.addCounts(switchCounts{Seen: 50}) // before the rule was set
		l.addCounts(switchCounts{Seen: 70, Dropped: dropped})
		return packetEvidence{Effect: effectDropped, Requested: wire.Impairment{Partition: true}, Links: []linkEvidence{l}}
	}
	checkRows(t, judgePackets, nil, []row[packetEvidence]{
		{"all", dropping(20), yes("20 packets dropped").with(map[string]any{"lost_percent": 100.0})},
		{"some are being dropped", dropping(15), yes("")},
		{"too few", dropping(14), no("6 of 20 packets passed")},
	})
}
