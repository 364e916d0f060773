package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/internal/stats"
)

// FailFunc is a function that runs a case once and reports whether it reproduces the violation. An error aborts the
// caller.
type FailFunc func(Case) (bool, error)

// A FailureRate is a case's number of failures out of its attempts.
type FailureRate = stats.Ratio

// failureProbability estimates the chance that the next run fails. It stays below 1, which a few tries cannot prove.
func failureProbability(r FailureRate) float64 { return float64(r.Hits) / (float64(r.N) + 0.5) }

// runsToSeeFailure returns the number of runs of which at least one fails with a chance of 95 %. r must have a failure.
func runsToSeeFailure(r FailureRate) int {
	const chanceOfNone = 0.05
	return int(math.Ceil(math.Log(chanceOfNone) / math.Log(1-failureProbability(r))))
}

// maxReproduceRounds is the number of rounds over all candidates after which a failure counts as too rare to reproduce.
const maxReproduceRounds = 4

// Reproduce returns the first case that fails again, and its failure rate. The rate has no failures if no case fails.
// The cases must be ordered smallest first. Each gets tries attempts per round.
func Reproduce(cases []Case, tries int, fails FailFunc) (c Case, r FailureRate, err error) {
	for round := range maxReproduceRounds {
		for _, c = range cases {
			r, err = MeasureFailureRate(c, tries, fails)
			r.N += round * tries
			if r.Hits > 0 || err != nil {
				return c, r, err
			}
		}
	}
	return c, r, nil
}

// MeasureFailureRate returns a case's failure rate over tries attempts, or over the attempts before an error.
func MeasureFailureRate(c Case, tries int, fails FailFunc) (r FailureRate, err error) {
	for range tries {
		hit, err := fails(c)
		if err != nil {
			return r, err
		}
		r.Add(hit)
	}
	return r, nil
}

const (
	// rejectRateFactor is the factor by which a smaller case's failure rate must drop for [NewSequentialFailFunc] to
	// reject the case.
	rejectRateFactor = 4
	// decisionErrorRate is the probability that [NewSequentialFailFunc] wrongly accepts, or wrongly rejects, a case.
	decisionErrorRate = 0.1
	// maxTriesPerStep is the maximum number of runs for one decision. It is enough for a failure rate of one in ten.
	maxTriesPerStep = 30
)

// NewSequentialFailFunc returns a function that reports whether a smaller case still fails about as often as rate. It
// uses Wald's sequential probability ratio test of rate against a quarter of rate.
func NewSequentialFailFunc(rate FailureRate, fails FailFunc) FailFunc {
	high := max(failureProbability(rate), 0.1) // A few tries cannot prove a lower rate.
	low := high / rejectRateFactor
	threshold := math.Log((1 - decisionErrorRate) / decisionErrorRate)
	return func(c Case) (bool, error) {
		sum := 0.0
		for range maxTriesPerStep {
			hit, err := fails(c)
			if err != nil {
				return false, err
			}
			if hit {
				sum += math.Log(high / low)
			} else {
				sum += math.Log((1 - high) / (1 - low))
			}
			if math.Abs(sum) >= threshold {
				break
			}
		}
		return sum > 0, nil
	}
}

