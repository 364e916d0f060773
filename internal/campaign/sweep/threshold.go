package sweep

import (
	"math"
	"slices"
)

// A Crossing describes where a curve crosses a limit: the value of the varied field (the threshold) at which the
// limit's condition starts or stops holding.
type Crossing struct {
	Limit              string `json:"limit"`
	Found              bool   `json:"found"`
	HoldsAtLowestValue bool   `json:"always,omitempty"` // whether the condition holds even at the lowest swept value
	// whether the condition holds below the threshold instead of above it, as for a quota
	HoldsBelow bool `json:"up_to,omitempty"`
	// Dose is the estimated threshold, and Low and High are the ends of its confidence interval.
	Dose float64 `json:"dose,omitempty"`
	Low  float64 `json:"dose_low,omitempty"`
	High float64 `json:"dose_high,omitempty"`
	// whether the confidence interval lies within the range of the tested values
	WithinTestedRange bool `json:"sure,omitempty"`
	// swept values beyond the threshold at which the condition does not hold
	NonMonotonicValues []float64 `json:"turns_back,omitempty"`
	Runs               int       `json:"runs"` // number of trials on the curve

	// OnlyRangeKnown is set if only a range is known. Low and High are then adjacent tested values, and Dose is a
	// guess.
	OnlyRangeKnown bool `json:"between,omitempty"`

	// CountsBounds is set if a point counts as above the limit only because its value is a lower bound.
	CountsBounds bool `json:"counts_bounds,omitempty"`

	bracket []Point // the points on both sides of the threshold, or the nearest end point if none was found
	// whether the metric jumps between the two points around the threshold, so that no line can be fitted
	isDiscontinuous bool
	linearRange     float64 // see [fittedLine.linearRange]; set only if a line was fitted
}

// FindThreshold finds the threshold at which a curve crosses a limit. points must be in ascending order of the swept
// value.
func FindThreshold(l Limit, points []Point) Crossing {
	if !l.Metric.MayBeZero() {
		points = atPositiveMedians(l.Metric, points)
		l.noise = estimateNoise(points)
	}

	c := l.findThreshold(l.withBoundsAboveLimit(points))
	c.CountsBounds = slices.ContainsFunc(points, l.isBoundBelowLimit)
	for _, p := range points {
		c.Runs += p.N
	}
	return c
}

// A Sample holds the latencies of the trials at one swept value.
type Sample struct {
	Dose   float64
	Values []float64
}

// FitCrossing returns where a rising latency exceeds a limit. isSmooth is false unless a line could be fitted there.
// The samples must be in ascending order.
func FitCrossing(samples []Sample, limit float64) (c Crossing, isSmooth bool) {
	var points []Point
	for _, s := range samples {
		points = append(points, Point{Dose: s.Dose, Values: s.Values})
	}
	c = FindThreshold(Limit{Metric: NewMetric("p50"), Value: limit, Cmp: ">="}, points)
	return c, c.Found && !c.isDiscontinuous && !c.HoldsBelow
}

// isBoundBelowLimit reports whether a point's latency or downtime is mostly known as a lower bound below the limit.
func (l Limit) isBoundBelowLimit(p Point) bool {
	return l.Metric.Op != "" && 2*p.Bounds >= p.N && p.Mid <= l.Value
}

// withBoundsAboveLimit moves such points above the limit, because they do not show that the store stayed below it.
func (l Limit) withBoundsAboveLimit(points []Point) []Point {
	moved := slices.Clone(points)
	for i, p := range moved {
		if l.isBoundBelowLimit(p) {
			tooFarToInterpolate := 2 * maxSmoothRatio * l.Value
			moved[i] = p.withValues(l.Metric, slices.Repeat([]float64{tooFarToInterpolate}, p.N))
		}
	}
	return moved
}

// findThreshold finds the threshold on a curve without outliers, whether the limit's condition holds above or below it.
func (l Limit) findThreshold(points []Point) Crossing {
	c := l.findRisingThreshold(points)
	if !c.HoldsAtLowestValue || l.isMetBy(points[len(points)-1].Mid) {
		return c
	}
	// The condition holds at low values only, as for a quota. Search again on the reciprocals of the swept values.
	m := l.findRisingThreshold(withReciprocalValues(points))
	if !m.Found {
		return c
	}
	m.HoldsAtLowestValue = true
	m.HoldsBelow = true
	m.bracket = withReciprocalValues(m.bracket)
	m.Dose, m.Low, m.High = 1/m.Dose, 1/m.High, 1/m.Low
	for i, dose := range m.NonMonotonicValues {
		m.NonMonotonicValues[i] = 1 / dose
	}
	return m
}

// withReciprocalValues returns the points in reverse order, with each swept value replaced by its reciprocal.
func withReciprocalValues(points []Point) (out []Point) {
	for _, p := range slices.Backward(points) {
		p.Dose = 1 / p.Dose
		out = append(out, p)
	}
	return out
}

