package sweep

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/quantity"
	"brownout/internal/report/export"
	"brownout/internal/run"
)

// Results summarizes a sweep.
type Results struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
	Dir    string `json:"dir"`
	Trials int    `json:"visits"`
	// Verdict decides the exit code. A limit that is missed is a measurement, and no failure.
	Verdict run.Verdict `json:"verdict"`
	// Unfinished is set if the sweep was stopped before its last trial.
	Unfinished bool `json:"unfinished,omitempty"`
	// Counted is the number of valid trials. LeftOut counts the excluded trials by reason.
	Counted    int              `json:"counted"`
	LeftOut    []ExclusionCount `json:"left_out"`
	Violations []string         `json:"violations"` // runs in which the store violated a guarantee
	Missing    []string         `json:"missing"`    // settings without a valid trial
	Metric     string           `json:"figure"`
	Unit       string           `json:"unit"`
	SweptField string           `json:"dose,omitempty"` // path of the swept field, the numeric field on the x axis
	SweptUnit  string           `json:"dose_unit,omitempty"`
	Settings   []SettingResult  `json:"settings"`
	// Zones holds the threshold of each limit on each curve.
	Zones        []CurveThreshold `json:"zones"`
	StabilityMap *StabilityMap    `json:"stability,omitempty"`
	Notes        []string         `json:"notes,omitempty"` // notes about failed runs and incomplete values
}

// An ExclusionCount counts the trials that were excluded from the results for the same reason.
type ExclusionCount struct {
	Why string `json:"why"` // reason for excluding the first of these trials
	N   int    `json:"n"`
}

// SettingResult is the result of the main metric at one setting.
type SettingResult struct {
	Setting string `json:"setting"`
	Legend  string `json:"-"` // readable form of Setting
	// N is the number of valid trials.
	N             int     `json:"n"`
	Mean          float64 `json:"mean"`
	Low           float64 `json:"low,omitempty"` // lower end of the 95 % confidence interval; see [Point.HasInterval]
	High          float64 `json:"high,omitempty"`
	AtLeast       bool    `json:"at_least,omitempty"`    // the mean is only a lower bound
	FailedPercent float64 `json:"failed_pct,omitempty"`  // percentage of operations that failed or have an unknown outcome
	Unreached     int     `json:"not_reached,omitempty"` // number of trials in which the node stayed below the limit

	Values []float64 `json:"-"`
}

// FormatMean formats the mean, with ">" if it is a lower bound.
func (r SettingResult) FormatMean(unit string) string { return formatBound(r.Mean, unit, r.AtLeast) }

// Spread formats the confidence interval, or the values of the trials if there are just two.
func (r SettingResult) Spread(unit string) string {
	switch {
	case r.AtLeast || r.N < 2:
		return ""
	case r.N < MinTrialsForInterval:
		return "trials " + Format(r.Values[0], unit) + " and " + Format(r.Values[1], unit)
	}
	return Format(r.Low, unit) + " to " + Format(r.High, unit)
}

// Remarks formats the error rate, and marks a limit that the node stayed below.
func (r SettingResult) Remarks() string {
	var remarks []string
	if r.FailedPercent > 0 {
		remarks = append(remarks, quantity.ThreeDigits(r.FailedPercent)+" % errors")
	}
	if r.Unreached > 0 {
		remarks = append(remarks, fmt.Sprintf("not reached in %d of %d", r.Unreached, r.N))
	}
	return strings.Join(remarks, ", ")
}

// A CurveThreshold is the threshold of one limit on one curve: the swept value at which the limit's condition starts or
// stops holding.
type CurveThreshold struct {
	Curve  string `json:"curve,omitempty"`
	Legend string `json:"-"` // readable form of Curve
	Crossing
}

