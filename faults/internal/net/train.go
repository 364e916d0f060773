package net

import (
	"slices"
	"time"

	"brownout/internal/stats"
)

// The parameters of packet trains, which are series of back-to-back probes. A train lasts long enough to be timed to
// within 1 %, if the queue can hold it. Trains amount to 5 % of a link's rate, or 10 % on a slow link.
const (
	trainDuration        = 5 * time.Millisecond
	minTrainPackets      = 4 // smallest number of packets in a train
	maxTrainBytes        = 1 << 20
	maxTrainLoad         = 0.05
	minTrainRate         = 2.0 // packet trains per second, unless they would exceed maxTrainLoadSlowLink
	maxTrainLoadSlowLink = 0.1

	minScatterTrains  = 4   // smallest number of packet trains whose scatter can be estimated
	minTimedPackets   = 3   // number of a train's packets that must arrive for it to be timed
	minTimedTrainPart = 0.5 // fraction of a train's packets that must arrive for it to be timed
	minLongTrain      = 64  // number of packets from which a train is timed by its median gap
	// maxGapCorrection is the fraction by which that median may differ from the mean. Beyond it, a train was not paced.
	maxGapCorrection = 0.5
)

// A trainShape describes the packet trains (series of back-to-back probes) that measure one bandwidth.
type trainShape struct {
	Size, Count     int     // payload bytes per packet, and packets per train
	TrainsPerSecond float64 // highest number of trains per second on each link
}

// trainShapeFor returns the shape of the packet trains for a link with a rate of limit bits per second and a queue of
// queue bytes. Each packet has between minSize and maxSize bytes of payload.
func trainShapeFor(limit float64, queue, minSize, maxSize int) trainShape {
	bytes := limit * trainDuration.Seconds() / 8
	s := trainShape{Size: min(maxSize, max(int(bytes/8)-frameHeadersLen, minSize))} // aim for eight packets per train
	frame := s.frameBytes()
	maxBytes := maxTrainBytes
	if queue > 0 {
		maxBytes = min(maxBytes, queue*2/3)
	}
	s.Count = max(min(int(bytes)/frame+1, maxBytes/frame), minTrainPackets)
	bits := float64(s.Count * frame * 8)
	s.TrainsPerSecond = min(max(limit*maxTrainLoad/bits, min(minTrainRate, limit*maxTrainLoadSlowLink/bits)), 20)
	return s
}

func (s trainShape) frameBytes() int { return s.Size + frameHeadersLen }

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

// rateDeviates reports whether got differs from want by more than the fraction tolerance.
func rateDeviates(got, want, tolerance float64) bool {
	return got < want*(1-tolerance) || got > want*(1+tolerance)
}

// robustStdDev estimates the standard deviation from the interquartile range, assuming a normal distribution. Outliers,
// such as packet trains that a busy host has interrupted, therefore do not affect it.
func robustStdDev(rates []float64) float64 {
	if len(rates) < minScatterTrains {
		return 0
	}
	return (stats.Quantile(rates, 0.75) - stats.Quantile(rates, 0.25)) / 1.349
}
