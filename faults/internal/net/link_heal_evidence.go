package net

import (
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

const (
	maxHealedDelay      = 10 * time.Millisecond // largest delay above the baseline that any healed link may have
	healedDelayFraction = 0.25                  // fraction of the delay of net.delay that may remain after its heal
	minHealProbes       = 2                     // smallest expected number of arrivals that allows a conclusion
	healArrivalFraction = 0.5                   // more than this fraction of the expected probes must arrive
)

// delayHealTolerance returns how far above its baseline a link's latency may be after a delay was healed.
func delayHealTolerance(delay time.Duration) time.Duration {
	return min(fault.Tolerance(delay, healedDelayFraction, delayAbsTolerance), maxHealedDelay)
}

// linkHealSamples are the samples of links after the heal of a fault that delayed or dropped their packets.
type linkHealSamples struct {
	Links       []healedLink
	Tolerance   time.Duration // how far above the baseline the median delay may be, without host noise
	Interrupted bool          // whether the check ran out of time
}

type healedLink struct {
	probedLink
	Periods []periodArrivals
}

// A periodArrivals holds the probes of a period in which the other faults on a link did not change.
type periodArrivals struct {
	Impairment wire.Impairment
	arrivals
}

// judgeLinkHeal checks that probes arrive again, and that their median delay is back at the baseline. It allows for
// the other faults that were on the link when each probe was sent.
func judgeLinkHeal(s linkHealSamples) (fault.Reading, fault.Answer, error) {
	var all []time.Duration
	for _, l := range s.Links {
		total := l.sumPeriods()
		arrived := len(total.addedDelays)
		if total.expectedArrivals < minHealProbes && !s.Interrupted {
			return fault.AnswerUnknown(run.CauseOtherFault, map[string]any{"n": arrived},
				"%s: other faults partition it or change it too often: of %d probes only %.0f were usable",
				l.Link, total.sent, total.expectedArrivals)
		}

		median := stats.Quantile(total.addedDelays, 0.5)
		values := map[string]any{"p50_ns": int64(median), "n": arrived}
		if float64(arrived) <= healArrivalFraction*total.expectedArrivals {
			return fault.AnswerNo(values, "%s: %d of %d probes arrived", l.Link, arrived, total.sent)
		}

		tolerance := s.Tolerance + l.noiseTolerance() + medianUncertainty(total.maxJitter, arrived)
		if median > tolerance {
			return fault.AnswerNo(values, "%s: latency is still %s above baseline (p50, n=%d, tolerance %s)",
				l.Link, fault.FormatDuration(median), arrived, fault.FormatDuration(tolerance))
		}
		all = append(all, total.addedDelays...)
	}

	median := stats.Quantile(all, 0.5)
	return fault.AnswerYes(map[string]any{"p50_ns": int64(median), "n": len(all)},
		"latency %s over baseline (p50, n=%d)", fault.FormatSigned(median), len(all))
}

// periodTotals sums the probes of the periods in which no other fault partitioned a link.
type periodTotals struct {
	sent             int
	expectedArrivals float64
	addedDelays      []time.Duration // the part of each delay that neither the host nor another fault explains
	maxJitter        float64         // in nanoseconds
}

func (l healedLink) sumPeriods() (total periodTotals) {
	for _, p := range l.Periods {
		if p.Impairment.Partition {
			continue
		}
		expected := l.delayDists.of(p.Impairment)
		total.sent += p.Sent
		total.expectedArrivals += float64(p.Sent) * (1 - lossRate(p.Impairment))
		total.addedDelays = append(total.addedDelays, subtractDelay(p.Delays, l.hostDelay()+expected(0.5))...)
		total.maxJitter = max(total.maxJitter, jitterOf(expected))
	}
	return total
}
