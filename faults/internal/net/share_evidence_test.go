package net

import (
	"testing"
	"time"

	"brownout/internal/run"
	"brownout/internal/wire"
)

// affected returns the samples of one link, on which k of n probes showed the effect within ten seconds.
func affected(effect packetEffect, own, others wire.Impairment, k, n int) packetEffectSamples {
	return packetEffectSamples{
		Effect:    effect,
		Requested: max(own.Loss, own.GE.Mean(), own.Corrupt, own.Duplicate, own.Reorder),
		Links:     []linkEffect{{probedLink: quietLink(own, others), Affected: proportion{k, n}}},
		ProbeRate: 400,
		Duration:  10100 * ms,
	}
}

func lossOf(requested float64, lost, sent int) packetEffectSamples {
	return affected(effectLost, wire.Impairment{Loss: requested}, wire.Impairment{}, lost, sent)
}

func TestLossIsVerifiedWithinStandardErrors(t *testing.T) {
	inBursts := func(lost, sent int) packetEffectSamples {
		own := wire.Impairment{GE: wire.GE{ToBad: 0.0125, ToGood: 0.0875, LossBad: 1}}
		return affected(effectLost, own, wire.Impairment{}, lost, sent)
	}
	twoLinks := func(s *packetEffectSamples) { s.Links = repeat(2, s.Links[0]) }
	noBaseline := func(s *packetEffectSamples) { s.Links[0].BaselineDelays = nil }
	brief := func(s *packetEffectSamples) { s.Duration = 50 * ms }
	slowHost := func(s *packetEffectSamples) { s.Links[0].BaselineDelays[0] = time.Second }

	checkRows(t, judgePacketEffect, nil, []row[packetEffectSamples]{
		{"no effect", lossOf(0.1, 0, 10000), no("n1>n2: 0 of 10000 lost (0%), expected 10%, tolerance 1.4")},
		{"least", lossOf(0.1, 861, 10000), yes("8.61% of probes lost (requested 10%); 861 of 10000")},
		{"too little", lossOf(0.1, 859, 10000), no("tolerance")},
		{"most", lossOf(0.1, 1139, 10000), yes("expected 10%, sigma 0.3, 1 link")},
		{"too much", lossOf(0.1, 1141, 10000), no("tolerance")},
		{"least by host noise alone", lossOf(1, 9981, 10000), yes("")},
		{"too little for host noise alone", lossOf(1, 9979, 10000), no("tolerance 0.2")},
		{"most in bursts", inBursts(1846, 10000), yes("")},
		{"too much in bursts", inBursts(1847, 10000), no("tolerance 6")},
		{"no baseline", changed(lossOf(0.1, 100, 1000), noBaseline), no("no probe arrived at baseline")},
		{"values", lossOf(0.5, 40, 64), yes("").with(map[string]any{
			"percent": 62.5, "hits": 40, "n": 64, "expected_percent": 50.0, "sigma_percent": 6.25, "off_sigmas": 2.0,
			"checksum_errors": nil,
		})},

		{"fewest probes", lossOf(0.125, 1, 64), yes("")},
		{"no effect within the tolerance", lossOf(0.125, 0, 64), no("n1>n2: 0 of 64 lost (0%), expected 12.5% with")},
		{"too few probes", lossOf(0.125, 8, 63), tooShort(16, "n1>n2: 63 probes in 10.1s are too few")},
		{"few probes in bursts", inBursts(12, 100), yes("")},
		{"too few probes in bursts", inBursts(6, 50), tooShort(20, "too few")},
		{"too brief to know the probe rate", changed(lossOf(0.125, 1, 10), brief), tooShort(2, "too few")},
		{"stalled probe", lossOf(0.125, 0, 0), tooShort(2, "0 probes")},
		{"stalled probe on a slow host", changed(lossOf(0.125, 0, 0), slowHost), tooShort(4, "0 probes")},
		{"fewest probes on two links", changed(lossOf(0.125, 4, 32), twoLinks), yes("8 of 64")},
		{"no effect on two links", changed(lossOf(0.125, 0, 32), twoLinks), no("2 links: 0 of 64 lost")},
		{"too few probes on two links", changed(lossOf(0.125, 4, 31), twoLinks), tooShort(16, "31 probes")},
	})
}

