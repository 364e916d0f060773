package net

import (
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

// The tolerances of one-way delays. They are needed because the link emulator is late by tens of microseconds, and the
// probes' own path varies as much on a busy host.
const (
	delayRelTolerance = 0.05
	delayAbsTolerance = 300 * time.Microsecond
	delayStdErrs      = 3.5                  // standard errors by which a quantile of the delays may be off
	maxHostJitter     = 2 * time.Millisecond // limit on the tolerance that the host's jitter at the baseline adds
	maxControlDelay   = time.Millisecond     // largest added delay that is accepted on a link without the fault

	// unexpectedLossTolerance is the fraction of the probes that a delayed link may lose for no known reason.
	unexpectedLossTolerance = 0.05
	// traceCorrelation is the assumed correlation of consecutive delays in a recorded trace. It is high, because a
	// trace usually changes slowly and may be replayed only in part.
	traceCorrelation = 0.95
)

// delaySamples are the samples of net.delay.
type delaySamples struct {
	Links           []linkDelays
	Controls        []controlDelays
	TotalLinks      int           // number of the fault's links, including those that were not probed
	Duration        time.Duration // length of the measurement
	WakeupLatencies []time.Duration
	TCP             tcpSummary
}

// A linkDelays holds the probes of a link with the fault.
type linkDelays struct {
	probedLink
	arrivals
}

// A controlDelays holds the delays of a link that must stay unaffected, from the periods in which it had no fault.
type controlDelays struct {
	probedLink
	FaultFree wire.Impairment
	Delays    []time.Duration
}

// judgeDelay checks that the added delays have the requested distribution, and that the control links have none.
func judgeDelay(s delaySamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	own, err := delayImpairment(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	var f fault.Findings
	var deviations []string
	var added []time.Duration
	var lost, unmasked int
	host := fault.DoubleWakeupJitter(s.WakeupLatencies)
	for _, l := range s.Links {
		if l.Others.Partition {
			continue
		}
		unmasked++
		lost += l.lost().K
		added = append(added, l.addedDelays()...)
		if deviation := l.check(&f, s.Duration, host); deviation != "" {
			deviations = append(deviations, fmt.Sprintf("%s: %s", l.Link, deviation))
		}
	}
	noteIfAllMasked(&f, unmasked)
	reverseDelay, controlDeviations := checkControlDelays(s.Controls)
	deviations = append(deviations, controlDeviations...)

	p50, p99, stdDev := stats.Quantile(added, 0.5), stats.Quantile(added, 0.99), fault.StdDev(added)
	values := map[string]any{
		"p50_ns": int64(p50), "p99_ns": int64(p99), "max_ns": int64(stats.Quantile(added, 1)),
		"sd_ns": int64(stdDev), "n": len(added),
	}
	if lost > 0 {
		values["lost"] = lost
	}
	if len(s.Controls) > 0 {
		values["reverse_p50_ns"] = int64(reverseDelay)
	}

	why := fmt.Sprintf("one-way latency %s (requested +%s); p99 %s, sd %s, n=%d on %s%s",
		fault.FormatSigned(p50), fault.FormatDuration(delayDistribution(own)(0.5)),
		fault.FormatSigned(p99), fault.FormatDuration(stdDev), len(added),
		describeProbed(unmasked, len(s.Links), s.TotalLinks, "link"), s.TCP.report(values))
	if own.Ordered {
		why += "; order: keep, so packets queue behind slower ones"
	}
	if deviations != nil {
		deviations[len(deviations)-1] += fmt.Sprintf("; tolerance %.0f%% or %s, plus host noise",
			100*delayRelTolerance, fault.FormatDuration(delayAbsTolerance))
	} else if len(s.Controls) > 0 {
		why += "; reverse direction " + fault.FormatSigned(reverseDelay)
	}

	for _, deviation := range deviations {
		f.Mismatch("%s", deviation)
	}
	return f.Answer(values, why)
}

// check describes how the link deviates from its impairments, or returns "". It records a lack of probes in f.
func (l linkDelays) check(f *fault.Findings, duration time.Duration, host fault.Distribution) (deviation string) {
	switch {
	case len(l.BaselineDelays) == 0:
		return "no probe arrived at baseline"
	case l.Sent < minProbes:
		f.TooFewSamples(l.delayTimeout()+time.Second, "%s: only %d probes in %s, and each needs %s to arrive",
			l.Link, l.Sent, fault.FormatDuration(max(duration, 0)), fault.FormatDuration(l.delayTimeout()))
		return ""
	case len(l.Delays) < minProbes:
		return fmt.Sprintf("%d of %d probes arrived in %s", len(l.Delays), l.Sent, fault.FormatDuration(duration))
	case l.hasUnexpectedLoss():
		return fmt.Sprintf("%d of %d probes were lost, although no loss was requested", l.lost().K, l.Sent)
	}

	why, ok := fitsDistribution(l.expectedAddedDelay(), l.addedDelays(), delayCorrelation(l.Combined),
		l.Combined.Ordered, delayRelTolerance, delayAbsTolerance+l.noiseTolerance(), host)
	if !ok {
		return fmt.Sprintf("%s (n=%d)", why, len(l.Delays))
	}
	if l.lacksDelay() {
		added := stats.Quantile(l.addedDelays(), 0.5)
		return fmt.Sprintf("p50 %s, less than half of the delay (n=%d)", fault.FormatDuration(added), len(l.Delays))
	}
	if l.lacksJitter() {
		return fmt.Sprintf("less than half of the jitter (n=%d)", len(l.Delays))
	}
	return ""
}

// lacksDelay reports whether the median probe lacks more than half of the shortest delay that the fault adds. The
// tolerance alone would accept a link that lacks a short delay. This check does not use the baseline, so host noise
// cannot trigger it.
func (l linkDelays) lacksDelay() bool {
	with, without := l.delayDists.of(l.Combined)(0), l.delayDists.of(l.Others)(0)
	return with > without && stats.Quantile(l.Delays, 0.5) < (with+without)/2
}

// lacksJitter is like [linkDelays.lacksDelay] for the spread from p10 to p90, which host noise only widens. It expects
// the narrowest spread that the random delays of this many probes may have.
func (l linkDelays) lacksJitter() bool {
	if l.Combined.Jitter <= l.Others.Jitter {
		return false
	}

	combined, others := l.delayDists.of(l.Combined), l.delayDists.of(l.Others)
	tail := min(0.1+rankTolerance(0.1, len(l.Delays), delayCorrelation(l.Combined)), 0.5)
	with, without := combined(1-tail)-combined(tail), others(0.9)-others(0.1)

	low, high := stats.Quantile(l.Delays, 0.1), stats.Quantile(l.Delays, 0.9)
	if l.Combined.Ordered { // the fastest probes may have queued behind slower packets
		low = combined(tail)
		without = max(others(0.9)-low, 0)
	}
	return with > without && !fault.ShowsEffect(high-low-without, with-without)
}

// addedDelays returns the part of each delay that is due to the meter's fault. It subtracts the host's delay and the
// median delay of the other impairments.
func (l linkDelays) addedDelays() []time.Duration {
	sinceBaseline := probeTransmitTime(l.Others) - probeTransmitTime(l.AtBaseline)
	return subtractDelay(l.Delays, l.hostDelay()+l.delayDists.of(l.Others)(0.5)+sinceBaseline)
}

// probeTransmitTime returns how long a rate limit takes to send one probe.
func probeTransmitTime(imp wire.Impairment) time.Duration {
	if imp.RateBitsPerSec == 0 {
		return 0
	}
	return 8 * (probeSize + frameHeadersLen) * time.Second / time.Duration(imp.RateBitsPerSec)
}

// expectedAddedDelay returns the distribution that the results of [linkDelays.addedDelays] should have.
func (l linkDelays) expectedAddedDelay() fault.Distribution {
	all := l.delayDists.of(l.Combined)
	others := l.delayDists.of(l.Others)(0.5)
	return func(q float64) time.Duration { return all(q) - others }
}

// hasUnexpectedLoss reports whether the link lost more probes than its impairments and its baseline loss explain. It is
// false under a rate limit, whose full queue drops packets.
func (l linkDelays) hasUnexpectedLoss() bool {
	if l.Combined.RateBitsPerSec > 0 {
		return false
	}
	hostLoss := max(l.BaselineLoss.fraction()-lossRate(l.AtBaseline), 0)
	expected := 1 - (1-hostLoss)*(1-lossRate(l.Combined))
	stdErr := lossStdErr(l.Combined, expected, l.Sent)
	return l.lost().fraction() > expected+fractionStdErrs*stdErr+unexpectedLossTolerance
}

// delayTimeout returns how long a probe of net.delay may take before it counts as lost.
func (l probedLink) delayTimeout() time.Duration {
	return l.delayDists.of(l.Combined)(0.999) + arrivalTimeout
}

// hostDelay returns the delay that no impairment causes: the baseline delay minus the delay that was requested during
// the baseline. It compares decile by decile, since the distribution may have several modes.
func (l probedLink) hostDelay() time.Duration {
	if len(l.BaselineDelays) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(l.BaselineDelays))
	requested := l.delayDists.of(l.AtBaseline)

	var excess []time.Duration
	for decile := range 9 {
		q := float64(decile+1) / 10
		excess = append(excess, fault.NearestRankQuantile(sorted, q)-requested(q))
	}
	return stats.Quantile(excess, 0.5)
}

// noiseTolerance returns the extra tolerance for the link's delays. It covers the host's own jitter, and the
// uncertainty of a baseline that was taken with the jitter of other faults.
func (l probedLink) noiseTolerance() time.Duration {
	requested := l.delayDists.of(l.AtBaseline)
	spread := stats.Quantile(l.BaselineDelays, 0.9) - stats.Quantile(l.BaselineDelays, 0.5)
	hostJitter := max(spread-(requested(0.9)-requested(0.5)), 0)
	return min(hostJitter, maxHostJitter) + medianUncertainty(jitterOf(requested), len(l.BaselineDelays))
}

// jitterOf estimates the standard deviation of a distribution, in nanoseconds.
func jitterOf(dist fault.Distribution) float64 { return float64(dist(0.84)-dist(0.16)) / 2 }

// medianUncertainty returns how far the median of n delays with this jitter may be off.
func medianUncertainty(jitter float64, n int) time.Duration {
	return time.Duration(delayStdErrs * medianErrorFactor * jitter / math.Sqrt(float64(max(n, 1))))
}

// delayCorrelation returns the correlation between the delays of consecutive packets.
func delayCorrelation(imp wire.Impairment) float64 {
	if imp.Trace != "" {
		return traceCorrelation
	}
	return imp.Corr
}

// rankTolerance returns how far the rank of the q-quantile of n delays with the correlation corr may be off.
func rankTolerance(q float64, n int, corr float64) float64 {
	independent := float64(n) * (1 - corr) / (1 + corr)
	return delayStdErrs * math.Sqrt(q*(1-q)/independent)
}

// fitsDistribution compares measured delays with the distribution want, quantile by quantile, and describes the first
// mismatch. The tolerance of each quantile is the sum of:
//
//   - delayStdErrs standard errors of its rank, which grow with corr, the correlation of consecutive delays;
//   - the larger of relTol and absTol;
//   - for the upper bound only, the quantile of host, the extra delay of a busy host.
func fitsDistribution(
	want fault.Distribution, got []time.Duration, corr float64, ordered bool, relTol float64, absTol time.Duration,
	host fault.Distribution,
) (string, bool) {
	quantiles := []float64{0.5, 0.25, 0.75}
	// If the delay varies, check more quantiles, but not the top ones, which host noise distorts.
	if want(0.9)-want(0.1) > absTol {
		quantiles = []float64{0.5, 0.02, 0.1, 0.25, 0.75, 0.9}
	}

	// A few delays may all miss a tail of this size, which the standard error of an extreme rank does not cover.
	const falseAlarmRate = 1e-4
	emptyTail := 1 - math.Pow(falseAlarmRate, 1/float64(len(got)))

	sorted := slices.Sorted(slices.Values(got))
	for _, q := range quantiles {
		rankError := rankTolerance(q, len(got), corr)
		lowRank, highRank := max(q-rankError, 0), min(q+rankError, 1)
		lowRank, highRank = min(lowRank, 1-emptyTail), max(highRank, emptyTail)
		if ordered { // packets may queue behind slower ones of other traffic
			highRank = 1
		}

		tolerance := fault.Tolerance(want(q), relTol, absTol)
		lo, hi := want(lowRank)-tolerance, want(highRank)+tolerance+host(q)
		if x := fault.NearestRankQuantile(sorted, q); x < lo || x > hi {
			return fmt.Sprintf("p%.0f %s, expected %s (%s to %s)", 100*q, fault.FormatDuration(x),
				fault.FormatDuration(want(q)), fault.FormatDuration(max(lo, 0)), fault.FormatDuration(hi)), false
		}
	}
	return "", true
}

// checkControlDelays returns the median added delay of the control links, and describes each link whose delay rose.
func checkControlDelays(controls []controlDelays) (median time.Duration, deviations []string) {
	var all []time.Duration
	for _, l := range controls {
		added := subtractDelay(l.Delays, l.hostDelay()+l.delayDists.of(l.FaultFree)(0.5))
		all = append(all, added...)
		if got := stats.Quantile(added, 0.5); len(added) >= minProbes && got > maxControlDelay+l.noiseTolerance() {
			deviations = append(deviations,
				fmt.Sprintf("%s should be unaffected, but has %s more latency", l.Link, fault.FormatDuration(got)))
		}
	}
	return stats.Quantile(all, 0.5), deviations
}

// topologySamples are the samples of fault-free links that the network's topology delays.
type topologySamples struct {
	Requested       wire.Impairment
	Links           []topologyLink
	TotalLinks      int // number of links with this delay, including those that were not probed
	WakeupLatencies []time.Duration
}

type topologyLink struct {
	Link   fault.Link
	Delays []time.Duration
}

// judgeTopology compares the absolute one-way latency of the links with their requested delay.
func judgeTopology(s topologySamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	want := delayDistribution(s.Requested)
	host := fault.DoubleWakeupJitter(s.WakeupLatencies)

	var f fault.Findings
	var all []time.Duration
	for _, l := range s.Links {
		all = append(all, l.Delays...)
		if len(l.Delays) < minProbes {
			f.TooFewSamples(time.Second, "%s: only %d probes arrived", l.Link, len(l.Delays))
			continue
		}

		why, ok := fitsDistribution(want, l.Delays, 0, s.Requested.Ordered, delayRelTolerance, delayAbsTolerance, host)
		if !ok {
			f.Mismatch("%s: %s (n=%d)", l.Link, why, len(l.Delays))
		} else if p50 := stats.Quantile(l.Delays, 0.5); p50 < want(0) {
			// The tolerance alone would accept a link that lacks a short requested delay.
			f.Mismatch("%s: p50 %s (n=%d)", l.Link, fault.FormatDuration(p50), len(l.Delays))
		}
	}

	p50, p99 := stats.Quantile(all, 0.5), stats.Quantile(all, 0.99)
	why := fmt.Sprintf("one-way latency %s (requested %s); p99 %s, n=%d on %s",
		fault.FormatDuration(p50), fault.FormatDuration(s.Requested.Delay), fault.FormatDuration(p99), len(all),
		describeProbed(len(s.Links), len(s.Links), s.TotalLinks, "link"))
	return f.Answer(map[string]any{"p50_ns": int64(p50), "p99_ns": int64(p99), "n": len(all)}, why)
}
