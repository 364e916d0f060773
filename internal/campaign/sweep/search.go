package sweep

import (
	"math"
	"slices"
)

// Ratios between swept values that steer the search for a threshold.
const (
	// If the two tested values around a threshold differ by more than this ratio, a value between them is tried.
	maxBracketRatio       = 2.5
	maxBracketRatioAtJump = 1.12 // used instead of maxBracketRatio where the metric jumps
	// A threshold is precise enough if both ends of its confidence interval are within this ratio of it.
	targetPrecision = 1.05
)

// nextSearchSettings returns the settings that a search has to run next.
func (d *Design) nextSearchSettings(before []Trial) (pending []Setting) {
	for i, c := range d.Curves(before) {
		if !d.Shard.Has(i) {
			continue
		}
		if d.FindsStabilityMap {
			pending = append(pending, d.nextBoundarySettings(c, before)...)
		}
		if len(d.Limits) > 0 {
			pending = append(pending, slices.DeleteFunc(d.nextCurveSettings(c, before), func(s Setting) bool {
				return slices.ContainsFunc(pending, s.equal)
			})...)
		}
	}
	return pending
}

// nextCurveSettings returns the settings of one curve that need another trial to locate the thresholds of the limits.
func (d *Design) nextCurveSettings(c Curve, before []Trial) (pending []Setting) {
	add := func(settings []Setting, repeats int) {
		for _, s := range settings {
			if t := countTrialsOf(s, before); t.valid < repeats && t.invalid <= d.Sweep.Retries &&
				!slices.ContainsFunc(pending, s.equal) {
				pending = append(pending, s)
			}
		}
	}
	add(c.Settings, d.Sweep.Repeats.Least)

	var deciding []Setting
	for _, l := range d.Limits {
		points := d.Points(c, l.Metric, before)
		crossing := FindThreshold(l, points)
		add(d.informativeSettings(l, crossing, points), d.Sweep.Repeats.Most)
		for _, p := range crossing.bracket {
			deciding = append(deciding, p.Setting)
		}
	}

	if pending == nil { // With fewer trials, one stall of the host could decide a median.
		add(deciding, min(MinTrialsForInterval, d.Sweep.Repeats.Most))
	}
	return pending
}

// informativeSettings returns the settings whose next trials best locate a limit's threshold, or none if it is known
// precisely enough. The search first narrows the range until a line can be fitted through it. It then tests values on
// both sides of the point where that line meets the limit, and all of those trials improve the estimate.
func (d *Design) informativeSettings(l Limit, c Crossing, points []Point) (out []Setting) {
	if c.Found {
		a, b := c.bracket[0], c.bracket[1]
		if ratio := b.Dose / a.Dose; ratio > maxBracketRatio || (c.isDiscontinuous && ratio > maxBracketRatioAtJump) {
			if s, dose := d.withSweptValue(a.Setting, l.nextValueToTry(c)); a.Dose < dose && dose < b.Dose {
				return []Setting{s}
			}
		}
		if !c.isDiscontinuous {
			return d.settingsAroundThreshold(c, points)
		}
	}
	// There is no value to try in between, so repeat each point until it is clear on which side of the limit it lies.
	for _, p := range c.bracket {
		if !l.isOutsideInterval(p) {
			out = append(out, p.Setting)
		}
	}
	return out
}

// nextValueToTry returns a swept value between the two tested values that enclose a threshold. It aims at the point
// where a line meets the limit, but stays so close to the middle that each step removes at least a third of the
// logarithmic range, whatever the curve's shape.
func (l Limit) nextValueToTry(c Crossing) float64 {
	a, b := c.bracket[0].Dose, c.bracket[1].Dose
	if l.Metric.MayBeZero() || c.HoldsBelow || b/a <= maxBracketRatio {
		return math.Sqrt(a * b)
	}
	third := math.Cbrt(b / a)
	return min(max(l.fitLine(c.bracket).root(), a*third), b/third)
}

// settingsAroundThreshold returns a setting on each side of a threshold. It returns none if the threshold is precise
// enough, or if the maximum number of trials has run near it.
func (d *Design) settingsAroundThreshold(c Crossing, points []Point) (out []Setting) {
	flank := math.Sqrt(c.linearRange)
	reuseRatio := math.Sqrt(flank) // An already tested value within this ratio of a wanted value is used in its place.
	spent := 0
	for _, p := range points {
		if maxRatio(p.Dose, c.Dose) <= square(c.linearRange) {
			spent += p.N
		}
	}
	straight := c.bracket[1].Dose/c.bracket[0].Dose <= c.linearRange*reuseRatio
	if straight && ((c.WithinTestedRange && c.High/c.Low <= targetPrecision*targetPrecision) ||
		spent >= 3*d.Sweep.Repeats.Most) {
		return nil
	}
	for _, want := range []float64{max(c.Dose/flank, points[0].Dose), min(c.Dose*flank, points[len(points)-1].Dose)} {
		s, rounded := d.withSweptValue(points[0].Setting, want)
		if i := slices.IndexFunc(points,
			func(p Point) bool { return maxRatio(p.Dose, rounded) <= reuseRatio }); i >= 0 {
			s = points[i].Setting
		}
		if rounded > 0 {
			out = append(out, s)
		}
	}
	return out
}

// maxRatio returns the ratio of the larger of two positive numbers to the smaller.
func maxRatio(a, b float64) float64 { return max(a/b, b/a) }

// withSweptValue returns a copy of base whose swept value is want, rounded to three digits. It also returns the rounded
// value.
func (d *Design) withSweptValue(base Setting, want float64) (s Setting, rounded float64) {
	s.Levels = slices.Clone(base.Levels)
	s.Levels[d.Dose] = d.sweptFormat.formatRounded(want)
	return s, d.sweptFormat.parseValue(s.Levels[d.Dose])
}
