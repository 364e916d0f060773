package disk

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/quantity"
)

const (
	// The fraction of affected operations may differ from the requested one by the larger of these two tolerances.
	rateToleranceFraction = 0.05
	rateToleranceStdErrs  = 3.5

	minRateSamples     = 5     // the smallest number of operations from which a failure rate is computed
	maxMissProbability = 0.001 // the accepted probability that an active fault affects no operation of a probe

	// A probe is starved if it completed less than this fraction of its planned operations.
	starvedProbeFraction = 0.25
	// A rate is clearly closer to half of the requested rate if it is below halfRateFraction of that rate, and more
	// than halfRateStdErrs below it.
	halfRateFraction = 0.75
	halfRateStdErrs  = 2
)

// An unexpectedResult describes an operation that neither succeeded nor failed in the way that the fault requests.
type unexpectedResult string

// classifyFlips compares the data of a read with the written data. It returns nil if they are equal, a description if
// flipping the requested number of bits explains the difference, and an unexpectedResult otherwise.
func classifyFlips(data, written []byte, requested int) any {
	flipped := countFlippedBits(data, written)
	if flipped == 0 {
		return nil
	}

	description := quantity.Plural(flipped, "bit") + " flipped"
	// A bit that is flipped twice is unchanged, so an even number of flips may be missing.
	if flipped > requested || (requested-flipped)%2 != 0 {
		return unexpectedResult(description)
	}
	return description
}

// countFlippedBits returns the number of bits in which two blocks of the same size differ.
func countFlippedBits(a, b []byte) (n int) {
	for i := range a {
		n += bits.OnesCount8(a[i] ^ b[i])
	}
	return n
}

// A failureSamples value holds the probes of a fault that makes operations fail or return corrupt data.
type failureSamples struct {
	Op            faultfs.Op
	Want          float64       // the fraction of operations that should be affected
	AllAfterOnset bool          // whether all operations fail once the first one has failed
	Effect        string        // what happens to an affected operation, for the summary
	Interval      time.Duration // the planned time between two operations
	Measured      time.Duration // the total length of the measurements
	Probes        []probeSamples
}

// judgeFailures compares the fraction of affected operations on each node with the requested one.
func judgeFailures(s failureSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	var found fault.Findings
	var n, allHits, unexpected int
	for _, p := range s.Probes {
		if s.AllAfterOnset { // ignore the operations before the first failure
			p.Ops = p.Ops[max(slices.IndexFunc(p.Ops, opSample.failed), 0):]
		}

		hits := 0
		for _, op := range p.Ops {
			if op.Unexpected {
				unexpected++
				found.Mismatch("%s: unexpected result of a probe %s: %s", p.Node, opName(s.Op), op.Failure)
			} else if op.failed() {
				hits++
			}
		}
		s.judgeProbe(&found, p, hits)
		allHits += hits
		n += len(p.Ops)
	}

	got := float64(allHits) / float64(max(n, 1))
	values := map[string]any{"n": n, "hits": allHits, "others": unexpected}
	if n > 0 {
		values["percent"] = 100 * got
		values["sigma_percent"] = 100 * fault.ProportionStdErr(s.Want, n)
	}
	return found.Answer(values, describeRate(got, s.Want, n, s.Op, s.Effect))
}

// judgeProbe judges one probe, of whose operations the fault affected hits.
func (s failureSamples) judgeProbe(found *fault.Findings, p probeSamples, hits int) {
	n := len(p.Ops)
	inFlight := fault.FormatDuration(p.InFlight)
	if tooFewForRate(s.Want, hits, n) {
		found.TooFewSamples(fault.EstimateSamplingTime(s.Measured, float64(n), float64(samplesForOneHit(s.Want))),
			"%s: only %d operations completed (one has been running for %s)", p.Node, n, inFlight)
		return
	}

	if why := describeRateMismatch(s.Want, hits, n); why != "" {
		found.Mismatch("%s: %s (one operation has been running for %s)", p.Node, why, inFlight)
	} else if s.mayBeHalfRate(hits, n) {
		found.TooFewSamples(3*s.Measured,
			"%s: %d of %d operations affected, too few to distinguish from half the requested rate", p.Node, hits, n)
	}
}

// mayBeHalfRate reports whether the probe cannot rule out that the fault has only half of the requested failure rate.
// That is the case if a slow host let the probe do far fewer operations than planned, and the measured rate, hits/n, is
// clearly closer to half of the requested rate than to the full rate.
func (s failureSamples) mayBeHalfRate(hits, n int) bool {
	starved := time.Duration(n)*s.Interval < scale(s.Measured, starvedProbeFraction)
	threshold := min(halfRateFraction*s.Want, s.Want-halfRateStdErrs*fault.ProportionStdErr(s.Want, n))
	return starved && float64(hits)/float64(n) < threshold
}

// tooFewForRate reports whether n operations, of which hits were affected, are too few to compare with a fraction.
func tooFewForRate(want float64, hits, n int) bool {
	return n < minRateSamples || (hits == 0 && n < samplesForOneHit(want))
}

// samplesForOneHit returns how many operations are needed for a fault to affect at least one of them almost certainly,
// if it affects the given fraction.
func samplesForOneHit(fraction float64) int {
	if fraction <= 0 {
		return minRateSamples
	}
	return max(minRateSamples, int(math.Ceil(math.Log(maxMissProbability)/math.Log(max(1-fraction, 0)))))
}

// describeRateMismatch returns why hits affected operations out of n do not match the fraction want, or "" if they do.
func describeRateMismatch(want float64, hits, n int) string {
	got := float64(hits) / float64(n)
	tolerance := max(rateToleranceFraction*want, rateToleranceStdErrs*fault.ProportionStdErr(want, n))
	switch {
	case hits == 0:
		return fmt.Sprintf("none of %d operations affected", n)
	case math.Abs(got-want) > tolerance:
		return fmt.Sprintf("%.4g%% of %d operations affected, tolerance %.3g%%", 100*got, n, 100*tolerance)
	}
	return ""
}

// describeRate describes which fraction of n operations showed an effect.
func describeRate(got, want float64, n int, op faultfs.Op, effect string) string {
	return fmt.Sprintf("%.4g%% of %s %s (requested %.4g%%)", 100*got, formatOpCount(n, op), effect, 100*want)
}
