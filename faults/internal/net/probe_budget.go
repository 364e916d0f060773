package net

// The link emulator gives probes no part of a limited bandwidth, but netem queues them like other packets. These limits
// keep a link's probes below 2 % of its bandwidth there, and bound their CPU time with either provider.
const (
	sparseTrainLoad    = 0.01  // fraction of a link's limit for periodic packet trains
	netemProbeLoad     = 0.005 // fraction of a netem limit for the probes of another fault
	maxTrainPacketRate = 1000  // packets per second in the periodic trains of all links of a fault
	minProbeRate       = 10    // probes per second on one link; fewer would not verify a short fault or a heal
)

// denseRate returns the trains per second on each link, for a measurement that needs many trains.
func (s trainShape) denseRate(links int) float64 {
	return min(s.TrainsPerSecond, max(s.affordableRate(links), minTrainRate))
}

// sparseRate returns the trains per second that watch a constant limit on each link.
func (s trainShape) sparseRate(limit float64, links int) float64 {
	trainBits := float64(8 * s.Count * s.frameBytes())
	return min(s.TrainsPerSecond, s.affordableRate(links), sparseTrainLoad*limit/trainBits)
}

func (s trainShape) affordableRate(links int) float64 {
	return maxTrainPacketRate / float64(links*s.Count)
}

// probeRateUnderNetem lowers a planned number of probes per second to what a netem limit allows.
func probeRateUnderNetem(planned, limit float64, frameBytes int) float64 {
	return min(planned, max(netemProbeLoad*limit/float64(8*frameBytes), minProbeRate))
}

// The numbers of samples that a meter keeps when it slows its probes down.
const (
	enoughProbes        = 15  // on each link, for a constant delay or a partition
	enoughVaryingDelays = 300 // on each link
	enoughHits          = 100 // affected probes on all links, at which half the requested fraction is 5 sigma away
)

// widenStride doubles a prober's stride as long as enough samples remain, and each link is still probed minProbeRate
// times a second. surplus is the number of samples as a multiple of enough. roundsPerSecond applies to stride 1.
func widenStride(stride int, surplus, roundsPerSecond float64) int {
	for ; surplus >= 2 && roundsPerSecond/float64(2*stride) >= minProbeRate; surplus /= 2 {
		stride *= 2
	}
	return stride
}

// A pacer selects a fraction of a sender's ticks, beginning with the first.
type pacer struct{ debt float64 }

func (p *pacer) isDue(fraction float64) bool {
	due := p.debt <= 0
	if due {
		p.debt++
	}
	p.debt -= min(fraction, 1)
	return due
}
