package disk

import (
	"fmt"
	"math"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/stats"
)

// burstQuantile is the quantile of the bursts' rates that is compared with the limit.
const burstQuantile = 0.9

// A burstSamples value holds the probes of a limit in slowfs, which are bursts of back-to-back operations.
type burstSamples struct {
	rateLimit
	MaxPause time.Duration // the longest pause between two bursts
	Measured time.Duration // the total length of the measurements
	Nodes    []burstNode
}

// A burstNode holds the bursts of one node's probe.
type burstNode struct {
	Node          string
	BurstOps      int
	BurstDuration time.Duration // how long a burst takes at the limit
	ProbeRates    []float64     // the probe's rate in each burst
	InFlight      time.Duration // how long the current burst has been running
}

// judgeBursts compares each node's rate with the limit.
func judgeBursts(s burstSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var details []string
	bursts := 0
	slowest := math.Inf(1)
	for _, n := range s.Nodes {
		if len(n.ProbeRates) == 0 {
			// Ask for extra time, because the first burst may begin before the measurement and so not count.
			found.TooFewSamples(max(3*n.BurstDuration+s.MaxPause, 2*s.Measured),
				"%s: no burst of %d operations completed (one has been running for %s)", n.Node, n.BurstOps,
				fault.FormatDuration(n.InFlight))
			continue
		}

		rate := stats.UpperQuantile(n.ProbeRates, burstQuantile)
		probeText := fmt.Sprintf("%s at p90 of %d bursts, max %s, p50 %s", s.formatRate(rate), len(n.ProbeRates),
			s.formatRate(stats.UpperQuantile(n.ProbeRates, 1)), s.formatRate(stats.UpperQuantile(n.ProbeRates, 0.5)))
		details = append(details, n.Node+": "+probeText)
		slowest = min(slowest, s.judgeRate(&found, n.Node, nodeIO{}, rate))
		bursts += len(n.ProbeRates)
	}

	values := map[string]any{"n": bursts}
	if !math.IsInf(slowest, 1) {
		values[s.Unit+"_per_s"] = slowest
	}
	return found.Answer(values, s.summary(slowest, details))
}

// judgeBurstsHeal checks that each node's disk allows clearly more than the limit.
func judgeBurstsHeal(s burstSamples) (fault.Reading, fault.Answer, error) {
	for _, n := range s.Nodes {
		if len(n.ProbeRates) == 0 {
			return fault.AnswerNo(nil, "%s: no probe burst completed (one has been running for %s)", n.Node,
				fault.FormatDuration(n.InFlight))
		}
	}
	return judgeLimitHeal(rateSample{rateLimit: s.rateLimit, Rate: s.availableRate(1)})
}

// availableRate estimates the rate that the slowest disk allows, as the q-quantile of its probe's rates.
func (s burstSamples) availableRate(q float64) float64 {
	slowest := math.Inf(1)
	for _, n := range s.Nodes {
		slowest = min(slowest, stats.UpperQuantile(n.ProbeRates, q))
	}
	return slowest
}
