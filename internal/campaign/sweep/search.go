package sweep

import (
	"math"
	"slices"
)

// Ratios of doses by which a search goes.
const (
	wide      = 2.5  // of the two beside a limit: another is tried between them
	closeLeap = 1.12 // the same, where the figure leaps
	exact     = 1.05 // to either end of the interval of a dose that is known well enough
)

// searched returns the settings that a search has to run next.
func (d *Design) searched(before []Trial) (open []Setting) {
	for i, c := range d.Curves(before) {
		if !d.Shard.Has(i) {
			continue
		}
		if d.Map {
			open = append(open, d.searchBoundary(c, before)...)
		}
		if len(d.Limits) > 0 {
			open = append(open, slices.DeleteFunc(d.searchCurve(c, before), func(s Setting) bool {
				return slices.ContainsFunc(open, s.equal)
			})...)
		}
	}
	return open
}

func (d *Design) searchCurve(c Curve, before []Trial) (open []Setting) {
	add := func(settings []Setting, repeats int) {
		for _, s := range settings {
			if t := tallyOf(s, before); t.fit < repeats && t.unfit <= d.Sweep.Retries && !slices.ContainsFunc(open, s.equal) {
				open = append(open, s)
			}
		}
	}
	add(c.Doses, d.Sweep.Repeats.Least)
	for _, l := range d.Limits {
		points := d.Points(c, l.Metric, before)
		crossing := Cross(l, points)
		add(d.informative(l, crossing, points), d.Sweep.Repeats.Most)
		for _, p := range crossing.doubted { // an outlier, or a curve that turns back?
			add([]Setting{p.Setting}, min(3, d.Sweep.Repeats.Most))
		}
	}
	return open
}

// informative returns the settings whose next runs tell most about a limit's dose; none if it is known.
// The range is cut down until a line can be drawn through it. Then the runs go to both flanks of where
// that line meets the limit, and all of them make it more exact.
func (d *Design) informative(l Limit, c Crossing, points []Point) (out []Setting) {
	if c.Found {
		a, b := c.beside[0], c.beside[1]
		if ratio := b.Dose / a.Dose; ratio > wide || c.leap && ratio > closeLeap {
			if s, dose := d.at(a.Setting, l.aim(c)); a.Dose < dose && dose < b.Dose {
				return []Setting{s}
			}
		}
		if !c.leap {
			return d.flanks(c, points)
		}
	}
	for _, p := range c.beside { // nothing lies between them: make sure of their sides
		if !l.sure(p) {
			out = append(out, p.Setting)
		}
	}
	return out
}

// aim returns a dose between the two beside a crossing: where a line would meet the limit, but so
// near their middle that each step cuts off a third of the range, whatever the curve is like.
func (l Limit) aim(c Crossing) float64 {
	a, b := c.beside[0].Dose, c.beside[1].Dose
	if l.Metric.MayBeZero() || c.UpTo || b/a <= wide {
		return math.Sqrt(a * b)
	}
	third := math.Cbrt(b / a)
	return min(max(l.fit(c.beside).root(), a*third), b/third)
}

// flanks returns the settings to either side of a crossing that is not known well enough yet.
func (d *Design) flanks(c Crossing, points []Point) (out []Setting) {
	flank := math.Sqrt(c.reach)
	alike := math.Sqrt(flank) // a dose that was run serves for one so near
	spent := 0
	for _, p := range points {
		if apart(p.Dose, c.Dose) <= square(c.reach) {
			spent += p.N
		}
	}
	straight := c.beside[1].Dose/c.beside[0].Dose <= c.reach*alike
	if straight && (c.Sure && c.High/c.Low <= exact*exact || spent >= 3*d.Sweep.Repeats.Most) {
		return nil
	}
	for _, want := range []float64{max(c.Dose/flank, points[0].Dose), min(c.Dose*flank, points[len(points)-1].Dose)} {
		s, dose := d.at(points[0].Setting, want)
		if i := slices.IndexFunc(points, func(p Point) bool { return apart(p.Dose, dose) <= alike }); i >= 0 {
			s = points[i].Setting
		}
		if dose > 0 {
			out = append(out, s)
		}
	}
	return out
}

// apart is the ratio of the greater of two numbers to the lesser.
func apart(a, b float64) float64 { return max(a/b, b/a) }

// at returns a setting like another, with a dose near the one that is wanted.
func (d *Design) at(like Setting, want float64) (s Setting, dose float64) {
	s.Levels = slices.Clone(like.Levels)
	s.Levels[d.Dose] = d.scale.round(want)
	return s, d.scale.value(s.Levels[d.Dose])
}
