package stats

import (
	"math"
	"sync"

	moremath "github.com/aclements/go-moremath/stats"
)

// A Mean summarises repeated measurements of one quantity. Each measurement must come from its own run, because the
// operations within one run are not independent.
type Mean struct {
	N    int
	Mean float64
	SD   float64 // standard deviation of the measurements
}

// NewMean summarises values.
func NewMean(values []float64) Mean {
	m := Mean{N: len(values)}
	if m.N > 0 {
		m.Mean = moremath.Mean(values)
	}
	if m.N > 1 {
		m.SD = moremath.StdDev(values)
	}
	return m
}

// HalfWidth returns the half-width of the Student's t confidence interval for the mean of n measurements with the
// standard deviation m.SD. The result is infinite for fewer than 2 measurements.
func (m Mean) HalfWidth(n int, confidence float64) float64 {
	if n < 2 || m.N < 2 {
		return math.Inf(1)
	}
	return StudentT(n-1, 1-(1-confidence)/2) * m.SD / math.Sqrt(float64(n))
}

// A GeometricMean describes repeated measurements of one positive quantity, such as the
// medians of several runs or the ratios of several pairs of runs. It works on their
// logarithms, since times and ratios vary by factors.
type GeometricMean struct {
	N    int
	Mean float64 // the geometric mean
	SD   float64 // the standard deviation of the natural logarithms
}

// NewGeometricMean summarises values, which must be above 0.
func NewGeometricMean(values []float64) GeometricMean {
	if len(values) == 0 {
		return GeometricMean{}
	}
	logs := make([]float64, len(values))
	for i, v := range values {
		logs[i] = math.Log(v)
	}
	m := NewMean(logs)
	return GeometricMean{m.N, math.Exp(m.Mean), m.SD}
}

// Interval returns the confidence interval of the geometric mean, for a confidence such as 0.95. For a single value it
// is 0 to infinity.
func (g GeometricMean) Interval(confidence float64) (low, high float64) {
	if g.N < 2 {
		return 0, math.Inf(1)
	}
	factor := math.Exp(g.logMean().HalfWidth(g.N, confidence))
	return g.Mean / factor, g.Mean * factor
}

func (g GeometricMean) logMean() Mean { return Mean{g.N, math.Log(g.Mean), g.SD} }

// StudentT returns the p-quantile of Student's t distribution.
func StudentT(degreesOfFreedom int, p float64) float64 {
	key := [2]float64{float64(degreesOfFreedom), p}
	t, ok := studentTCache.Load(key)
	if !ok {
		t = moremath.InvCDF(moremath.TDist{V: float64(degreesOfFreedom)})(p)
		studentTCache.Store(key, t)
	}
	return t.(float64)
}

// studentTCache caches the results of [StudentT], whose bisection is slow.
var studentTCache sync.Map
