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

// The tolerances of probes. The link emulator is late by tens of microseconds, and the probes' own path varies as much.
const (
	delayRelTolerance  = 0.05
	delayAbsTolerance  = 300 * time.Microsecond
	delayStdErrs       = 3.5 // standard errors by which a quantile of the delays may be off
	trainRateTolerance = 0.1
	minExpectedHits    = 20 // with fewer, chance could explain that no probe was affected

	// traceCorrelation is the assumed correlation of consecutive delays in a recorded trace. It is high, because a
	// trace usually changes slowly and may be replayed only in part.
	traceCorrelation = 0.95
)

// probeSamples are the probes of a fault on packets.
type probeSamples struct {
	Effect          packetEffect
	Requested       wire.Impairment
	Streams         []streamSample
	WakeupLatencies []time.Duration
}

// A streamSample holds the probes of one kind on one link.
type streamSample struct {
	Link          fault.Link
	IsSelected    bool            // whether the fault must affect these probes
	Others        wire.Impairment // what they get without the fault
	Affected      proportion
	Delays        []time.Duration // without the host's own
	Rates         []float64       // of each train, in bits per second
	TooBigReplies int64
}

func (s streamSample) addedDelays() []time.Duration {
	return subtractDelay(s.Delays, delayDistribution(s.Others)(0.5))
}

// judgeProbes checks that the selected probes got the requested fault, and that the others did not.
func judgeProbes(s probeSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var selected streamSample
	var spared proportion
	links := 0
	for _, stream := range s.Streams {
		if !stream.IsSelected {
			if s.showsFault(stream) {
				f.Mismatch("%s: probes that should be unaffected were %s", stream.Link, s.Effect)
			}
			spared.add(stream.Affected)
			continue
		}

		s.checkSelected(&f, stream)
		links++
		selected.Affected.add(stream.Affected)
		selected.Delays = append(selected.Delays, stream.addedDelays()...)
		selected.Rates = append(selected.Rates, stream.Rates...)
	}

	values := map[string]any{"links": links}
	switch s.Effect {
	case effectDelayed:
		requested := delayDistribution(s.Requested)(0.5)
		return f.Answer(values, describeDelays(values, selected.Delays, len(selected.Delays), requested))
	case effectLimited:
		rate := stats.Quantile(selected.Rates, 0.5)
		values["bits_per_s"], values["sd_bits_per_s"], values["n"] = rate, robustStdDev(selected.Rates), len(selected.Rates)
		return f.Answer(values, "bandwidth "+fault.FormatBitRate(rate))
	case effectDropped:
		values["lost_percent"] = 100 * selected.Affected.fraction()
		values["passed"], values["passed_n"] = spared.N-spared.K, spared.N
	}
	expected := s.Effect.visibleRate(s.Requested)
	return f.Answer(values, describeShare(values, selected.Affected, expected, s.Effect, s.Requested))
}

func (s probeSamples) checkSelected(f *fault.Findings, stream streamSample) {
	combined := wire.Compose(s.Requested, stream.Others)
	got, want := stream.Affected, s.Effect.visibleRate(combined)

	switch {
	case !s.hasEnough(stream):
		f.TooFewSamples(time.Second, "%s: only %d probes", stream.Link, got.N)
	case !s.showsFault(stream):
		f.Mismatch("%s: the probes were not %s", stream.Link, s.Effect)
	case s.Effect == effectDelayed:
		why, fits := fitsDistribution(delayDistribution(combined), stream.Delays, delayCorrelation(combined),
			combined.Ordered, delayRelTolerance, delayAbsTolerance, fault.DoubleWakeupJitter(s.WakeupLatencies))
		if !fits {
			f.Mismatch("%s: %s", stream.Link, why)
		}
	case s.Effect == effectLimited:
		if rateDeviates(stats.Quantile(stream.Rates, 0.5), float64(combined.RateBitsPerSec), trainRateTolerance) {
			f.Mismatch("%s: the tolerance is %.0f%%", stream.Link, 100*trainRateTolerance)
		}
	case shareDeviates(got, want, combined), s.Requested.LossFirst > 0 && int64(got.K) > s.Requested.LossFirst:
		f.Mismatch("%s: %d of %d probes %s", stream.Link, got.K, got.N, s.Effect)
	case s.Requested.TooBig > 0 && stream.TooBigReplies == 0:
		f.Mismatch("%s: the sender got no ICMP message", stream.Link)
	}
}

func (s probeSamples) hasEnough(stream streamSample) bool {
	switch {
	case s.Effect == effectDelayed:
		return len(stream.Delays) >= minProbes
	case s.Effect == effectLimited:
		return len(stream.Rates) >= minProbes
	case s.Requested.LossFirst > 0:
		return stream.Affected.N > 0
	}
	return float64(stream.Affected.N)*s.Effect.visibleRate(s.Requested) >= minExpectedHits
}

// showsFault reports whether a stream is nearer to what it would be with the fault than to what it would be without.
func (s probeSamples) showsFault(stream streamSample) bool {
	switch s.Effect {
	case effectDelayed:
		return fault.ShowsEffect(stats.Quantile(stream.addedDelays(), 0.5), delayDistribution(s.Requested)(0.5))
	case effectLimited:
		maxRate := float64(s.Requested.RateBitsPerSec) * (1 + trainRateTolerance)
		return stream.Rates != nil && stats.Quantile(stream.Rates, 0.5) <= maxRate
	}
	with, without := s.Effect.visibleRate(wire.Compose(s.Requested, stream.Others)), s.Effect.visibleRate(stream.Others)
	return stream.Affected.fraction() > (with+without)/2
}

// judgeProbesHeal checks that the selected probes arrive, and no longer show the fault.
func judgeProbesHeal(s probeSamples) (fault.Reading, fault.Answer, error) {
	for _, stream := range s.Streams {
		if stream.IsSelected && (len(stream.Delays) == 0 || s.showsFault(stream)) {
			return fault.AnswerNo(nil, "%s: the probes are still %s", stream.Link, s.Effect)
		}
	}
	return fault.AnswerYes(nil, "the probes are no longer %s", s.Effect)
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
		describeSampled(len(s.Links), s.TotalLinks))
	return f.Answer(map[string]any{"p50_ns": int64(p50), "p99_ns": int64(p99), "n": len(all)}, why)
}
