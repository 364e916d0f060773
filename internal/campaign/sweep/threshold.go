package sweep

import (
	"math"
	"slices"
)

// A Crossing is a threshold: the dose at which a limit starts or stops holding.
type Crossing struct {
	Limit  string    `json:"limit"`
	Found  bool      `json:"found"`
	Always bool      `json:"always,omitempty"` // whether the limit holds even at the lowest dose
	UpTo   bool      `json:"up_to,omitempty"`  // whether the limit holds below the dose, as for a quota
	Dose   float64   `json:"dose,omitempty"`
	Low    float64   `json:"dose_low,omitempty"`
	High   float64   `json:"dose_high,omitempty"`
	Sure   bool      `json:"sure,omitempty"`       // whether the confidence interval lies within the tested doses
	Back   []float64 `json:"turns_back,omitempty"` // doses beyond the threshold at which the limit does not hold
	Runs   int       `json:"runs"`                 // number of trials on the curve

	Outliers int `json:"outliers,omitempty"` // number of those trials excluded as outliers

	// Between is set if only a range is known: Low and High are adjacent tested values and Dose is a guess.
	Between bool `json:"between,omitempty"`

	suspect     []Point // points that had outliers
	bracket     []Point // the points on both sides of the threshold, or the nearest end point if none was found
	jumps       bool    // whether the metric jumps between the bracket's points, so that no line can be fitted
	linearRange float64 // see [fittedLine.linearRange]; set only if a line was fitted
}

// Cross finds where a curve crosses a limit. points must be ordered by dose.
func Cross(l Limit, points []Point) Crossing {
	kept, suspect := withoutOutliers(l.Metric, points)
	if !l.Metric.MayBeZero() {
		l.noise = estimateNoise(points)
	}
	c := l.cross(kept)
	c.Runs = countTrials(points)
	c.Outliers = countTrials(points) - countTrials(kept)
	c.suspect = suspect
	return c
}

// cross finds the threshold on a curve without outliers, whether the limit holds above or below it.
func (l Limit) cross(points []Point) Crossing {
	c := l.crossRising(points)
	if !c.Always || l.holds(points[len(points)-1].Mid) {
		return c
	}
	// The limit holds at low doses only, as for a quota. Search again on the reciprocals of the doses.
	m := l.crossRising(mirrored(points))
	if !m.Found {
		return c
	}
	m.Always = true
	m.UpTo = true
	m.bracket = mirrored(m.bracket)
	m.Dose, m.Low, m.High = 1/m.Dose, 1/m.High, 1/m.Low
	for i, dose := range m.Back {
		m.Back[i] = 1 / dose
	}
	return m
}

// mirrored returns the points in reverse order, with each dose replaced by its reciprocal.
func mirrored(points []Point) (out []Point) {
	for _, p := range slices.Backward(points) {
		p.Dose = 1 / p.Dose
		out = append(out, p)
	}
	return out
}

// crossRising finds the dose above which the limit holds.
func (l Limit) crossRising(points []Point) Crossing {
	c := Crossing{Limit: l.Text}
	at := l.splitIndex(points)
	for i, p := range points {
		if i > at && !l.holds(p.Mid) && l.sideIsCertain(p) && slices.ContainsFunc(points[at:i], l.clearlyHolds) {
			c.Back = append(c.Back, p.Dose)
		}
	}
	c.bracket = points[max(at-1, 0):min(at+1, len(points))]
	c.Always = at == 0 && len(points) > 0
	c.Found = len(c.bracket) == 2
	if !c.Found {
		return c
	}
	a, b := c.bracket[0], c.bracket[1]
	c.jumps = l.jumps(a.Mid, b.Mid)
	if c.jumps {
		c.Dose, c.Low, c.High, c.Sure = math.Sqrt(a.Dose*b.Dose), a.Dose, b.Dose, l.sideIsCertain(a) &&
			l.sideIsCertain(b)
		return c
	}
	minDose := points[0].Dose
	maxDose := points[len(points)-1].Dose
	line := l.lineNear(points, at)
	low, high := line.interval()
	// The line is too flat for its noise, but points far from the limit still bound the threshold.
	if low < minDose || high > maxDose {
		below, above := l.doseBounds(points, at)
		low, high = max(low, below), min(high, above)
	}
	c.Dose, c.Low, c.High = line.root(), max(min(low, line.root()/minIntervalRatio),
		minDose), min(max(high, line.root()*minIntervalRatio), maxDose)
	c.Sure = low >= minDose && high <= maxDose
	c.linearRange = line.linearRange()
	return c
}

// doseBounds returns the nearest doses below and above a crossing at which the metric is on the expected side of the
// limit by at least three standard errors. They are 0 and infinity if there is no such dose.
func (l Limit) doseBounds(points []Point, at int) (below, above float64) {
	above = math.Inf(1)
	for i, p := range points {
		if l.noise == 0 || math.Log(maxRatio(p.Mid, l.Value)) < 3*l.noise/math.Sqrt(float64(p.N)) ||
			l.holds(p.Mid) != (i >= at) {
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
// curvature, which a line through two doses cannot show.
const minIntervalRatio = 1.025

// splitIndex returns the index of the first point above the threshold, or len(points) if the limit holds nowhere. Near
// the limit, noise puts points on the wrong side, so it chooses the split that minimizes their weighted excess. The
// split is no later than the first point that is clearly beyond the limit.
func (l Limit) splitIndex(points []Point) (at int) {
	first := slices.IndexFunc(points, func(p Point) bool { return l.holds(p.Mid) })
	if first < 0 {
		return len(points)
	}
	end := slices.IndexFunc(points, l.clearlyHolds)
	if end < 0 {
		return first
	}
	at = first
	// wrong is the weighted excess on the wrong side of the split, relative to a split at first.
	wrong := 0.0
	minWrong := 0.0
	for i := first; i < end; i++ {
		p := points[i]
		off := float64(p.N) * math.Abs(l.excess(p.Mid))
		if !l.holds(p.Mid) {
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

// sideIsCertain reports whether the limit lies outside a point's confidence interval.
func (l Limit) sideIsCertain(p Point) bool { return p.N > 1 && l.holds(p.Low) == l.holds(p.High) }

// clearlyHolds reports whether the limit holds at a point and noise cannot be the reason. A counted event, such as an
// election, is never treated as noise.
func (l Limit) clearlyHolds(p Point) bool {
	return l.holds(p.Mid) &&
		(l.sideIsCertain(p) || l.Metric.countsEvents() || maxRatio(p.Mid, l.Value) > maxSmoothRatio)
}

// maxSmoothRatio is the largest ratio between the values of two points through which a line is fitted.
const maxSmoothRatio = 2

// jumps reports whether no line can be fitted between two values, because they differ too much or the metric may be 0.
func (l Limit) jumps(a, b float64) bool {
	return l.Metric.MayBeZero() || maxRatio(a, b) > maxSmoothRatio
}
