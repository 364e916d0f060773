package net

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/wire"
)

const (
	rateTolerance = 0.05
	// maxRateTolerance limits the tolerance on a link that keeps packets in order. A rate that exceeds a limit by more
	// is clearly above that limit.
	maxRateTolerance = 2 * rateTolerance
	maxRateError     = 0.35                   // a measurement with a larger relative error is inconclusive
	rateStdErrs      = 4                      // standard errors by which a measured rate may be off
	trainTimingError = 100 * time.Microsecond // timing error of a train's first or last packet
	healedRateFactor = 2                      // a link is certainly healed at this multiple of its former limit

	minTrains         = 3   // smallest number of packet trains that allows a conclusion
	minScatterTrains  = 4   // smallest number of packet trains whose scatter can be estimated
	minTimedPackets   = 3   // number of a train's packets that must arrive for it to be timed
	minTimedTrainPart = 0.5 // fraction of a train's packets that must arrive for it to be timed
	minLongTrain      = 64  // number of packets from which a train is timed by its median gap
	// maxGapCorrection is the fraction by which that median may differ from the mean. Beyond it, a train was not paced.
	maxGapCorrection = 0.5

	minThroughputTime = 500 * time.Millisecond // shortest time over which the target's throughput verifies a limit
	// maxThroughputFactor is the multiple of the limit that the target may seem to receive. The size of its packets'
	// headers is an estimate.
	maxThroughputFactor = 1.25
	unlimitedTrains     = 2 // number of final trains that show the end of a limit, if all outran it
)

// rateSamples are the packet trains that passed the links of net.rate. Rates are in bits per second.
type rateSamples struct {
	Links        []linkTrains
	Shape        trainShape
	Limit        float64 // the requested limit; after a heal or a raise, the former limit
	BaselineRate float64 // bandwidth of the slowest link at the baseline; 0 if other faults limited all

	// Only [judgeRate] uses the remaining fields.
	Duration  time.Duration // length of the measurement
	SentBytes int64
	TCP       tcpSummary
}

// A linkTrains holds the packet trains of one link. All packets of a train have the same send time, so their delays
// differ as their arrival times do.
type linkTrains struct {
	Link fault.Link
	linkImpairments
	Trains   []arrivals
	Received throughput
	Offered  offeredLoad
	CutShort bool // whether a change of other faults ended the sampling after a heal early
}

// A throughput is the target's own traffic that arrived over a link, including headers.
type throughput struct {
	Bytes    int64
	Duration time.Duration
}

// An offeredLoad is the traffic that was sent to a link, without the meter's trains.
type offeredLoad struct {
	throughput
	PeakBitsPerSec float64 // between two readings
}

func (o *offeredLoad) add(t throughput) {
	o.Bytes += t.Bytes
	o.Duration += t.Duration
	o.PeakBitsPerSec = max(o.PeakBitsPerSec, t.bitsPerSec())
}

func (t throughput) bitsPerSec() float64 { return float64(8*t.Bytes) / max(t.Duration, 1).Seconds() }

func (t throughput) saturates(limit float64) bool {
	return t.Duration >= minThroughputTime && !rateDeviates(t.bitsPerSec(), limit, rateTolerance)
}

// exceeds reports whether more arrived than a limit lets through. A queue's worth may have arrived earlier, out of
// order.
func (t throughput) exceeds(limit float64, queueBytes int) bool {
	t.Bytes -= int64(queueBytes)
	return t.Duration >= minThroughputTime && t.bitsPerSec() > maxThroughputFactor*limit
}

