package stats

import (
	"math"
	"slices"
	"sync"
)

// A StepCount counts the trials at one step of a stimulus, such as a fault intensity, by whether they showed an effect.
type StepCount struct{ With, Without int }

// An Onset is the posterior distribution of the position at which half of all trials show an effect. Positions are in
// steps, counted from 0, and may lie between two steps or slightly outside the scale.
//
// The model is the logistic dose-response curve, with a uniform prior for its midpoint. Its steepness is unknown, so a
// sharp cliff gets a narrow interval, and a range of steps with mixed outcomes gets a wide one.
type Onset struct {
	cumulative []float64 // unnormalized cumulative probability at each point of the grid
}

const (
	onsetGridPerStep = 10 // points of the posterior's grid for each step
	onsetMarginSteps = 2  // how far beyond each end of the scale the midpoint may lie
	// onsetLapseRate is the probability that a trial has the wrong outcome however far it is from the midpoint, as
	// after a stall of the host. It keeps a single such trial from deciding the result.
	onsetLapseRate = 0.01
)

// onsetWidths is the prior for the scale of the logistic curve, in steps.
var onsetWidths = []struct{ steps, prior float64 }{{0.2, 0.15}, {0.4, 0.2}, {0.8, 0.25}, {1.6, 0.25}, {3.2, 0.15}}

// maxOnsetDistance is the distance from the midpoint, in points of the grid, beyond which all curves count as flat.
const maxOnsetDistance = 25 * onsetGridPerStep

// onsetLogProbabilities holds the logarithm of the probability of an effect. It is indexed like onsetWidths, and then
// by the distance above the midpoint in points of the grid, plus maxOnsetDistance.
var onsetLogProbabilities = sync.OnceValue(func() (table [][]float64) {
	for _, width := range onsetWidths {
		var curve []float64
		for distance := -maxOnsetDistance; distance <= maxOnsetDistance; distance++ {
			logistic := 1 / (1 + math.Exp(-float64(distance)/onsetGridPerStep/width.steps))
			curve = append(curve, math.Log(onsetLapseRate+(1-2*onsetLapseRate)*logistic))
		}
		table = append(table, curve)
	}
	return table
})

// FitOnset estimates where an effect sets in, from the counts at each step in ascending order of the stimulus.
func FitOnset(counts []StepCount) Onset {
	points := (len(counts)-1+2*onsetMarginSteps)*onsetGridPerStep + 1
	logPosterior := make([]float64, 0, points*len(onsetWidths))
	curves := onsetLogProbabilities()
	for midpoint := range points {
		for i, width := range onsetWidths {
			logPosterior = append(logPosterior, math.Log(width.prior)+onsetLogLikelihood(counts, midpoint, curves[i]))
		}
	}
	peak := slices.Max(logPosterior)
	var onset Onset
	sum := 0.0
	for byWidth := range slices.Chunk(logPosterior, len(onsetWidths)) {
		for _, logProbability := range byWidth {
			sum += math.Exp(logProbability - peak)
		}
		onset.cumulative = append(onset.cumulative, sum)
	}
	return onset
}

// Quantile returns the position below which the midpoint lies with probability q.
func (o Onset) Quantile(q float64) float64 {
	i, _ := slices.BinarySearch(o.cumulative, q*o.cumulative[len(o.cumulative)-1])
	return float64(i)/onsetGridPerStep - onsetMarginSteps
}

// onsetLogLikelihood returns the log-likelihood of the counts under one curve, whose midpoint is a point of the grid.
func onsetLogLikelihood(counts []StepCount, midpoint int, curve []float64) (sum float64) {
	for step, count := range counts {
		if count == (StepCount{}) {
			continue
		}
		distance := min(max((step+onsetMarginSteps)*onsetGridPerStep-midpoint, -maxOnsetDistance), maxOnsetDistance)
		// The curve is symmetric: no effect at a distance is as likely as an effect at the opposite distance.
		sum += float64(count.With) * curve[maxOnsetDistance+distance]
		sum += float64(count.Without) * curve[maxOnsetDistance-distance]
	}
	return sum
}
