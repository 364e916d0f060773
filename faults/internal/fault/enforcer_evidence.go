package fault

import (
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	// maxSurprise bounds random deviations. A correct enforcer exceeds it with a probability of e^-16, or 1e-7.
	maxSurprise = 16

	// A delay is never early, but a busy host makes it late. So only the fastest of several can show that it is too long.
	minDelayFraction  = 0.99
	maxDelayFraction  = 1.25
	maxLateness       = 2 * time.Millisecond
	minDelaysToRefute = 20
)

// HeldDelays are the times for which an enforcer held the store's packets or calls.
type HeldDelays struct {
	Sample []time.Duration
	// Finished is the fraction of the delays that have ended. The sample lacks the others, which may be the longest.
	Finished float64
	// Correlation is that of consecutive delays. At 1, as for a trace, only the range of the delays is checked.
	Correlation float64
	MayQueue    bool // whether a short delay can wait behind a longer one
}

// Deviation describes how the delays contradict the distribution want, or returns "". One delay can be too short.
func (h HeldDelays) Deviation(want Distribution) string {
	if len(h.Sample) == 0 {
		return ""
	}
	sorted := slices.Sorted(slices.Values(h.Sample))
	describe := func(q float64) string {
		return fmt.Sprintf("p%.0f of the delays is %s, not %s (n=%d)",
			100*q, FormatDuration(NearestRankQuantile(sorted, q)), FormatDuration(want(q)), len(sorted))
	}

	// The Dvoretzky-Kiefer-Wolfowitz inequality bounds the error of all ranks together.
	independent := float64(len(sorted)) * (1 - h.Correlation) / (1 + h.Correlation)
	rankError := math.Sqrt(maxSurprise / (2 * independent))
	for _, q := range []float64{0.5, 0.1, 0.9} {
		shortest := want(max(q*h.Finished-rankError, 0))
		if float64(NearestRankQuantile(sorted, q)) < minDelayFraction*float64(shortest) {
			return describe(q)
		}
	}

	longest := want(min(0.1+rankError, 1))
	if h.MayQueue {
		longest = want(1)
	}
	isTooLong := float64(NearestRankQuantile(sorted, 0.1)-maxLateness) > maxDelayFraction*float64(longest)
	if isTooLong && len(sorted) >= minDelaysToRefute {
		return describe(0.1)
	}
	return ""
}

// ShareDeviates reports whether chance cannot explain that the fraction got of some independent trials was affected,
// if each has the probability want. It uses the Chernoff bound, which holds for any number of trials.
func ShareDeviates(got, want, trials float64) bool {
	term := func(got, want float64) float64 {
		if got == 0 {
			return 0
		}
		return got * math.Log(got/want)
	}
	return trials*(term(got, want)+term(1-got, 1-want)) > maxSurprise
}