// judgeRate compares the bandwidth of each link with the limit.
func judgeRate(s rateSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	if s.BaselineRate > 0 && s.BaselineRate < s.Limit*(1+maxRateTolerance) {
		f.Unknown(run.CauseLimitNotReached, "the baseline bandwidth of %s is not clearly above the limit",
			fault.FormatBitRate(s.BaselineRate))
	}

	var rates, stdDevs []float64
	var busiest float64
	trains := 0
	for _, l := range s.Links {
		if l.Others.Partition {
			continue
		}
		got := s.estimate(l)
		trains += got.trains
		rates = append(rates, s.checkLink(&f, l, got, queueBytesOf(d)))
		busiest = max(busiest, l.Received.bitsPerSec())
		stdDevs = append(stdDevs, got.stdDev)
		if l.Offered.Duration > 0 {
			f.RecordUsage(fault.Usage{
				Place: l.Link.String(), Used: l.Offered.bitsPerSec(), Limit: s.Limit, Format: fault.FormatBitRate,
				IsReached: l.Offered.PeakBitsPerSec >= s.Limit*(1-rateTolerance) || l.Received.saturates(s.Limit),
			})
		}
	}
	noteIfAllMasked(&f, len(rates))

	rate, stdDev := stats.Quantile(rates, 0.5), stats.Quantile(stdDevs, 0.5)
	values := map[string]any{
		"bits_per_s": rate, "sd_bits_per_s": stdDev, "n": trains, "packets": s.Shape.Count, "probe_bytes": s.SentBytes,
	}
	why := fmt.Sprintf("bandwidth %s (requested %s); %d probe trains of %d packets, sd %s, %d bytes sent%s",
		fault.FormatBitRate(rate), fault.FormatBitRate(s.Limit), trains, s.Shape.Count, fault.FormatBitRate(stdDev),
		s.SentBytes, s.TCP.report(values))
	if busiest > 0 {
		values["tcp_bits_per_s"] = busiest
		why += fmt.Sprintf("; the target's busiest link carried %s", fault.FormatBitRate(busiest))
	}
	return f.Answer(values, why)
}

// checkLink records what is wrong with a link, and returns its bandwidth.
func (s rateSamples) checkLink(f *fault.Findings, l linkTrains, got rateEstimate, queueBytes int) float64 {
	if otherLimit := float64(l.Others.RateBitsPerSec); otherLimit > 0 {
		s.Limit = min(s.Limit, otherLimit) // a link enforces the lowest of its limits
	}
	// If the trains are faster, the target only happens to send at the rate of the limit.
	isSaturated := l.Received.saturates(s.Limit) && got.bitsPerSec <= s.Limit*(1+maxRateTolerance)

	switch {
	case l.Received.exceeds(s.Limit, queueBytes):
		f.Mismatch("%s: the target received %s, beyond the tolerance", l.Link,
			fault.FormatBitRate(l.Received.bitsPerSec()))
		return l.Received.bitsPerSec()
	case isSaturated:
		return l.Received.bitsPerSec()
	case got.trains < minTrains:
		f.TooFewSamples(max(s.timeForTrains(queueBytes), 2*s.Duration), "%s: only %d probe trains arrived in %s",
			l.Link, got.trains, fault.FormatDuration(max(s.Duration, 0)))
	case got.relError > maxRateError:
		f.TooFewSamples(fault.EstimateSamplingTime(s.Duration, 1, math.Pow(got.relError/maxRateError, 2)),
			"%s: packets are reordered, and %d probe trains are too few to measure the rate within %.0f%%",
			l.Link, got.trains, 100*maxRateError)
	case rateDeviates(got.bitsPerSec, s.Limit, got.relError):
		f.Mismatch("%s: %s (p50, n=%d), tolerance %.2g%%", l.Link, fault.FormatBitRate(got.bitsPerSec), got.trains,
			100*got.relError)
	case s.endsUnlimited(l):
		f.Mismatch("%s: the last %d probe trains were not limited", l.Link, unlimitedTrains)
	}
	return got.bitsPerSec
}

// endsUnlimited reports whether the last trains arrived much sooner than the limit allows, which a busy host cannot
// cause. The median would miss that, because most trains are sent when the fault begins.
func (s rateSamples) endsUnlimited(l linkTrains) bool {
	shortestDelay := delayDistribution(l.Others)(0)
	inRow := 0
	for _, train := range l.Trains {
		if !canBeTimed(train) {
			continue
		}
		bits := float64(8 * len(train.Delays) * s.Shape.frameBytes())
		took := slices.Max(train.Delays) - shortestDelay
		if bits > healedRateFactor*s.Limit*took.Seconds() {
			inRow++
		} else {
			inRow = 0
		}
	}
	return inRow >= unlimitedTrains
}

// rateDeviates reports whether got differs from want by more than the fraction tolerance.
func rateDeviates(got, want, tolerance float64) bool {
	return got < want*(1-tolerance) || got > want*(1+tolerance)
}

// timeForTrains returns how long it takes until enough packet trains have passed a full queue.
func (s rateSamples) timeForTrains(queueBytes int) time.Duration {
	seconds := (minTrains+1)/s.Shape.TrainsPerSecond + float64(8*queueBytes)/s.Limit
	return time.Duration(seconds * float64(time.Second))
}

