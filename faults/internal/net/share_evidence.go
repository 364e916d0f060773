package net

import (
	"fmt"
	"math"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

const (
	minExpectedHits   = 8     // smallest expected number of affected probes that allows a conclusion
	hostNoiseFraction = 0.002 // fraction of probes that a busy host may affect without any fault

	fractionStdErrs      = 4 // standard errors by which a fraction of affected probes may be off
	hostLossStdErrs      = 3 // standard errors above which loss at the baseline counts as the host's own
	minSeparationStdErrs = 2 // standard errors that must separate the fractions with and without a fault

	maxControlShare  = 0.5  // part of the requested fraction that a link without the fault may show
	minChecksumShare = 0.5  // part of the corrupted probes that must be counted as checksum errors
	minPlannedShare  = 0.25 // part of its planned probes that the check of a heal must send
)

// packetEffectSamples are the samples of a fault that affects a fraction of the packets.
type packetEffectSamples struct {
	Effect          packetEffect
	Requested       float64 // the fraction of packets that the fault should affect
	Links, Controls []linkEffect
	ProbeRate       float64         // planned probes per second on each link
	Duration        time.Duration   // length of the measurement
	MedianDelay     time.Duration   // of the probes on the fault's links
	Checksums       *checksumSample // nil unless the fault corrupts packets
	TCP             tcpSummary
}

// A linkEffect counts the probes of a link that show an effect.
type linkEffect struct {
	probedLink
	Affected  proportion
	Corrupted int // number of probes that arrived with a changed payload
}

// A checksumSample counts the packets that the receivers have discarded for a wrong checksum since the baseline.
type checksumSample struct {
	Discarded int64
	Failure   string // why the counters could not be read, or ""
}

// judgePacketEffect checks the fraction of affected probes on each link, on all links together, and on the control
// links.
func judgePacketEffect(s packetEffectSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var all proportion
	var expected expectedRates
	var expectedCorrupted float64
	unmasked := 0
	for _, l := range s.Links {
		if l.Others.Partition {
			continue
		}
		e := l.expectedRates(s.Effect, l.Affected.N)
		s.checkLink(&f, l, e)

		unmasked++
		expected = expected.merge(all.N, e, l.Affected.N)
		all.add(l.Affected)
		expectedCorrupted += float64(l.Affected.N) * l.Combined.Corrupt * (1 - e.withoutFault)
	}
	noteIfAllMasked(&f, unmasked)

	// Check all links together. Corruption is verified by checksum errors instead.
	if f.IsEmpty() && s.Checksums == nil {
		against, tooFew := expected.evaluate(all, s.Effect)
		if against != "" {
			f.Mismatch("%s", against)
		}
		if tooFew != "" {
			f.TooFewSamples(s.timeNeeded(s.Links[0], expected, all.N), "%s", tooFew)
		}
	}
	s.checkControls(&f)

	want, stdErr := expected.withFault, expected.stdErrWith
	values := map[string]any{
		"percent": 100 * all.fraction(), "hits": all.K, "n": all.N, "p50_ns": int64(s.MedianDelay),
		"expected_percent": 100 * want, "sigma_percent": 100 * stdErr,
		"off_sigmas": (all.fraction() - want) / max(stdErr, 1e-9),
	}
	if s.Checksums != nil {
		s.Checksums.check(&f, expectedCorrupted, values)
	}
	why := fmt.Sprintf("%.4g%% of probes %s (requested %.4g%%); %d of %d, expected %.3g%%, sigma %.2g, %s%s",
		100*all.fraction(), s.Effect, 100*s.Requested, all.K, all.N, 100*want, 100*stdErr,
		quantity.Plural(unmasked, "link"), s.TCP.report(values))
	return f.Answer(values, why)
}

func (s packetEffectSamples) checkLink(f *fault.Findings, l linkEffect, e expectedRates) {
	if l.Corrupted > 0 {
		f.Mismatch("%s: %d probes arrived corrupted, undetected by checksums", l.Link, l.Corrupted)
	}

	got := l.Affected
	tolerance := fractionStdErrs*e.stdErrWith + hostNoiseFraction
	against, _ := e.evaluate(got, s.Effect) // a link may have too few probes, if all links together have enough
	switch {
	case len(l.BaselineDelays) == 0:
		f.Mismatch("%s: no probe arrived at baseline", l.Link)
	case s.Effect == effectReordered && jitterReorders(l.Others):
		f.Unknown(run.CauseOtherFault, "%s: the jitter of another fault reorders packets, too", l.Link)
	case float64(got.N)*e.withFault < minExpectedHits/float64(len(s.Links)):
		f.TooFewSamples(s.timeNeeded(l, e, got.N*len(s.Links)),
			"%s: %d probes in %s are too few to detect a rate of %.3g%%",
			l.Link, got.N, fault.FormatDuration(max(s.Duration, 0)), 100*e.withFault)
	case math.Abs(got.fraction()-e.withFault) > tolerance:
		f.Mismatch("%s: %d of %d %s (%.3g%%), expected %.3g%%, tolerance %.2g",
			l.Link, got.K, got.N, s.Effect, 100*got.fraction(), 100*e.withFault, 100*tolerance)
	case against != "" && s.Checksums == nil:
		f.Mismatch("%s: %s", l.Link, against)
	}
}

// checkControls records each control link that shows the effect although it has no fault.
func (s packetEffectSamples) checkControls(f *fault.Findings) {
	for _, l := range s.Controls {
		limit := l.BaselineLoss.fraction() + maxControlShare*s.Requested
		if got := l.Affected; got.fraction() > limit && got.K >= minExpectedHits {
			f.Mismatch("%s should be unaffected: %d of %d probes %s", l.Link, got.K, got.N, s.Effect)
		}
	}
}

// timeNeeded returns how long the fault must last until the probes of all links can distinguish it from its absence. n
// is the number of probes so far, and l the link whose delay to allow for.
func (s packetEffectSamples) timeNeeded(l linkEffect, e expectedRates, n int) time.Duration {
	diff := max(e.withFault-e.withoutFault, 1e-6)
	want := minExpectedHits / diff
	if e.withoutFault > 0 { // the standard errors shrink with the square root of n
		want = max(want, float64(n)*math.Pow(e.minSeparation()/diff, 2))
	}

	perSecond := s.ProbeRate * float64(len(s.Links))
	if counted := s.Duration - l.lossTimeout(); n > 0 && counted > 0 {
		perSecond = min(perSecond, float64(n)/counted.Seconds())
	}
	return l.lossTimeout() + fault.EstimateSamplingTime(time.Second, perSecond, want)
}

// check compares the checksum errors with the expected number of corrupted probes, and adds them to values.
func (c checksumSample) check(f *fault.Findings, expected float64, values map[string]any) {
	if c.Failure != "" {
		f.Mismatch("%s", c.Failure)
		return
	}
	values["checksum_errors"] = c.Discarded
	if float64(c.Discarded) < minChecksumShare*expected {
		f.Mismatch("expected %.0f corrupted probes, but counted only %d checksum errors", expected, c.Discarded)
	}
}

// lossTimeout returns how long a probe that measures a [packetEffect] may take before it counts as lost.
func (l probedLink) lossTimeout() time.Duration {
	return arrivalTimeout + max(2*stats.Quantile(l.BaselineDelays, 1), l.delayDists.of(l.Combined)(0.999))
}

// expectedRates holds the fraction of affected probes that is expected on a link with a fault and without it, and the
// standard error of each.
type expectedRates struct{ withFault, withoutFault, stdErrWith, stdErrWithout float64 }

// expectedRates returns the fractions of n probes that should show an effect.
func (l probedLink) expectedRates(effect packetEffect, n int) (e expectedRates) {
	e.withFault, e.stdErrWith = l.expectedRate(effect, l.Combined, n)
	e.withoutFault, e.stdErrWithout = l.expectedRate(effect, l.Others, n)
	return e
}

func (l probedLink) expectedRate(effect packetEffect, imp wire.Impairment, n int) (rate, stdErr float64) {
	rate = effect.visibleRate(imp)
	if effect != effectLost {
		return rate, fault.ProportionStdErr(rate, n)
	}

	hostLoss, hostStdErr := l.hostLoss()
	rate = 1 - (1-hostLoss)*(1-rate)
	return rate, math.Hypot(lossStdErr(imp, rate, n), hostStdErr)
}

// hostLoss returns the host's own packet loss, and the error with which the baseline measured it. Both are 0 if the
// impairments at the baseline explain its loss.
func (l probedLink) hostLoss() (rate, stdErr float64) {
	measured, requested := l.BaselineLoss.fraction(), lossRate(l.AtBaseline)
	if measured-requested > hostLossStdErrs*lossStdErr(l.AtBaseline, requested, l.BaselineLoss.N) {
		return measured - requested, lossStdErr(l.AtBaseline, measured, l.BaselineLoss.N)
	}
	return 0, 0
}

// merge returns the weighted mean of e, which covers count probes, and f, which covers n probes.
func (e expectedRates) merge(count int, f expectedRates, n int) expectedRates {
	a, b := float64(count)/float64(max(count+n, 1)), float64(n)/float64(max(count+n, 1))
	return expectedRates{
		withFault:     a*e.withFault + b*f.withFault,
		withoutFault:  a*e.withoutFault + b*f.withoutFault,
		stdErrWith:    math.Hypot(a*e.stdErrWith, b*f.stdErrWith),
		stdErrWithout: math.Hypot(a*e.stdErrWithout, b*f.stdErrWithout),
	}
}

// minSeparation returns the smallest difference between the two rates that their standard errors do not hide.
func (e expectedRates) minSeparation() float64 {
	return minSeparationStdErrs * (e.stdErrWith + e.stdErrWithout)
}

// distinguishable reports whether the standard errors are small enough to distinguish the fault from its absence.
func (e expectedRates) distinguishable() bool { return e.withFault-e.withoutFault >= e.minSeparation() }

// indicatesFault reports whether the measured fraction got is closer to the rate with the fault than to the rate
// without it, in standard errors.
func (e expectedRates) indicatesFault(got float64) bool {
	return got > e.withoutFault+(e.withFault-e.withoutFault)*e.stdErrWithout/max(e.stdErrWith+e.stdErrWithout, 1e-12)
}

// evaluate returns why the measurement got does not verify the fault. against is set if it is evidence against the
// fault, and tooFew if there are too few probes for a conclusion. Both are "" if it verifies the fault.
func (e expectedRates) evaluate(got proportion, effect packetEffect) (against, tooFew string) {
	switch added := e.withFault - e.withoutFault; {
	case float64(got.N)*added < minExpectedHits:
		return "", fmt.Sprintf("%d probes are too few to detect a rate of %.3g%%", got.N, 100*added)
	case e.withoutFault > 0 && !e.distinguishable():
		return "", fmt.Sprintf("%d probes are too few to distinguish %.3g%% from the %.3g%% without this fault",
			got.N, 100*e.withFault, 100*e.withoutFault)
	case !e.indicatesFault(got.fraction()):
		return fmt.Sprintf("%d of %d %s (%.3g%%), expected %.3g%% with this fault and %.3g%% without",
			got.K, got.N, effect, 100*got.fraction(), 100*e.withFault, 100*e.withoutFault), ""
	}
	return "", ""
}

// packetEffectHealSamples are the samples after the heal of a fault that affected a fraction of the packets.
type packetEffectHealSamples struct {
	Effect packetEffect
	// Periods has an element for each link and each period in which the other faults neither changed nor partitioned
	// it. Combined is the impairment that the link would have if the fault were still active.
	Periods     []linkEffect
	PlannedHits float64 // how many probes the fault would affect if all were sent on time
	Interrupted bool    // whether the check ran out of time
}

// judgePacketEffectHeal checks that the affected fraction is no closer to the rate with the fault than to the rate
// without it.
func judgePacketEffectHeal(s packetEffectHealSamples) (fault.Reading, fault.Answer, error) {
	var all proportion
	var expected expectedRates
	for _, p := range s.Periods {
		expected = expected.merge(all.N, p.expectedRates(s.Effect, p.Affected.N), p.Affected.N)
		all.add(p.Affected)
	}

	values := map[string]any{"percent": 100 * all.fraction(), "n": all.N}
	if all.N == 0 && !s.Interrupted {
		return fault.AnswerUnknown(run.CauseOtherFault, values,
			"other faults partition its links or change them too often")
	}

	// Finding no affected probe proves nothing if far fewer probes than planned were sent.
	wouldHit := float64(all.N) * (expected.withFault - expected.withoutFault)
	isStarved := wouldHit < min(minExpectedHits, minPlannedShare*s.PlannedHits)
	if all.K == 0 && all.N > 0 && isStarved {
		return fault.AnswerUnknown(run.CauseProbeStarved, values, "the fault would hit only %.1f of %d probes",
			wouldHit, all.N)
	}

	isHealed := all.N > 0 && all.fraction() <= (expected.withFault+expected.withoutFault)/2
	why := fmt.Sprintf("%d of %d probes %s", all.K, all.N, s.Effect)
	return fault.Reading{Values: values}, fault.Answer{Yes: isHealed, Why: why}, nil
}

// firstLossSamples are the samples of a fault that drops only the first packets of each link.
type firstLossSamples struct {
	Requested int // number of packets to drop
	Links     []firstLossLink
}

type firstLossLink struct {
	Link     fault.Link
	Others   wire.Impairment // the link's impairment without the fault
	Lost     proportion
	LastLost int // position of the last lost probe, counted from 1
}

// judgeFirstLoss allows for dropped probes of telemetry and of other meters. Therefore at least one probe and at most
// the requested number must be lost, and the losses must stop early.
func judgeFirstLoss(s firstLossSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var all proportion
	for _, l := range s.Links {
		if lossRate(l.Others) > 0 || l.Others.Partition {
			f.Unknown(run.CauseOtherFault, "%s: another fault drops packets, too", l.Link)
			continue
		}
		all.add(l.Lost)

		lost, sent := l.Lost.K, l.Lost.N
		arrivedSince := sent - l.LastLost
		arrivalsAreDue := sent-s.Requested > s.Requested // more probes should have arrived than the fault can drop
		switch {
		case sent == 0:
			f.TooFewSamples(time.Second, "%s: no probe had the time to arrive", l.Link)
		case lost == 0:
			f.Mismatch("%s: none of %d probes lost", l.Link, sent)
		case lost > s.Requested:
			f.Mismatch("%s: %d probes lost, more than the requested %d packets", l.Link, lost, s.Requested)
		case arrivalsAreDue && arrivedSince < lost:
			f.Mismatch("%s: losses continue up to probe %d of %d", l.Link, l.LastLost, sent)
		}
	}

	why := fmt.Sprintf("%d of %d probes lost (requested the first %d packets); %s", all.K, all.N, s.Requested,
		quantity.Plural(len(s.Links), "link"))
	return f.Answer(map[string]any{"hits": all.K, "n": all.N}, why)
}
