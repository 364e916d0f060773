package sweep

import (
	"cmp"
	"slices"

	"brownout/internal/stats"
)

// A Point summarizes a metric over the valid trials of one setting. It is one point of a plotted curve.
type Point struct {
	Setting
	// Dose is the point's x value: the value of the numeric field that the sweep varies, or 0 if there is no such
	// field.
	Dose float64
	// N is the number of valid trials.
	N         int
	Mid       float64 // geometric mean of the trials' values, or their arithmetic mean if the metric may be 0
	Low, High float64 // 95 % confidence interval of the mean, or the range of the values if the metric counts events
	// Bounds is the number of trials whose value is only a lower bound. Mid is then one too.
	Bounds int
	// These count the trials that had a new leader, stayed below the fault's limit, or that a busy host may have moved.
	Failovers, Unreached, Disturbed int

	ChangedTimeouts string // see [run.ChangedTimeouts]; set only for a downtime

	Values    []float64 // the metric's value in each valid trial
	logStdDev float64   // standard deviation of the logarithms of values
}

// A Curve is a group of settings that differ only in the swept value, which is the value of the numeric field on the x
// axis.
type Curve struct {
	Setting  // the field values that all settings of the curve share; the swept field's value is ""
	Settings []Setting
}

const confidence = 0.95

// MinTrialsForInterval is the number of trials that a reported interval needs. With two, it is 13 times as wide as
// their difference.
const MinTrialsForInterval = 3

// HasInterval reports whether the point's interval means anything. That of a bound would describe only the timeout.
func (p Point) HasInterval() bool { return p.N >= MinTrialsForInterval && p.Bounds == 0 }

// NewPoint summarizes a metric over the valid trials of a setting.
func NewPoint(f Metric, s Setting, trials []Trial) Point {
	p := Point{Setting: s}
	count := func(n *int, applies bool) {
		if applies {
			*n++
		}
	}

	for i := range trials {
		if trials[i].Excluded != "" || !trials[i].equal(s) {
			continue
		}
		if value, ok := f.ValueIn(trials[i]); ok {
			p.Values = append(p.Values, value)
			p.ChangedTimeouts = f.changedTimeoutsIn(trials[i])
			count(&p.Bounds, f.isLowerBoundIn(trials[i]))
			count(&p.Failovers, trials[i].LeaderChanges > 0)
			count(&p.Unreached, trials[i].LimitUnreached)
			count(&p.Disturbed, f.IsDisturbedIn(trials[i]))
		}
	}
	return p.withValues(f, p.Values)
}

// withValues returns the point with statistics that are computed from the given values of the metric f.
func (p Point) withValues(f Metric, values []float64) Point {
	p.Values = values
	p.N = len(values)
	if p.N == 0 {
		return p
	}

	if !f.MayBeZero() && slices.Min(values) > 0 {
		g := stats.NewGeometricMean(values)
		p.Mid = g.Mean
		p.logStdDev = g.SD
		p.Low, p.High = g.Interval(confidence)
		return p
	}

	mean := stats.NewMean(values)
	p.Mid = mean.Mean
	p.Low, p.High = slices.Min(values), slices.Max(values)
	if !f.countsEvents() && p.N > 1 {
		half := mean.HalfWidth(p.N, confidence)
		p.Low, p.High = p.Mid-half, p.Mid+half
		if slices.Min(values) >= 0 {
			p.Low = max(p.Low, 0)
		}
	}
	return p
}

// Points returns a curve's points for a metric, in ascending order of the swept value.
func (d *Design) Points(c Curve, f Metric, trials []Trial) (out []Point) {
	for _, s := range c.Settings {
		p := NewPoint(f, s, trials)
		if d.Dose >= 0 {
			p.Dose = d.sweptFormat.parseValue(s.Levels[d.Dose])
		}
		if p.N > 0 {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b Point) int { return cmp.Compare(a.Dose, b.Dose) })
	return out
}

// Curves returns the curves of all planned and tested settings.
func (d *Design) Curves(trials []Trial) []Curve {
	out := d.listedCurves()
	for _, v := range trials {
		if v.Control {
			continue
		}
		for i := range out {
			c := &out[i]
			if c.equal(d.curveOf(v.Setting)) && !slices.ContainsFunc(c.Settings, v.equal) {
				c.Settings = append(c.Settings, v.Setting)
			}
		}
	}
	return out
}

// listedCurves groups the settings that the sweep file lists into curves.
func (d *Design) listedCurves() (out []Curve) {
	for _, s := range d.settings {
		shared := d.curveOf(s)
		i := slices.IndexFunc(out, func(c Curve) bool { return c.equal(shared) })
		if i < 0 {
			out, i = append(out, Curve{Setting: shared}), len(out)
		}
		out[i].Settings = append(out[i].Settings, s)
	}
	return out
}

// curveOf returns the setting that identifies the curve of s, which is s without its swept value.
func (d *Design) curveOf(s Setting) Setting {
	s.Levels = d.levelsWithoutSweptValue(s)
	return s
}

// levelsWithoutSweptValue returns a copy of a setting's field values in which the value of the swept field is "".
func (d *Design) levelsWithoutSweptValue(s Setting) []string {
	out := slices.Clone(s.Levels)
	if d.Dose >= 0 {
		out[d.Dose] = ""
	}
	return out
}