func TestLossIsDistinguishedFromOtherLoss(t *testing.T) {
	quarter := wire.Impairment{Loss: 0.25}
	twoFaults := func(lost, sent int) packetEffectSamples { return affected(effectLost, quarter, quarter, lost, sent) }
	// The link loses slightly too much, unless the baseline shows that the host loses packets too.
	lostAtBaseline := func(lost int) packetEffectSamples {
		s := lossOf(0.1, 1141, 10000)
		s.Links[0].AtBaseline.Loss = 0.1
		s.Links[0].BaselineLoss = proportion{lost, 10000}
		return s
	}

	checkRows(t, judgePacketEffect, nil, []row[packetEffectSamples]{
		{"closer to both faults", twoFaults(34, 100), yes("")},
		{"closer to the other fault", twoFaults(33, 100), no("expected 43.8% with this fault and 25% without")},
		{"fewest probes", twoFaults(43, 99), yes("")},
		{"too few to distinguish", twoFaults(43, 98), tooShort(16, "too few to distinguish 43.8% from the 25%")},
		{"too few to detect", twoFaults(17, 40), tooShort(37, "too few to detect a rate of 18.8%")},
		{"a fault explains the baseline", lostAtBaseline(1089), no("expected 10%")},
		{"the host loses packets", lostAtBaseline(1091), yes("expected 10.8%, sigma 0.44")},
		{"partitioned", affected(effectLost, quarter, wire.Impairment{Partition: true}, 0, 0), masked("partitions")},
	})
}

func TestLossMustSpareTheReverseDirection(t *testing.T) {
	reverse := func(lost, sent int) packetEffectSamples {
		s := lossOf(0.1, 100, 1000)
		s.Controls = []linkEffect{{probedLink: quietControl(), Affected: proportion{lost, sent}}}
		return s
	}
	lossyHost := func(s *packetEffectSamples) { s.Controls[0].BaselineLoss = proportion{1, 10} }

	checkRows(t, judgePacketEffect, nil, []row[packetEffectSamples]{
		{"most", reverse(50, 1000), yes("")},
		{"too much", reverse(51, 1000), no("n2>n1 should be unaffected: 51 of 1000 probes lost")},
		{"most on a lossy host", changed(reverse(149, 1000), lossyHost), yes("")},
		{"too much on a lossy host", changed(reverse(151, 1000), lossyHost), no("should be unaffected")},
		{"most probes", reverse(7, 10), yes("")},
		{"too many probes", reverse(8, 10), no("should be unaffected")},
	})
}

func TestDuplicationAndReorderingAreVerified(t *testing.T) {
	jitter := wire.Impairment{Delay: 5 * ms, Jitter: ms}
	duplicated := func(k int) packetEffectSamples {
		s := affected(effectDuplicated, wire.Impairment{Duplicate: 0.1}, jitter, k, 10000)
		s.Links[0].BaselineLoss = proportion{1, 10} // neither jitter nor loss duplicates a packet
		return s
	}
	reordered := func(k int, others wire.Impairment) packetEffectSamples {
		return affected(effectReordered, wire.Impairment{Delay: 5 * ms, Reorder: 0.5}, others, k, 10000)
	}

	checkRows(t, judgePacketEffect, nil, []row[packetEffectSamples]{
		{"no duplicates", duplicated(0), no("0 of 10000 duplicated")},
		{"fewest duplicates", duplicated(861), yes("")},
		{"too few duplicates", duplicated(859), no("tolerance 1.4")},
		{"no reordering", reordered(0, wire.Impairment{}), no("0 of 10000 reordered")},
		{"most reordering", reordered(4663, wire.Impairment{}), yes("expected 44.5%")},
		{"too much reordering", reordered(4665, wire.Impairment{}), no("tolerance 2.2")},
		{"reordering under jitter", reordered(4450, jitter), masked("the jitter of another fault")},
	})
}