// findRisingThreshold finds the swept value above which the limit's condition holds.
func (l Limit) findRisingThreshold(points []Point) Crossing {
	c := Crossing{Limit: l.Text}
	at := l.splitIndex(points)
	for i, p := range points {
		if i > at && !l.isMetBy(p.Mid) && l.isOutsideInterval(p) &&
			slices.ContainsFunc(points[at:i], l.isClearlyMetAt) {
			c.NonMonotonicValues = append(c.NonMonotonicValues, p.Dose)
		}
	}
	c.bracket = points[max(at-1, 0):min(at+1, len(points))]
	c.HoldsAtLowestValue = at == 0 && len(points) > 0
	c.Found = len(c.bracket) == 2
	if !c.Found {
		return c
	}
	a, b := c.bracket[0], c.bracket[1]
	c.isDiscontinuous = l.isJump(a.Mid, b.Mid)
	if c.isDiscontinuous {
		c.Dose, c.Low, c.High, c.WithinTestedRange = math.Sqrt(a.Dose*b.Dose), a.Dose, b.Dose, l.isOutsideInterval(a) &&
			l.isOutsideInterval(b)
		return c
	}
	minSweptValue := points[0].Dose
	maxSweptValue := points[len(points)-1].Dose
	line := l.fitLineNear(points, at)
	low, high := line.rootInterval()
	// The data are too noisy for the line's small slope. Bound the threshold by the points that are far from the limit
	// instead.
	if low < minSweptValue || high > maxSweptValue {
		below, above := l.thresholdBounds(points, at)
		low, high = max(low, below), min(high, above)
	}
	c.Dose, c.Low, c.High = line.root(), max(min(low, line.root()/minIntervalRatio),
		minSweptValue), min(max(high, line.root()*minIntervalRatio), maxSweptValue)
	c.WithinTestedRange = low >= minSweptValue && high <= maxSweptValue
	c.linearRange = line.linearRange()
	return c
}

// thresholdBounds returns the nearest swept values below and above a threshold at which the metric is on the expected
// side of the limit by at least three standard errors. They are 0 and infinity if there is no such value.
func (l Limit) thresholdBounds(points []Point, at int) (below, above float64) {
	above = math.Inf(1)
	for i, p := range points {
		if l.noise == 0 || math.Log(maxRatio(p.Mid, l.Value)) < 3*l.noise/math.Sqrt(float64(p.N)) ||
			l.isMetBy(p.Mid) != (i >= at) {
			continue
		}
		if i < at {
			below = p.Dose
		} else {
			above = min(above, p.Dose)
		}
	}
	return below, above
}

// minIntervalRatio is the smallest ratio between a threshold and each end of its confidence interval. It allows for
// curvature, which a line through two points cannot show.
const minIntervalRatio = 1.025

// splitIndex returns the index of the first point above the threshold, or len(points) if the limit's condition holds at
// no point.
//
// Near the limit, noise puts some points on the wrong side. splitIndex chooses the index that minimizes those points'
// weighted distance from the limit. The index is never after the first point that is clearly beyond the limit.
func (l Limit) splitIndex(points []Point) (at int) {
	first := slices.IndexFunc(points, func(p Point) bool { return l.isMetBy(p.Mid) })
	if first < 0 {
		return len(points)
	}
	end := slices.IndexFunc(points, l.isClearlyMetAt)
	if end < 0 {
		return first
	}
	at = first
	// wrong is the weighted distance from the limit of the points that a split puts on the wrong side. It is measured
	// relative to a split at the first point that meets the limit.
	wrong := 0.0
	minWrong := 0.0
	for i := first; i < end; i++ {
		p := points[i]
		off := float64(p.N) * math.Abs(l.relativeExcess(p.Mid))
		if !l.isMetBy(p.Mid) {
			off = -off
		}
		wrong += off
		if wrong < minWrong {
			at = i + 1
			minWrong = wrong
		}
	}
	return at
}

// isOutsideInterval reports whether the limit lies outside a point's confidence interval.
func (l Limit) isOutsideInterval(p Point) bool {
	return p.N > 1 && l.isMetBy(p.Low) == l.isMetBy(p.High)
}

// isClearlyMetAt reports whether the limit's condition holds at a point and noise cannot be the reason. A counted
// event, such as an election, is never treated as noise.
func (l Limit) isClearlyMetAt(p Point) bool {
	return l.isMetBy(p.Mid) &&
		(l.isOutsideInterval(p) || l.Metric.countsEvents() || maxRatio(p.Mid, l.Value) > maxSmoothRatio)
}

// maxSmoothRatio is the largest ratio between the values of two points through which a line is fitted.
const maxSmoothRatio = 2

// isJump reports whether no line can be fitted between two values of the metric, because they differ too much or the
// metric may be 0.
func (l Limit) isJump(a, b float64) bool {
	return l.Metric.MayBeZero() || maxRatio(a, b) > maxSmoothRatio
}
