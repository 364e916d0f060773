package sweep

import (
	"math"
	"slices"

	"brownout/internal/stats"
)

// An outlier differs from the median of the visits around it by more than both of these.
const (
	outlierRatio = 1.1
	outlierSDs   = 4 // of the curve's noise
)

// withoutOutliers returns a curve without the visits that are far from the others at their dose and beside it, as after
// a stall of the host (Hampel's filter), and the points that had such visits. One of them would tilt a line that is
// fitted to few. A curve that only rises or falls has none, however steeply. What is counted, such as an election, is none.
func withoutOutliers(f Metric, points []Point) (kept, doubted []Point) {
	if f.MayBeZero() {
		return points, nil
	}
	most := max(outlierRatio, math.Exp(outlierSDs*noise(points)))
	for i, p := range points {
		usual := stats.Median(around(points, i))
		values := slices.DeleteFunc(slices.Clone(p.values), func(v float64) bool { return apart(v, usual) > most })
		if p.N > 1 && apart(slices.Min(p.values), slices.Max(p.values)) <= most {
			values = p.values // they confirm each other
		}
		if len(values) < p.N || p.N == 2 && apart(p.values[0], p.values[1]) > most {
			doubted = append(doubted, p)
		}
		switch {
		case p.N > 1 && len(values) == 0: // it cannot be told which are wrong
			kept = append(kept, p)
		case len(values) > 0:
			kept = append(kept, p.with(f, values))
		}
	}
	return kept, doubted
}

// around returns the values of a point; if these are too few to outvote one, with those of up to two points on either side.
func around(points []Point, at int) []float64 {
	values := slices.Clone(points[at].values)
	if len(values) > 2 {
		return values
	}
	for i := 1; i <= min(2, at, len(points)-1-at); i++ {
		values = append(values, stats.Median(points[at-i].values), stats.Median(points[at+i].values))
	}
	return values
}

// noise estimates the standard deviation of the logarithms of a curve's visits from the median difference between two of
// the same dose, which outliers do not move. It is 0 if there are too few.
func noise(points []Point) float64 {
	const least, medianSDs = 5, 0.954 // between two values of a normal distribution
	var steps []float64
	for _, p := range points {
		for i := 1; i < p.N; i++ {
			steps = append(steps, math.Log(apart(p.values[i-1], p.values[i])))
		}
	}
	if len(steps) < least {
		return 0
	}
	return stats.Median(steps) / medianSDs
}

func trialsOf(points []Point) (n int) {
	for _, p := range points {
		n += p.N
	}
	return n
}
