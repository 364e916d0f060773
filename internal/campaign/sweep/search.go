package sweep

import (
	"math"
	"slices"
)

// Ratios between doses that steer a search.
const (
	// If the two doses around a threshold differ by more than this ratio, a dose between them is tried.
	wide      = 2.5
	closeLeap = 1.12 // replaces maxBracketRatio where the metric jumps
	exact     = 1.05 // A threshold is precise enough if its confidence interval extends by this ratio on each side.
)

// nextSearchSettings returns the settings that a search has to run next.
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

// searchCurve returns the settings of one curve that need another trial to locate the thresholds of the limits.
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
		// Repeat the point, to distinguish an outlier from a curve that is not monotonic.
		for _, p := range crossing.doubted {
			add([]Setting{p.Setting}, min(3, d.Sweep.Repeats.Most))
		}
	}
	return open
}

// informativeSettings returns the settings whose next trials best locate a limit's threshold, or none if it is known
// precisely enough. The search first narrows the range until a line can be fitted through it. It then tests doses on
// both sides of the point where that line meets the limit, and all of those trials improve the estimate.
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
	// There is no dose to try in between, so repeat each point until it is clear on which side of the limit it lies.
	for _, p := range c.beside {
		if !l.sure(p) {
			out = append(out, p.Setting)
		}
	}
	return out
}

// nextDose returns a dose to try between the two that bracket a crossing. It aims at the point where a line meets the
// limit, but stays so close to the middle that each step removes at least a third of the logarithmic range, whatever
// the curve's shape.
func (l Limit) aim(c Crossing) float64 {
	a, b := c.beside[0].Dose, c.beside[1].Dose
	if l.Metric.MayBeZero() || c.UpTo || b/a <= wide {
		return math.Sqrt(a * b)
	}
	third := math.Cbrt(b / a)
	return min(max(l.fit(c.beside).root(), a*third), b/third)
}

// flankingSettings returns a setting on each side of a crossing, or none if the crossing is precise enough or has used
// up its trials.
func (d *Design) flanks(c Crossing, points []Point) (out []Setting) {
	flank := math.Sqrt(c.reach)
	alike := math.Sqrt(flank) // A tested dose within this ratio of a wanted dose is used in its place.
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

// maxRatio returns the ratio of the larger of two positive numbers to the smaller.
func apart(a, b float64) float64 { return max(a/b, b/a) }

// withDose returns a setting with the levels of like and the dose want, rounded to three digits. It also returns the
// rounded dose.
func (d *Design) at(like Setting, want float64) (s Setting, dose float64) {
	s.Levels = slices.Clone(like.Levels)
	s.Levels[d.Dose] = d.scale.round(want)
	return s, d.scale.value(s.Levels[d.Dose])
}