// judgeRateHeal checks that every link is far above the former limit, or at least halfway back to the baseline.
func judgeRateHeal(s rateSamples) (fault.Reading, fault.Answer, error) {
	unlimited := min(healedRateFactor*s.Limit, (cmp.Or(s.BaselineRate, math.Inf(1))+s.Limit)/2)
	var rates []float64
	trains := 0
	for _, l := range s.Links {
		got := s.estimate(l)
		trains += got.trains
		rates = append(rates, got.bitsPerSec)

		hadNoTime := got.trains == 0 && l.CutShort
		needed := unlimited
		if otherLimit := float64(l.Combined.RateBitsPerSec); otherLimit > 0 {
			needed = min(needed, otherLimit*(1-maxRateTolerance))
			hadNoTime = got.trains == 0 // the trains may still wait in its queue
		}
		if hadNoTime || l.Combined.Partition {
			return fault.AnswerUnknown(run.CauseOtherFault, map[string]any{"n": got.trains},
				"%s: other faults mask its bandwidth", l.Link)
		}
		if got.bitsPerSec < needed {
			return fault.AnswerNo(map[string]any{"bits_per_s": got.bitsPerSec, "n": got.trains},
				"%s: bandwidth %s, expected at least %s (n=%d)",
				l.Link, fault.FormatBitRate(got.bitsPerSec), fault.FormatBitRate(needed), got.trains)
		}
	}

	rate := stats.Quantile(rates, 0.5)
	return fault.AnswerYes(map[string]any{"bits_per_s": rate, "n": trains},
		"bandwidth %s (the limit was %s, n=%d)", fault.FormatBitRate(rate), fault.FormatBitRate(s.Limit), trains)
}

// judgeRateRaise checks that every link is clearly faster than the former limit.
func judgeRateRaise(s rateSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	describe := func(rate float64, trains int) string {
		return fmt.Sprintf("bandwidth %s over %d probe trains (old limit %s)", fault.FormatBitRate(rate), trains,
			fault.FormatBitRate(s.Limit))
	}

	var rates []float64
	trains := 0
	slowLink := ""
	for _, l := range s.Links {
		got := s.estimate(l)
		trains += got.trains
		rates = append(rates, got.bitsPerSec)
		if got.trains < minTrains || got.bitsPerSec <= s.Limit*(1+maxRateTolerance) {
			slowLink = fmt.Sprintf("%s: %s", l.Link, describe(got.bitsPerSec, got.trains))
		}
	}

	slowest := stats.Quantile(rates, 0)
	values := map[string]any{"bits_per_s": slowest, "n": trains}
	if slowLink != "" {
		return fault.AnswerNo(values, "%s", slowLink)
	}
	return fault.AnswerYes(values, "%s", describe(slowest, trains))
}

// A rateEstimate is the measured bandwidth of a link.
type rateEstimate struct {
	bitsPerSec, stdDev float64 // the rate and its standard deviation; 0 if no train could be used
	relError           float64 // relative error that bitsPerSec may have
	trains             int     // number of packet trains that could be used
}

// estimate returns the bandwidth of a link: the median of the rates at which its trains arrived.
func (s rateSamples) estimate(l linkTrains) rateEstimate {
	if jitterReorders(l.Combined) || l.Combined.Reorder > 0 {
		return s.estimateReordered(l)
	}

	var rates []float64
	for _, train := range l.Trains {
		if rate, ok := arrivalRate(train, s.Shape.frameBytes()); ok {
			rates = append(rates, rate)
		}
	}
	return rateEstimate{
		bitsPerSec: rateOverhead(l.Combined) * stats.Quantile(rates, 0.5),
		stdDev:     rateOverhead(l.Combined) * robustStdDev(rates),
		relError:   s.relativeTolerance(rates),
		trains:     len(rates),
	}
}

// relativeTolerance returns the relative error that the median of the measured rates may have. It allows for their
// scatter, and for the timing error of a short packet train.
func (s rateSamples) relativeTolerance(rates []float64) float64 {
	scatter := rateStdErrs * medianErrorFactor * robustStdDev(rates) / math.Sqrt(float64(max(len(rates), 1))) / s.Limit
	timing := relativeTimingError(s.Shape.Count, s.Shape.frameBytes(), s.Limit)
	return min(rateTolerance+max(scatter, timing), maxRateTolerance)
}

