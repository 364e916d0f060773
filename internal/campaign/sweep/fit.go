package sweep

import (
	"math"

	"brownout/internal/stats"
)

// relativeExcess returns the fraction by which v is beyond the limit; it is negative if v is short of the limit. A
// limit with "<", as on throughput, uses the reciprocal of v, because the time per operation grows linearly with an
// added delay and throughput does not.
func (l Limit) relativeExcess(v float64) float64 {
	if l.Cmp[0] == '<' {
		return l.Value/v - 1
	}
	return v/l.Value - 1
}

// A fittedLine is a weighted least-squares line of [Limit.relativeExcess] against the swept value, fitted to all trials
// of some points.
type fittedLine struct {
	meanX, meanY float64 // weighted means of the swept values and of the relative excesses
	slope        float64
	weight       float64 // total weight of the trials
	sumSquares   float64 // weighted sum of the squared deviations of the swept values from meanX
	variance     float64 // variance of one trial around the line
	studentT     float64 // Student's t quantile for confidence intervals; 0 if there are too few trials
}

// fitLine fits a line to the points' relative excess over the limit.
func (l Limit) fitLine(points []Point) (f fittedLine) {
	// Noise is proportional to the metric's value, so the weight falls with the square of that value.
	weight := func(p Point) float64 { return float64(p.N) / square(1+l.relativeExcess(p.Mid)) }
	trials := 0
	for _, p := range points {
		w := weight(p)
		f.weight += w
		f.meanX += w * p.Dose
		f.meanY += w * l.relativeExcess(p.Mid)
		trials += p.N
	}
	f.meanX, f.meanY = f.meanX/f.weight, f.meanY/f.weight
	for _, p := range points {
		f.sumSquares += weight(p) * square(p.Dose-f.meanX)
		f.slope += weight(p) * (p.Dose - f.meanX) * (l.relativeExcess(p.Mid) - f.meanY)
	}
	f.slope /= f.sumSquares
	if trials <= 2 {
		return f
	}
	for _, p := range points {
		f.variance += weight(p)*square(l.relativeExcess(p.Mid)-f.meanY-f.slope*(p.Dose-f.meanX)) + float64(p.N-1)*square(p.logStdDev)
	}
	// A few trials may lie on a line by chance, so the variance is at least that of the curve's repeated trials.
	f.variance, f.studentT = max(f.variance/float64(trials-2), square(l.noise)), stats.StudentT(trials-2, (1+confidence)/2)
	return f
}

func square(x float64) float64 { return x * x }

// root returns the swept value at which the line meets the limit.
func (f fittedLine) root() float64 { return f.meanX - f.meanY/f.slope }

// linearRange returns the ratio of swept values, on either side of the root, within which the curve is treated as
// straight. The ratio is smaller for a steep curve, which bends where the fault begins to affect the store.
func (f fittedLine) linearRange() float64 {
	const maxChange = 0.1 // fraction by which the metric may change within the range
	return min(max(1+maxChange/(f.slope*f.root()), 1.05), 1.5)
}

// slopeUncertainty returns the half-width of the slope's confidence interval, as a fraction of the slope.
func (f fittedLine) slopeUncertainty() float64 {
	if f.studentT == 0 {
		return math.Inf(1)
	}
	return f.studentT * math.Sqrt(f.variance/f.sumSquares) / math.Abs(f.slope)
}

// rootInterval returns the range of swept values at which the line's confidence band contains the limit (Fieller's
// method).
func (f fittedLine) rootInterval() (low, high float64) {
	g := square(f.slopeUncertainty())
	if g >= 1 { // The slope's confidence interval includes 0.
		return 0, math.Inf(1)
	}
	off := f.root() - f.meanX
	half := math.Sqrt(g * (square(off) + (1-g)*f.sumSquares/f.weight))
	return f.meanX + (off-half)/(1-g), f.meanX + (off+half)/(1-g)
}

// intervalWidth returns the width of the root's confidence interval.
func (f fittedLine) intervalWidth() float64 {
	low, high := f.rootInterval()
	return high - low
}

const (
	// maxRatioToLimit is the largest ratio between a point's value and the limit at which the point still helps to
	// locate the threshold.
	maxRatioToLimit = 1.4
	// maxSlopeUncertainty is the uncertainty of the slope above which a fit tries points outside its linear range.
	maxSlopeUncertainty = 0.35
)

// fitLineNear fits a line to points[at-1], points[at] and their neighbours. It adds the neighbours within the line's
// linear range, and further ones while noise hides the slope. A further point is used only if it narrows the
// threshold's confidence interval, which a point beyond a bend of the curve does not.
func (l Limit) fitLineNear(points []Point, at int) fittedLine {
	from, to := at-1, at // indexes of the first and the last point of the fit
	best := l.fitLine(points[from : to+1])
	centre := best.root()
	distance := func(i int) float64 {
		if i < 0 || i == len(points) || maxRatio(points[i].Mid, l.Value) > maxRatioToLimit {
			return math.Inf(1)
		}
		return maxRatio(points[i].Dose, centre)
	}
	for {
		below := distance(from - 1)
		above := distance(to + 1)
		next := min(below, above)
		if math.IsInf(next, 1) || (next > best.linearRange() && best.slopeUncertainty() <= maxSlopeUncertainty) {
			return best
		}
		if below < above {
			from--
		} else {
			to++
		}
		f := l.fitLine(points[from : to+1])
		meets := f.slope > 0 && points[from].Dose <= f.root() && f.root() <= points[to].Dose
		if meets && (next <= best.linearRange() || f.intervalWidth() < best.intervalWidth()) {
			best = f
		}
	}
}

// atPositiveMedians prepares points for a fit. Their medians keep one stall of the host from tilting a line through few
// trials, and their values get a floor, because 0 has no logarithm.
func atPositiveMedians(f Metric, points []Point) (prepared []Point) {
	const floor = 1e-3
	for _, p := range points {
		var values []float64
		for _, value := range p.Values {
			values = append(values, max(value, floor))
		}
		p = p.withValues(f, values)
		if p.N > 2 {
			p.Mid = stats.Median(values)
		}
		prepared = append(prepared, p)
	}
	return prepared
}

// estimateNoise estimates the standard deviation of the logarithms of a curve's values. It uses the median difference
// between two trials of the same setting, which is robust to outliers. It returns 0 if there are too few such pairs.
func estimateNoise(points []Point) float64 {
	// Two samples of a normal distribution differ by a median of 0.954 standard deviations.
	const minPairs, medianSDs = 5, 0.954
	var steps []float64
	for _, p := range points {
		for i := 1; i < p.N; i++ {
			steps = append(steps, math.Log(maxRatio(p.Values[i-1], p.Values[i])))
		}
	}
	if len(steps) < minPairs {
		return 0
	}
	return stats.Median(steps) / medianSDs
}
