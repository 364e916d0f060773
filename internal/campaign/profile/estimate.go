package profile

// This file estimates the tolerated intensity from the measured latencies, which say more than whether a trial met the
// limit.

import (
	"math"
	"slices"

	"brownout/internal/campaign/sweep"
	"brownout/internal/stats"
)

// The sources of a [Threshold] whose state is [Found].
const (
	// BasisBracket: Low and High are the tested bracket, and nothing is known within it. Value is only the middle
	// between the two tested intensities around the threshold.
	BasisBracket = "bracket"
	// BasisInterpolation: Value is interpolated from the latencies. Low and High are the tested bracket.
	BasisInterpolation = "interpolation"
	// BasisFit: Value is fitted to the latencies. Low and High are its 95 % confidence interval.
	BasisFit = "fit"
)

// minTrialsForFit is how many trials a bracket needs for a confidence interval.
const minTrialsForFit = 4

// severity returns a number that grows with the fault, and on which latency depends about linearly: the intensity, or
// the reciprocal of a limit. It is its own inverse.
func (f Fault) severity(intensity float64) float64 {
	if f.IsLimit() {
		return 1 / intensity
	}
	return intensity
}

// latencyRatios returns the latencies of a step's least disturbed trials as multiples of the limit. It returns none
// if the limit is not on a latency, or if one of them is only a bound.
func (c *cellState) latencyRatios(step int) (ratios []float64) {
	for _, t := range c.leastDisturbedTrialsAt(step) {
		isExact := t.Metric > 0 && t.Limit > 0 && !t.Values[c.limitMetric.Query.String()].IsOnlyBound()
		if !c.limitMetric.IsLatency() || !isExact {
			return nil
		}
		ratios = append(ratios, t.Metric/t.Limit)
	}
	return ratios
}

// estimateTolerated returns t with the intensity at which the latency meets the limit, if it rises smoothly there.
func (c *cellState) estimateTolerated(t Threshold, l location) Threshold {
	if l.state != Found || c.latencyRatios(l.before) == nil || c.latencyRatios(l.at) == nil {
		return t
	}

	crossing, isSmooth := c.fitLatencies(l)
	if !isSmooth {
		return t
	}

	// If the latency at one end is right at the limit, the line may meet the limit a little outside the bracket.
	value := min(max(c.fault.severity(crossing.Dose), t.Low), t.High)
	t.Basis = BasisInterpolation
	t.Value = roundIntensity(value)
	if c.countValid(l.low, l.high) >= minTrialsForFit && crossing.WithinTestedRange {
		ends := []float64{value, c.fault.severity(crossing.Low), c.fault.severity(crossing.High)}
		t.Basis = BasisFit
		t.Low, t.High = roundIntensity(slices.Min(ends)), roundIntensity(slices.Max(ends))
	}
	return t
}

// fitLatencies returns the severity at which a line through the latencies around a bracket meets the limit.
func (c *cellState) fitLatencies(l location) (_ sweep.Crossing, isSmooth bool) {
	// The points next to the bracket show the slope, and how much repeated trials differ.
	const neighbourSteps = 2
	// The fit takes a doubled latency for a jump. But a percentile rises only once enough requests meet the fault, so
	// it can double in one step and still lie on a line. Adding the limit to both sides allows that rise.
	const limit, offset = 1.0, 1.0

	var curve []sweep.Sample
	for step := max(l.low-neighbourSteps, 0); step <= min(l.high+neighbourSteps, len(c.scale)-1); step++ {
		sample := sweep.Sample{Dose: c.fault.severity(c.scale[step])}
		for _, ratio := range c.latencyRatios(step) {
			sample.Values = append(sample.Values, ratio+offset)
		}
		if sample.Values != nil {
			curve = append(curve, sample)
		}
	}
	return sweep.FitCrossing(curve, limit+offset)
}

// predictTolerated returns the position at which the latency would meet the limit, if what the fault adds to it grew in
// proportion to the fault. It extrapolates from the tested step whose latency is nearest to the limit. ok is false if
// none is near, or if the trials contradict such predictions.
func (c *cellState) predictTolerated(l location) (position float64, ok bool) {
	const maxFactor, maxPredictions = 4, 5

	nearest := math.Inf(1)
	numNear := 0
	for _, step := range c.testedSteps() {
		ratios := c.latencyRatios(step)
		if ratios == nil {
			continue
		}
		trial := c.trialsAt(step)[0]
		healthy := trial.Baseline.Metric / trial.Limit
		factor := (1 - healthy) / (stats.Median(ratios) - healthy)
		if factor <= 0 || math.Abs(math.Log(factor)) > math.Log(maxFactor) {
			continue
		}

		numNear++
		isEnd := step == l.at || step == l.before
		if distance := math.Abs(math.Log(factor)); isEnd && distance < nearest {
			nearest = distance
			position = float64(step) + stepsPerDecade*math.Log10(factor)
		}
	}

	isInBracket := position < float64(l.at) && (l.state == BelowTested || position > float64(l.before))
	return position, c.fault.addsTime() && !math.IsInf(nearest, 1) && isInBracket && numNear <= maxPredictions
}
