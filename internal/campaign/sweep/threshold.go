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

	doubted []Point // those with outliers
	beside  []Point // the two on either side of the dose, or the one at the curve's end that is nearest to it
	leap    bool    // no line can be drawn between the two
	reach   float64 // else see [line.reach]
}

// Cross finds where a curve crosses a limit. points must be ordered by dose.
func Cross(l Limit, points []Point) Crossing {
	kept, doubted := withoutOutliers(l.Metric, points)
	if !l.Metric.MayBeZero() {
		l.noise = noise(points)
	}
	c := l.cross(kept)
	c.Runs = trialsOf(points)
	c.Outliers = trialsOf(points) - trialsOf(kept)
	c.doubted = doubted
	return c
}

func (l Limit) cross(points []Point) Crossing {
	c := l.rising(points)
	if !c.Always || l.holds(points[len(points)-1].Mid) {
		return c
	}
	// Less is worse: the same holds of the doses' reciprocals.
	m := l.rising(mirrored(points))
	if !m.Found {
		return c
	}
	m.Always = true
	m.UpTo = true
	m.beside = mirrored(m.beside)
	m.Dose, m.Low, m.High = 1/m.Dose, 1/m.High, 1/m.Low
	for i, dose := range m.Back {
		m.Back[i] = 1 / dose
	}
	return m
}

func mirrored(points []Point) (out []Point) {
	for _, p := range slices.Backward(points) {
		p.Dose = 1 / p.Dose
		out = append(out, p)
	}
	return out
}

// rising finds from which dose on a limit holds.
func (l Limit) rising(points []Point) Crossing {
	c := Crossing{Limit: l.Text}
	at := l.split(points)
	for i, p := range points {
		if i > at && !l.holds(p.Mid) && l.sure(p) && slices.ContainsFunc(points[at:i], l.beyond) {
			c.Back = append(c.Back, p.Dose)
		}
	}
	c.beside = points[max(at-1, 0):min(at+1, len(points))]
	c.Always = at == 0 && len(points) > 0
	c.Found = len(c.beside) == 2
	if !c.Found {
		return c
	}
	a, b := c.beside[0], c.beside[1]
	c.leap = l.leaps(a.Mid, b.Mid)
	if c.leap {
		c.Dose, c.Low, c.High, c.Sure = math.Sqrt(a.Dose*b.Dose), a.Dose, b.Dose, l.sure(a) && l.sure(b)
		return c
	}
	least := points[0].Dose
	most := points[len(points)-1].Dose
	line := l.lineNear(points, at)
	low, high := line.interval()
	if low < least || high > most { // the line is too flat for its noise, but points far from the limit still bound the dose
		below, above := l.bounds(points, at)
		low, high = max(low, below), min(high, above)
	}
	c.Dose, c.Low, c.High = line.root(), max(min(low, line.root()/bend), least), min(max(high, line.root()*bend), most)
	c.Sure = low >= least && high <= most
	c.reach = line.reach()
	return c
}

// bounds returns the doses nearest to a crossing at which the figure is on its side of the limit by more
// than three times its noise; 0 and infinity if there is none.
func (l Limit) bounds(points []Point, at int) (below, above float64) {
	above = math.Inf(1)
	for i, p := range points {
		if l.noise == 0 || math.Log(apart(p.Mid, l.Value)) < 3*l.noise/math.Sqrt(float64(p.N)) || l.holds(p.Mid) != (i >= at) {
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

// bend is the least ratio of a dose to the ends of its interval. No curve is quite straight, which a line through
// two doses cannot show.
const bend = 1.025

// split returns the first point of the zone, or len(points) if there is none. Near the limit, noise
// puts points on the wrong side: it is the place that leaves the least on the wrong side, up to the first
// point that is surely beyond the limit.
func (l Limit) split(points []Point) (at int) {
	first := slices.IndexFunc(points, func(p Point) bool { return l.holds(p.Mid) })
	if first < 0 {
		return len(points)
	}
	end := slices.IndexFunc(points, l.beyond)
	if end < 0 {
		return first
	}
	at = first
	// compared with a split at first
	wrong := 0.0
	least := 0.0
	for i := first; i < end; i++ {
		p := points[i]
		off := float64(p.N) * math.Abs(l.excess(p.Mid))
		if !l.holds(p.Mid) {
			off = -off
		}
		wrong += off
		if wrong < least {
			at = i + 1
			least = wrong
		}
	}
	return at
}

// sure reports whether the limit lies outside a point's interval.
func (l Limit) sure(p Point) bool { return p.N > 1 && l.holds(p.Low) == l.holds(p.High) }

// beyond reports whether the limit holds at a point, and noise is not the reason. What is counted,
// such as an election, did happen.
func (l Limit) beyond(p Point) bool {
	return l.holds(p.Mid) && (l.sure(p) || l.Metric.counts() || apart(p.Mid, l.Value) > leap)
}

// leap is by how much a figure may change between two points that a line is drawn through.
const leap = 2

func (l Limit) leaps(a, b float64) bool { return l.Metric.MayBeZero() || apart(a, b) > leap }
