package sweep

import (
	"math"

	"brownout/internal/stats"
)

// excess is by which share a value is beyond the limit, in terms of the time that an operation
// takes: that grows in step with a delay, which a throughput does not.
func (l Limit) excess(v float64) float64 {
	if l.Cmp[0] == '<' {
		return l.Value/v - 1
	}
	return v/l.Value - 1
}

// A line is the excess over the dose, fitted to all visits of some points by weighted least squares.
type line struct {
	x, y     float64 // means
	slope    float64
	weight   float64 // of all visits
	spread   float64 // of the doses: their weighted sum of squares
	variance float64 // of a visit around the line
	t        float64 // Student's, for the intervals; 0 if there are too few visits for any
}

func (l Limit) fit(points []Point) (f line) {
	// Noise is a share of the figure.
	weight := func(p Point) float64 { return float64(p.N) / square(1+l.excess(p.Mid)) }
	trials := 0
	for _, p := range points {
		w := weight(p)
		f.weight += w
		f.x += w * p.Dose
		f.y += w * l.excess(p.Mid)
		trials += p.N
	}
	f.x, f.y = f.x/f.weight, f.y/f.weight
	for _, p := range points {
		f.spread += weight(p) * square(p.Dose-f.x)
		f.slope += weight(p) * (p.Dose - f.x) * (l.excess(p.Mid) - f.y)
	}
	f.slope /= f.spread
	if trials <= 2 {
		return f
	}
	for _, p := range points {
		f.variance += weight(p)*square(l.excess(p.Mid)-f.y-f.slope*(p.Dose-f.x)) + float64(p.N-1)*square(p.sd)
	}
	// A few visits may lie on a line by chance, and would then promise more than the curve's repetitions hold.
	f.variance, f.t = max(f.variance/float64(trials-2), square(l.noise)), stats.StudentT(trials-2, (1+confidence)/2)
	return f
}

func square(x float64) float64 { return x * x }

// root is the dose at which the line meets the limit.
func (f line) root() float64 { return f.x - f.y/f.slope }

// reach is the ratio of doses, to either side of the root, within which a curve counts as straight. It is
// less for a steep one, which bends where the store begins to feel the fault.
func (f line) reach() float64 {
	const figure = 0.1 // the share by which that may change
	return min(max(1+figure/(f.slope*f.root()), 1.05), 1.5)
}

// doubt is the half width of the slope's interval, as a share of the slope.
func (f line) doubt() float64 {
	if f.t == 0 {
		return math.Inf(1)
	}
	return f.t * math.Sqrt(f.variance/f.spread) / math.Abs(f.slope)
}

// interval returns the doses at which the line's confidence band holds the limit (Fieller's method).
func (f line) interval() (low, high float64) {
	g := square(f.doubt())
	if g >= 1 { // the line may be flat
		return 0, math.Inf(1)
	}
	off := f.root() - f.x
	half := math.Sqrt(g * (square(off) + (1-g)*f.spread/f.weight))
	return f.x + (off-half)/(1-g), f.x + (off+half)/(1-g)
}

// width is that of the interval.
func (f line) width() float64 {
	low, high := f.interval()
	return high - low
}

const (
	// far is the ratio of a figure to the limit beyond which it says nothing of the limit's dose.
	far = 1.4
	// mostDoubt about its slope is left of a line, if more points help.
	mostDoubt = 0.35
)

// lineNear fits a line to the points before and at an index, and to their neighbours: those that
// are within its reach, and more as long as noise hides the slope. Those count only if they make
// the dose more exact: points from beyond a bend of the curve do not.
func (l Limit) lineNear(points []Point, at int) line {
	from, to := at-1, at // the first and the last
	best := l.fit(points[from : to+1])
	centre := best.root()
	away := func(i int) float64 {
		if i < 0 || i == len(points) || apart(points[i].Mid, l.Value) > far {
			return math.Inf(1)
		}
		return apart(points[i].Dose, centre)
	}
	for {
		below := away(from - 1)
		above := away(to + 1)
		next := min(below, above)
		if math.IsInf(next, 1) || next > best.reach() && best.doubt() <= mostDoubt {
			return best
		}
		if below < above {
			from--
		} else {
			to++
		}
		f := l.fit(points[from : to+1])
		meets := f.slope > 0 && points[from].Dose <= f.root() && f.root() <= points[to].Dose
		if meets && (next <= best.reach() || f.width() < best.width()) {
			best = f
		}
	}
}