func TestCorruptionIsVerifiedByChecksumErrors(t *testing.T) {
	corrupted := func(lost, sent int, discarded int64) packetEffectSamples {
		s := affected(effectLost, wire.Impairment{Corrupt: 0.125}, wire.Impairment{}, lost, sent)
		s.Checksums = &checksumSample{Discarded: discarded}
		return s
	}
	undetected := func(s *packetEffectSamples) { s.Links[0].Corrupted = 1 }
	unreadable := func(s *packetEffectSamples) { s.Checksums.Failure = "no counters" }

	checkRows(t, judgePacketEffect, nil, []row[packetEffectSamples]{
		{"no effect", corrupted(0, 64, 0), no("counted only 0 checksum errors")},
		{"fewest errors", corrupted(100, 800, 50), yes("").with(map[string]any{"checksum_errors": int64(50)})},
		{"too few errors", corrupted(100, 800, 49), no("expected 100 corrupted probes, but counted only 49")},
		{"only other traffic was hit", corrupted(0, 64, 4), yes("")},
		{"undetected corruption", changed(corrupted(100, 800, 100), undetected), no("1 probes arrived corrupted")},
		{"unreadable counters", changed(corrupted(100, 800, 0), unreadable), no("no counters")},
	})
}

func TestLossIsHealedBelowHalfItsRate(t *testing.T) {
	after := func(lost, sent int, plannedHits float64) packetEffectHealSamples {
		periods := lossOf(0.125, lost, sent).Links
		return packetEffectHealSamples{Effect: effectLost, Periods: periods, PlannedHits: plannedHits}
	}
	otherLoss := func(s *packetEffectHealSamples) {
		s.Periods[0].probedLink = quietLink(wire.Impairment{Loss: 0.125}, wire.Impairment{Loss: 0.5})
	}
	interrupt := func(s *packetEffectHealSamples) { s.Interrupted = true }

	checkHealRows(t, judgePacketEffectHeal, []row[packetEffectHealSamples]{
		{"the loss outlasts the heal", after(100, 800, 100), no("100 of 800 probes lost")},
		{"most", after(50, 800, 100), yes("").with(map[string]any{"percent": 6.25, "n": 800})},
		{"too much", after(51, 800, 100), no("")},
		{"most with other loss", changed(after(425, 800, 50), otherLoss), yes("")},
		{"too much with other loss", changed(after(426, 800, 50), otherLoss), no("")},
		{"fewest probes", after(0, 64, 100), yes("")},
		{"stalled probe", after(0, 63, 100), unknown(run.CauseProbeStarved, "would hit only 7.9 of 63 probes")},
		{"fewest of few planned probes", after(0, 32, 16), yes("")},
		{"too few of few planned probes", after(0, 31, 16), unknown(run.CauseProbeStarved, "3.9 of 31")},
		{"few probes show the loss", after(4, 31, 16), no("4 of 31")},
		{"no probes", after(0, 0, 16), masked("other faults partition its links")},
		{"out of time", changed(after(0, 0, 16), interrupt), no("0 of 0")},
	})
}

func TestLossOfTheFirstPacketsMustStop(t *testing.T) {
	losing := func(lost, last, sent int) firstLossSamples {
		link := firstLossLink{Link: n1n2, Lost: proportion{lost, sent}, LastLost: last}
		return firstLossSamples{Requested: 10, Links: []firstLossLink{link}}
	}
	beside := func(other wire.Impairment) firstLossSamples {
		return changed(losing(50, 100, 100), func(s *firstLossSamples) { s.Links[0].Others = other })
	}

	checkRows(t, judgeFirstLoss, nil, []row[firstLossSamples]{
		{"no effect", losing(0, 0, 100), no("none of 100 probes lost")},
		{"stalled probe", losing(0, 0, 0), tooShort(1, "no probe had the time to arrive")},
		{"fewest", losing(1, 1, 100), yes("1 of 100 probes lost (requested the first 10 packets); 1 link")},
		{"most", losing(10, 10, 100), yes("").with(map[string]any{"hits": 10, "n": 100})},
		{"too many", losing(11, 11, 100), no("more than the requested 10")},
		{"latest", losing(5, 95, 100), yes("")},
		{"too late", losing(5, 96, 100), no("losses continue up to probe 96 of 100")},
		{"too few probes to see the end", losing(5, 20, 20), yes("")},
		{"enough probes to see the end", losing(5, 21, 21), no("losses continue")},
		{"other loss", beside(wire.Impairment{Loss: 0.5}), masked("another fault drops packets")},
		{"partitioned", beside(wire.Impairment{Partition: true}), masked("another fault drops packets")},
	})
}