// estimateReordered returns the bandwidth of a link that reorders packets, on which the dispersion of a train is
// meaningless. It fits a line to each train's arrival times, and uses the mean slope.
func (s rateSamples) estimateReordered(l linkTrains) rateEstimate {
	var gaps []float64
	for _, train := range l.Trains {
		if gap, ok := fitPacketGap(train); ok {
			gaps = append(gaps, gap)
		}
	}
	if len(gaps) < minTrains {
		return rateEstimate{}
	}

	n := float64(len(gaps))
	var mean, squares float64
	for _, gap := range gaps {
		mean += gap / n
	}
	for _, gap := range gaps {
		squares += (gap - mean) * (gap - mean)
	}
	variance := squares / (n - 1)
	stdErr := math.Sqrt(variance / n)

	gap := max(mean, stdErr, 1) // keep the divisor positive: an unlimited link has a slope of about 0
	rate := rateOverhead(l.Combined) * float64(s.Shape.frameBytes()*8) * 1e9 / gap
	return rateEstimate{
		bitsPerSec: rate,
		stdDev:     rate * math.Sqrt(variance) / gap,
		relError:   rateTolerance + rateStdErrs*stdErr/gap,
		trains:     len(gaps),
	}
}

// rateOverhead returns a link's rate as a multiple of the rate at which distinct packets arrive. Duplicates also use up
// the limited rate, and so do packets that are corrupted after the queue.
func rateOverhead(imp wire.Impairment) float64 { return (1 + imp.Duplicate) / max(1-imp.Corrupt, 0.01) }

// relativeTimingError returns trainTimingError as a fraction of the time in which a train passes a link.
func relativeTimingError(packets, frameBytes int, bitsPerSec float64) float64 {
	trainSeconds := float64((packets-1)*frameBytes*8) / bitsPerSec
	return trainTimingError.Seconds() / trainSeconds
}

func canBeTimed(train arrivals) bool {
	arrived := len(train.Delays)
	return arrived >= minTimedPackets && float64(arrived) >= minTimedTrainPart*float64(train.Sent)
}

// arrivalRate returns the rate at which the packets of a train arrived. It ignores lost packets: a full queue drops
// them on entry, and the other packets still leave at the link's rate.
func arrivalRate(train arrivals, frameBytes int) (bitsPerSec float64, ok bool) {
	if !canBeTimed(train) {
		return 0, false
	}
	const minSpread = time.Microsecond // the kernel may deliver all packets of a train at the same instant
	spread := max(slices.Max(train.Delays)-slices.Min(train.Delays), minSpread)
	gap := float64(spread) / float64(len(train.Delays)-1)

	if len(train.Delays) >= minLongTrain {
		if steady := medianGap(train.Delays); !rateDeviates(steady, gap, maxGapCorrection) {
			gap = steady
		}
	}
	return float64(frameBytes*8) * 1e9 / gap, true
}

// medianGap returns the typical time between the packets of a long train, in nanoseconds. Unlike the mean, it ignores
// that the first packets are late while an idle CPU wakes up, and that the sender pauses between system calls. It times
// sections of various lengths, because packets may arrive in small batches.
func medianGap(delays []time.Duration) float64 {
	sorted := slices.Sorted(slices.Values(delays))
	shortest := len(sorted) / 8

	var gaps []float64
	for i := range sorted {
		if length := shortest + i%shortest; i+length < len(sorted) {
			gaps = append(gaps, float64(sorted[i+length]-sorted[i])/float64(length))
		}
	}
	return stats.Quantile(gaps, 0.5)
}

// fitPacketGap returns the time between consecutive packets of a train in nanoseconds, by a least-squares fit. Like
// arrivalRate, it assumes that lost packets never entered the queue.
func fitPacketGap(train arrivals) (ns float64, ok bool) {
	if !canBeTimed(train) {
		return 0, false
	}

	middle := float64(len(train.Delays)-1) / 2
	var xy, xx float64
	for i, delay := range train.Delays {
		x := float64(i) - middle // these sum to 0, so the mean delay cancels out
		xy += x * float64(delay)
		xx += x * x
	}
	return xy / xx, true
}

// robustStdDev estimates the standard deviation from the interquartile range, assuming a normal distribution. Outliers,
// such as packet trains that a busy host has interrupted, therefore do not affect it.
func robustStdDev(rates []float64) float64 {
	if len(rates) < minScatterTrains {
		return 0
	}
	return (stats.Quantile(rates, 0.75) - stats.Quantile(rates, 0.25)) / 1.349
}