// Shrink reduces a failing case step by step, and accepts each step for which stillFails returns true. It returns the
// original case and every accepted step, smallest last, even after an error.
func Shrink(c Case, stillFails FailFunc) ([]Case, error) {
	steps := []Case{c}
	var failed error
	try := func(smaller Case) bool {
		if failed != nil {
			return false
		}
		ok, err := stillFails(smaller)
		failed = err
		if ok && err == nil {
			c = smaller
			steps = append(steps, c)
			return true
		}
		return false
	}
	if smaller := c; c.After > 2*ElectionGap { // Start with the reductions that speed up all later attempts.
		smaller.After = 2 * ElectionGap
		try(smaller)
	}
	if c.longestGap() > ElectionGap {
		try(c.WithMaxGap(ElectionGap))
	}
	// State that carries over from one plan to a later one is mostly on disk, so try the last fault with only one
	// earlier restart. These attempts are quick.
	for i := len(c.Faults) - 2; i >= 0 && len(c.Faults) > 3; i-- {
		if pair := c; c.Faults[i].RestartsNode() {
			pair.Faults = []Fault{c.Faults[i], c.Faults[len(c.Faults)-1]}
			try(pair.WithMaxGap(2 * ElectionGap))
		}
	}
	remove := func(n int) {
		for i := 0; i < len(c.Faults) && failed == nil; {
			if !try(c.withoutFaults(i, n)) {
				i += n
			}
		}
	}
	for n := max(len(c.Faults)/2, 1); n > 0; n /= 2 {
		remove(n)
	}
	if c.CanUseSingleNode && len(c.Faults) == 0 && !c.IsSingleNode { // That makes the later attempts quicker.
		try(c.OnSingleNode())
	}
	// The needed settings tell this failure from others, so find them before the time runs out.
	for _, s := range slices.Backward(c.Settings) {
		if !try(c.WithoutSetting(s)) && failed == nil {
			c.neededSettings = append([]Setting{s}, c.neededSettings...)
			steps[len(steps)-1] = c
		}
	}
	remove(1) // Try again, because an earlier removal may have been rejected wrongly.
	for i := range c.Faults {
		for _, simpler := range append(slices.Clip(FaultSimplifications), withMinLength) {
			smaller := c
			smaller.Faults = slices.Clone(c.Faults)
			smaller.Faults[i] = simpler(c.Faults[i])
			if smaller.Faults[i] != c.Faults[i] {
				try(smaller)
			}
		}
	}
	for smaller := c; c.isResizable() && len(c.Nodes.Replicas()) > 3; {
		smaller.Nodes = NumberedLayout(len(c.Nodes.Replicas()) - 2)
		if !try(smaller) {
			break
		}
	}
	return steps, failed
}

// ConfirmShrunkCase verifies that the result of shrinking still fails, and returns it with its failure rate. cases
// holds the steps that shrinking accepted, smallest last. If the last case never fails, some step was accepted wrongly.
// The function then tries the case at half the index, and so on down to the first case.
func ConfirmShrunkCase(cases []Case, tries int, fails FailFunc) (c Case, r FailureRate, err error) {
	for i := len(cases) - 1; ; i /= 2 {
		c = cases[i]
		c.neededSettings = cases[len(cases)-1].neededSettings // A wrong acceptance puts no rejection in doubt.
		if r, err = MeasureFailureRate(c, tries, fails); r.Hits > 0 || err != nil || i == 0 {
			return c, r, err
		}
	}
}

// FindingHeaderComment returns the header comment of a finding's scenario file, with its failure rates.
func FindingHeaderComment(command, kind string, r FailureRate, curve []PrefixFailureRate) string {
	text := fmt.Sprintf("Found by brownout %s: %s\n\nFails in %s.", command, kind, formatRuns(r))
	if r.N == 0 {
		text = fmt.Sprintf("Found by brownout %s: %s\n\nThe failure rate was not measured.", command, kind)
	}
	for _, s := range curve[:max(0, len(curve)-1)] {
		text += fmt.Sprintf("\nCut after %s: fails in %d of %d.", cmp.Or(s.LastFaultKind, "no fault"),
			s.Failed, s.Tries)
	}
	return text
}

// FaultSimplifications are shrinking steps for one fault. The first removes its trigger, and the second widens it to
// all files and calls. Either may leave the fault unchanged.
var FaultSimplifications = []func(Fault) Fault{
	func(f Fault) Fault {
		f.When = ""
		f.Wait = 0
		f.ArmAfterPrevious = false
		return f
	},
	func(f Fault) Fault {
		if CanFilterCalls(f.Kind) {
			f.Params.Delete("file")
			f.Params.Delete("percent")
		}
		return f
	},
}

// withMinLength is the only step that shortens a fault. A search for the shortest length that still fails would end
// where the failure begins to get rare, and the scenario would then often pass on another host.
func withMinLength(f Fault) Fault {
	f.For = min(f.For, MinFaultLength)
	return f
}
