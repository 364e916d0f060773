package sweep

import (
	"math"
	"slices"

	"brownout/internal/stats"
)

// A trial is an outlier if it differs from the median of the nearby trials by more than both of these limits.
const (
	outlierRatio   = 1.1
	outlierStdDevs = 4 // in standard deviations of the curve's noise
)

// withoutOutliers applies a Hampel filter. kept is the curve without the trials that are far from the others at the
// same and neighbouring swept values, as after a stall of the host. suspect lists the points that had such trials. One
// outlier would tilt a line that is fitted to few trials. A monotonic curve has no outliers, however steep it is.
// Metrics that may be 0, such as a count of elections, are not filtered.
func withoutOutliers(f Metric, points []Point) (kept, suspect []Point) {
	if f.MayBeZero() {
		return points, nil
	}
	maxDeviation := max(outlierRatio, math.Exp(outlierStdDevs*estimateNoise(points)))
	for i, p := range points {
		median := stats.Median(nearbyValues(points, i))
		values := slices.DeleteFunc(slices.Clone(p.values),
			func(v float64) bool { return maxRatio(v, median) > maxDeviation })
		if p.N > 1 && maxRatio(slices.Min(p.values), slices.Max(p.values)) <= maxDeviation {
			values = p.values // The point's trials agree with each other, so keep them all.
		}
		if len(values) < p.N || (p.N == 2 && maxRatio(p.values[0], p.values[1]) > maxDeviation) {
			suspect = append(suspect, p)
		}
		switch {
		case p.N > 1 && len(values) == 0:
			// All trials look like outliers and the wrong ones cannot be identified, so keep the point.
			kept = append(kept, p)
		case len(values) > 0:
			kept = append(kept, p.withValues(f, values))
		}
	}
	return kept, suspect
}

// nearbyValues returns the values of points[at]. If they are too few to outvote an outlier, it adds the medians of up
// to two points on either side.
func nearbyValues(points []Point, at int) []float64 {
	values := slices.Clone(points[at].values)
	if len(values) > 2 {
		return values
	}
	for i := 1; i <= min(2, at, len(points)-1-at); i++ {
		values = append(values, stats.Median(points[at-i].values), stats.Median(points[at+i].values))
	}
	return values
}

// estimateNoise estimates the standard deviation of the logarithms of a curve's values. It uses the median difference
// between two trials of the same setting, which is robust to outliers. It returns 0 if there are too few such pairs.
func estimateNoise(points []Point) float64 {
	// Two samples of a normal distribution differ by a median of 0.954 standard deviations.
	const minPairs, medianSDs = 5, 0.954
	var steps []float64
	for _, p := range points {
		for i := 1; i < p.N; i++ {
			steps = append(steps, math.Log(maxRatio(p.values[i-1], p.values[i])))
		}
	}
	if len(steps) < minPairs {
		return 0
	}
	return stats.Median(steps) / medianSDs
}

func countTrials(points []Point) (n int) {
	for _, p := range points {
		n += p.N
	}
	return n
}