// Results summarizes trials.
func (d *Design) Results(trials []Trial, dir string) Results {
	r := Results{
		Schema: Schema, Name: d.Sweep.Name, Dir: dir, Trials: len(trials), Metric: d.Metric.String(),
		Unit: d.Metric.Unit(), StabilityMap: d.stabilityMap(trials),
		Notes:   append(storeFailureNotes(trials), d.incompleteValueNotes(trials)...),
		LeftOut: CountExclusions(trials), Violations: []string{}, Missing: []string{}, Settings: []SettingResult{},
		Zones: []CurveThreshold{}, Unfinished: d.IsUnfinished,
	}
	if d.Dose >= 0 {
		r.SweptField = d.Sweep.Factors[d.Dose].Path
		r.SweptUnit = d.sweptFormat.Unit
	}
	for _, v := range trials {
		if v.Verdict == run.Violation && !slices.Contains(r.Violations, v.Run) {
			r.Violations = append(r.Violations, v.Run)
		}
		if v.Excluded == "" {
			r.Counted++
		}
	}
	measure := func(s Setting) {
		p := NewPoint(d.Metric, s, trials)
		if p.N == 0 {
			r.Missing = append(r.Missing, d.Label(s))
			return
		}
		m := SettingResult{Setting: d.Label(s), Legend: d.Legend(s), N: p.N, Mean: p.Mid, AtLeast: p.Bounds > 0}
		m.FailedPercent = failedPercent(d.Metric, s, trials)
		m.Unreached = p.Unreached
		m.Values = p.Values
		if p.HasInterval() {
			m.Low, m.High = p.Low, p.High
		}
		r.Settings = append(r.Settings, m)
	}
	for _, c := range d.Curves(trials) {
		for _, s := range d.sortedBySweptValue(c) {
			measure(s)
		}
		for _, l := range d.Limits {
			if points := d.Points(c, l.Metric, trials); d.Dose >= 0 && len(points) > 0 {
				r.Zones = append(r.Zones,
					CurveThreshold{d.Label(c.Setting), d.Legend(c.Setting), d.reportedThreshold(l, points)})
			}
		}
	}
	for _, s := range d.controls {
		measure(s)
	}

	_, r.Verdict = WorstTrial(trials)
	if r.Unfinished || len(r.Missing) > 0 {
		r.Verdict = run.Worst(r.Verdict, run.Inconclusive)
	}
	return r
}

// storeFailureNotes returns a note if the store failed in any run. The clients' latencies do not show a stuck replica.
func storeFailureNotes(trials []Trial) []string {
	failed := slices.DeleteFunc(slices.Clone(trials), func(v Trial) bool { return v.StoreFailure == "" })
	if len(failed) == 0 {
		return nil
	}

	failedRuns := map[string]bool{}
	for _, v := range failed {
		failedRuns[v.Run] = true
	}
	outcome := "failed"
	if !slices.ContainsFunc(failed, func(v Trial) bool { return v.StoreVerdict != run.Inconclusive }) {
		outcome = "may have failed"
	}
	return []string{fmt.Sprintf("the store %s in %s, first in %s: %s",
		outcome, quantity.Plural(len(failedRuns), "run"), failed[0].Run, failed[0].StoreFailure)}
}

// CountExclusions counts the excluded trials by reason. It groups the reasons that differ only in their numbers or in
// the details after the colon.
func CountExclusions(trials []Trial) []ExclusionCount {
	counts := []ExclusionCount{}
	for _, v := range trials {
		if v.Excluded == "" {
			continue
		}
		why, _, _ := strings.Cut(v.Excluded, ": ")
		i := slices.IndexFunc(counts, func(c ExclusionCount) bool { return withoutDigits(c.Why) == withoutDigits(why) })
		if i < 0 {
			i = len(counts)
			counts = append(counts, ExclusionCount{Why: why})
		}
		counts[i].N++
	}
	return counts
}

// A threshold is interpolated only if the tested values on its two sides differ by at most this ratio. A sweep that
// searches for the threshold allows a larger ratio than a fixed grid of values, because it has tested that the curve is
// straight there. A finished search leaves a ratio of at most 1.66.
const (
	maxInterpolationRatioInGrid   = 1.25
	maxInterpolationRatioInSearch = 1.7
)

// reportedThreshold returns a limit's threshold as it is reported: the fitted value if the tested values on both sides
// are close enough for a line, and otherwise only the range between them.
func (d *Design) reportedThreshold(l Limit, points []Point) Crossing {
	c := FindThreshold(l, points)
	if !c.Found {
		return c
	}
	maxFitRatio := maxInterpolationRatioInGrid
	if d.Sweep.Search {
		maxFitRatio = maxInterpolationRatioInSearch
	}
	a, b := c.bracket[0], c.bracket[1]
	low, high := d.sweptFormat.parseValue(a.Levels[d.Dose]), d.sweptFormat.parseValue(b.Levels[d.Dose])
	if c.isDiscontinuous || high/low > maxFitRatio {
		c.OnlyRangeKnown = true
		c.Low = low
		c.High = high
		c.Dose = min(max(c.Dose, low), high)
		c.WithinTestedRange = l.isOutsideInterval(a) && l.isOutsideInterval(b)
	}
	return c
}

// NarrowingHint returns a hint on narrowing a threshold's range, or "" if that is impossible or unnecessary.
func (d *Design) NarrowingHint(z CurveThreshold) string {
	if !z.OnlyRangeKnown || d.Sweep.Search {
		return ""
	}
	switch mid := d.sweptFormat.parseValue(d.sweptFormat.formatRounded(math.Sqrt(z.Low * z.High))); {
	case mid <= z.Low || mid >= z.High:
		return ""
	case d.Sweep.Stairs > 0: // Stairs cannot be combined with a search.
		return "list loads between the two to narrow the range"
	}
	return "add search: true to narrow the range"
}

