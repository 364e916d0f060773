package net

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

const (
	floodTolerance = 0.2 // fraction by which the flood may fall short of the requested rate

	// After the heal, the target may send more than at the baseline for a while. A receiver may therefore get
	// healedFloodFraction of its rate during the flood, or its baseline rate, and healedFloodMargin on top of either.
	healedFloodFraction = 0.5
	healedFloodMargin   = 1e6 // in bits per second

	baselineTrafficNoise = 0.25 // fraction by which the target's own traffic may vary
)

// floodSamples are the samples of net.flood. Rates are in bits per second.
type floodSamples struct {
	Receivers []floodReceiver
	Links     []floodedLink
	Capacity  float64 // bandwidth of the slowest link at the baseline
	SentRate  float64 // traffic that the virtual switch forwarded or dropped on the links; 0 if it has no counters
	TCP       tcpSummary
}

// A floodedLink holds the probes that shared a link with the flood.
type floodedLink struct {
	Link          fault.Link
	Limit         int64 // of other faults, in bits per second; 0 if there is none
	BaselineDelay time.Duration
	arrivals
}

// A floodReceiver holds the rates of all traffic that arrived at an endpoint, in bits per second.
type floodReceiver struct {
	Name                    string
	BaselineRate, FloodRate float64
	HealedRate              float64 // set only after the heal
}

// judgeFlood checks that each receiver gets the requested traffic, or as much as its links carry.
func judgeFlood(s floodSamples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	requested, capacity := d.Float("limit_bits_per_s"), s.currentCapacity()
	isSaturated := capacity < requested
	perLink := min(requested, capacity)
	linksTo := map[string]float64{}
	for _, l := range s.Links {
		linksTo[l.Link.To]++
	}

	var f fault.Findings
	var goodput, expected float64
	for _, r := range s.Receivers {
		got, want := r.FloodRate, perLink*linksTo[r.Name]
		if !isSaturated { // otherwise the flood shares the link's capacity with the baseline traffic
			got -= r.BaselineRate
		}
		goodput += got
		expected += want
		if got < (1-floodTolerance)*want {
			f.Mismatch("%s received %s of flood traffic (expected %s)", r.Name, fault.FormatBitRate(got),
				fault.FormatBitRate(want))
		}
	}

	addedDelays, lost := s.effectOnProbes()
	p50, p99 := stats.Quantile(addedDelays, 0.5), stats.Quantile(addedDelays, 0.99)
	values := map[string]any{
		"bits_per_s": goodput, "asked_bits_per_s": expected,
		"sent_bits_per_s": s.SentRate, "capacity_bits_per_s": capacity,
		"p50_ns": int64(p50), "p99_ns": int64(p99), "lost_percent": 100 * lost.fraction(), "n": lost.N,
	}

	links := float64(len(s.Links))
	why := fmt.Sprintf(
		"flood %s (requested %s); link capacity %s; probe latency %s (p50), %s (p99), %d of %d probes lost%s",
		fault.FormatBitRate(goodput), fault.FormatBitRate(requested*links), fault.FormatBitRate(capacity),
		fault.FormatSigned(p50), fault.FormatSigned(p99), lost.K, lost.N, s.TCP.report(values))
	if isSaturated {
		taken := 100 * goodput / (capacity * links)
		values["taken_percent"] = taken
		why += fmt.Sprintf("; the flood uses %.0f%% of the capacity", taken)
	}
	return f.Answer(values, why)
}

// currentCapacity returns the bandwidth of the slowest link, on which a limit may have been set since the baseline.
func (s floodSamples) currentCapacity() float64 {
	capacity := s.Capacity
	for _, l := range s.Links {
		if limit := float64(l.Limit); limit > 0 {
			capacity = min(capacity, limit)
		}
	}
	return capacity
}

func (s floodSamples) effectOnProbes() (addedDelays []time.Duration, lost proportion) {
	for _, l := range s.Links {
		addedDelays = append(addedDelays, subtractDelay(l.Delays, l.BaselineDelay)...)
		lost.add(l.lost())
	}
	return addedDelays, lost
}

// floodHealSamples are the samples after the heal of net.flood.
type floodHealSamples struct {
	Receivers []floodReceiver
	Requested float64 // the flood's rate on each link; 0 if it was never measured
}

// judgeFloodHeal checks that the receivers' traffic has dropped.
func judgeFloodHeal(s floodHealSamples) (fault.Reading, fault.Answer, error) {
	for _, r := range s.Receivers {
		maxRate := max(healedFloodFraction*r.FloodRate, r.BaselineRate) + healedFloodMargin
		if r.HealedRate > maxRate || r.stillReceives(s.Requested) {
			return fault.AnswerNo(nil, "%s still receives %s", r.Name, fault.FormatBitRate(r.HealedRate))
		}
	}
	return fault.AnswerYes(nil, "the receivers' traffic has dropped")
}

// stillReceives reports whether a flood of the requested rate clearly remains, even if it is below healedFloodMargin:
// the traffic is still that far above the baseline, and the heal has not lowered it.
func (r floodReceiver) stillReceives(requested float64) bool {
	excess := r.HealedRate - r.BaselineRate
	isElevated := fault.ShowsEffect(excess, requested) && excess > baselineTrafficNoise*r.BaselineRate
	hasDropped := fault.ShowsEffect(r.FloodRate-r.HealedRate, requested)
	return isElevated && !hasDropped
}