// Metrics returns the metrics to plot: the main metric, the metrics in the sweep's limits, throughput, p50 and p99.
func (d *Design) Metrics() (out []Metric) {
	secondary := func(name string) Metric {
		return Metric{Query: metric.NewQuery(name, d.namedOp(), metric.Period{}), Relative: d.Metric.Relative}
	}
	for _, f := range append(d.requestedMetrics(), secondary("throughput"), d.Median(), secondary("p99")) {
		if !slices.Contains(out, f) {
			out = append(out, f)
		}
	}
	return out
}

// FormatSweptValue formats a value of the swept field, the numeric field on the x axis.
func (d *Design) FormatSweptValue(v float64) string { return d.sweptFormat.print(v) }

// sortedBySweptValue returns a curve's settings in ascending order of the swept value.
func (d *Design) sortedBySweptValue(c Curve) []Setting {
	out := slices.Clone(c.Settings)
	if d.Dose >= 0 {
		slices.SortStableFunc(out, func(a, b Setting) int {
			return cmp.Compare(d.sweptFormat.parseValue(a.Levels[d.Dose]), d.sweptFormat.parseValue(b.Levels[d.Dose]))
		})
	}
	return out
}

func withoutDigits(s string) string {
	return strings.Map(func(r rune) rune {
		if (r >= '0' && r <= '9') || r == '.' {
			return -1
		}
		return r
	}, s)
}

// WriteTables writes runs.parquet and runs.csv. They have a row for each phase of each trial, and a column for each
// varied field.
func (d *Design) WriteTables(dir string, trials []Trial) error {
	var more []export.ExtraColumn
	var scales []*numberFormat
	for i, f := range d.Sweep.Factors {
		name := strings.NewReplacer(".", "_", "[", "_", "]", "").Replace(d.uniqueName(i, pathWithinFault))
		levels := f.Levels
		if i == d.Dose {
			levels = levels[:1] // The first value determines the unit. A search adds values with the same unit.
		}
		sc, isNumber := findNumberFormat(levels)
		if !isNumber {
			more = append(more, export.ExtraColumn{Name: name, ZeroValue: ""})
			scales = append(scales, nil)
			continue
		}
		more = append(more, export.ExtraColumn{Name: strings.Trim(name+"_"+sc.Unit, "_"), ZeroValue: (*float64)(nil)})
		scales = append(scales, &sc)
	}
	more = append(more, export.ExtraColumn{Name: "control", ZeroValue: false},
		export.ExtraColumn{Name: "way", ZeroValue: ""},
		export.ExtraColumn{Name: "block", ZeroValue: int64(0)}, export.ExtraColumn{Name: "try", ZeroValue: int64(0)},
		export.ExtraColumn{Name: "foreign_cpu", ZeroValue: 0.0}, export.ExtraColumn{Name: "left_out", ZeroValue: ""},
		export.ExtraColumn{Name: "machine", ZeroValue: ""})
	more = append(more, export.ExtraColumn{Name: "run_dir", ZeroValue: ""},
		export.ExtraColumn{Name: "trial", ZeroValue: ""})
	var rows []export.RunWithExtraValues
	for _, v := range trials {
		m := export.RunWithExtraValues{Result: run.Result{Scenario: d.Sweep.Name}}
		if res, err := run.ReadResult(run.FS(v.dir)); err == nil { // A run that could not be judged has no result.
			m.Result = res
		}
		m.Result.Run = cmp.Or(m.Result.Run, v.Run)
		m.Result.Phases = v.Phases
		if d.sharesCluster() {
			m.Result.Diagnosis.Suspects = v.ownSuspects(m.Result.Diagnosis.Suspects)
		}
		for i, level := range v.Levels {
			switch {
			case scales[i] == nil:
				m.Values = append(m.Values, level)
			case level == "":
				m.Values = append(m.Values, (*float64)(nil))
			default:
				value := scales[i].parseValue(level)
				m.Values = append(m.Values, &value)
			}
		}
		m.Values = append(m.Values, v.Control, v.RampDirection, int64(v.Block+1), int64(v.Attempt), v.ForeignCPU,
			v.Excluded, v.Host)
		m.Values = append(m.Values, v.Run, v.name())
		rows = append(rows, m)
	}
	for _, format := range []export.Format{export.Parquet, export.CSV} {
		if _, err := export.WriteRunsWithExtraColumns(filepath.Clean(dir), format, more, rows); err != nil {
			return err
		}
	}
	return nil
}
