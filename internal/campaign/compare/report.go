package compare

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// A Report is a comparison prepared for printing. All output formats show the same cells.
type Report struct {
	name    string
	verdict run.Verdict // empty when two stored runs are compared, because a single pair gives no verdict
	why     string
	sides   [2]string
	notes   []string
	tables  []table
	ciCases []ciCase
	runs    table // one row for each run; shown only on the HTML page
}

// A table has a title, column headings and a legend.
type table struct {
	Title   string
	Columns []string
	Rows    []row
	Legend  string
}

type row struct {
	Cells []string
	Class string         // CSS class that colors the last cell: good, bad, unsure or empty
	Bar   *intervalBar   // the drawn confidence interval; nil if the row has none
	Dirs  map[int]string // directories of the runs that cells link to, by column
}

// An intervalBar places a change and its confidence interval on an axis from 0 to 100, where 50 means no change.
type intervalBar struct{ Low, Mid, High float64 }

// A ciCase is one test case for CI systems.
type ciCase struct {
	name, text string
	verdict    run.Verdict // run.NotChecked if the case is only informational
	warn       bool        // whether to emit a warning annotation although the case does not fail
}

// Report prepares the experiment, which is stored in dir, for printing.
func (e *Experiment) Report(dir string) *Report {
	r := &Report{name: e.Scenario, verdict: e.Verdict, why: e.Why}
	for i, set := range [][]string{e.A, e.B} {
		r.sides[i] = cmp.Or(strings.Join(set, ", "), "the unchanged scenario")
	}
	main := table{Title: "Result", Columns: []string{"metric", "a", "b", "b vs a", "CI", "n", "result"}}
	main.Legend = "a, b: geometric mean ± standard deviation between runs (error rates: arithmetic mean). " +
		"n: pairs of runs.\n~: no significant difference. CI: confidence interval of the change; " +
		"all of them hold together with " + formatConfidence(e.Risk) + " confidence."
	for _, a := range e.Results {
		main.Rows = append(main.Rows, a.tableRow(a.resultText(e.Margin)))
		c := ciCase{name: a.MetricName, text: a.Text(e.Margin), verdict: run.Pass, warn: a.direction() == regression}
		switch a.Finding {
		case GateFailed:
			c.verdict = run.Fail
		case Inconclusive:
			c.verdict = run.Inconclusive
		case GatePassed:
			c.warn = false // A regression within the gate's limit needs no warning.
		}
		r.ciCases = append(r.ciCases, c)
		if a.Absolute {
			r.notes = append(r.notes, a.MetricName+" shows arithmetic means and their difference")
		}
		if a.Pairs > 0 && a.Why != "" {
			r.notes = append(r.notes, fmt.Sprintf("%s excludes some pairs: %s", a.MetricName, a.Why))
		}
	}
	other := table{Title: "Other metrics", Columns: slices.Clone(main.Columns)}
	other.Columns[4] = "95% CI"
	const uncorrected = "These intervals are not corrected for multiple comparisons."
	other.Legend = uncorrected
	for _, a := range e.SecondaryResults {
		if a.Unit == Percent && a.SummaryA != nil && a.SummaryB != nil && a.SummaryA.Mean+a.SummaryB.Mean == 0 {
			other.Legend = uncorrected + "\nError rates that are 0 on both sides are not shown."
			continue
		}
		result := a.direction()
		if a.InconclusiveReason != "" || a.Pairs == 0 {
			result = a.whyInconclusive()
		}
		other.Rows = append(other.Rows, a.tableRow(result))
	}
	r.tables = []table{main, other}
	r.ciCases = append(r.ciCases, ciCase{name: "verdict", text: e.Why, verdict: e.Verdict})
	r.addPairs(e, dir)

	var notes [2][]string
	for _, p := range e.Pairs {
		notes[0] = append(notes[0], p.A.Notes...)
		notes[1] = append(notes[1], p.B.Notes...)
	}
	r.addVerdictNotes("a", notes[0])
	r.addVerdictNotes("b", notes[1])
	return r
}

// addVerdictNotes adds what qualifies the verdicts of one side's runs. Each note that several runs share stands once.
func (r *Report) addVerdictNotes(side string, notes []string) {
	for _, note := range slices.Compact(slices.Sorted(slices.Values(notes))) {
		r.notes = append(r.notes, side+": "+note)
		r.ciCases = append(r.ciCases, ciCase{name: "note on " + side, text: note, verdict: run.NotChecked, warn: true})
	}
}

// tableRow returns the metric's row in the report. result is the text of the last cell.
func (a MetricResult) tableRow(result string) row {
	change := "~"
	if a.isSignificant() || a.SummaryA == nil {
		change = a.formatChange()
	}
	r := row{Cells: []string{
		a.MetricName, a.metricFormat().formatSummary(a.SummaryA, a.Pairs), a.metricFormat().formatSummary(a.SummaryB,
			a.Pairs),
		change, a.formatInterval(), strconv.Itoa(a.Pairs), result,
	}}
	switch {
	case a.Finding == GatePassed, a.Finding != GateFailed && a.direction() == improvement:
		r.Class = "good"
	case a.Finding == GateFailed, a.direction() == regression:
		r.Class = "bad"
	case a.Finding == Inconclusive:
		r.Class = "unsure"
	}
	if a.Low != nil && a.Change != nil && !a.Absolute {
		// The scale is compressed, so that a change of 2 % and one of 200 % are both visible.
		at := func(v float64) float64 { return 50 + 48*math.Atan(v/25)/(math.Pi/2) }
		r.Bar = &intervalBar{at(*a.Low), at(*a.Change), 98}
		if a.High != nil {
			r.Bar.High = at(*a.High)
		}
	}
	return r
}

// maxListedRuns is how many of the runs that did not pass are listed in the report's notes.
const maxListedRuns = 5

// addPairs fills the table of runs with each run's values, and adds notes about the runs that did not pass.
func (r *Report) addPairs(e *Experiment, dir string) {
	r.runs = table{Title: "Runs", Columns: []string{"run"}}
	for _, a := range e.Results {
		r.runs.Columns = append(r.runs.Columns, a.MetricName)
	}
	r.runs.Columns = append(r.runs.Columns, "verdict")
	failed := 0
	for _, p := range e.Pairs {
		for _, arm := range []TargetRun{p.A, p.B} {
			runRow := row{Cells: []string{arm.Dir}, Dirs: map[int]string{0: filepath.Join(dir, arm.Dir)}}
			for i, a := range e.Results {
				value := "-"
				if i < len(arm.Measurements) && arm.Measurements[i].Problem == "" {
					value = a.Unit.format(arm.Measurements[i].Value)
					if arm.Measurements[i].IsOnlyBound() {
						value = ">" + value
					}
				}
				runRow.Cells = append(runRow.Cells, value)
			}
			verdict := string(arm.Verdict)
			if arm.Verdict != run.Pass {
				verdict = verdict + ": " + arm.Why
				runRow.Class = cssClassOf(arm.Verdict)
				failed++
				if failed <= maxListedRuns {
					r.notes = append(r.notes, "run "+arm.Dir+": "+verdict)
				}
			}
			runRow.Cells = append(runRow.Cells, verdict)
			r.runs.Rows = append(r.runs.Rows, runRow)
		}
	}
	if failed > maxListedRuns {
		r.notes = append(r.notes, fmt.Sprintf("in total, %d of %d runs did not pass", failed, 2*len(e.Pairs)))
	}
}

func cssClassOf(v run.Verdict) string {
	switch v {
	case run.Pass:
		return "good"
	case run.Fail, run.Violation:
		return "bad"
	}
	return "unsure"
}

// maxDifferences bounds how many differing settings are printed.
const maxDifferences = 15

// Report prepares the two runs for printing.
func (c RunComparison) Report() *Report {
	r := &Report{
		name: c.A.Result.Scenario, runs: table{Title: "Runs", Columns: []string{"side", "run", "verdict"}},
	}
	for i, f := range []StoredRun{c.A, c.B} {
		side := string(rune('a' + i))
		verdict := fmt.Sprintf("%s: %s", f.Verdict, f.Why)
		r.sides[i] = f.Dir + "  " + verdict
		r.runs.Rows = append(r.runs.Rows, row{
			Cells: []string{side, f.Dir, verdict}, Class: cssClassOf(f.Verdict), Dirs: map[int]string{1: f.Dir},
		})
		r.addVerdictNotes(side, text.VerdictNotes(f.Result))
		for _, m := range f.Missing {
			r.notes = append(r.notes, side+": unavailable: "+m)
		}
		if f.Verdict != run.Pass {
			r.ciCases = append(r.ciCases,
				ciCase{name: "run " + side, text: verdict, verdict: run.NotChecked, warn: true})
		}
	}
	if a, b := c.A.Result.Scenario, c.B.Result.Scenario; a != b {
		r.name = a + " and " + b
		r.notes = append(r.notes, "the runs have different scenarios, "+r.name+", which may explain the differences")
	}
	settings := table{Title: "Settings that differ", Columns: []string{"setting", "a", "b"}}
	for _, d := range c.Differences[:min(len(c.Differences), maxDifferences)] {
		settings.Rows = append(settings.Rows, row{Cells: []string{d.Path, cmp.Or(d.A, "-"), cmp.Or(d.B, "-")}})
	}
	if more := len(c.Differences) - maxDifferences; more > 0 {
		settings.Legend = fmt.Sprintf("%d more differ; -o json has all.", more)
	}
	source := "built-in estimates for a quiet host"
	if c.Repeats > 0 {
		source = fmt.Sprintf("%d repeated runs in the same directory", c.Repeats)
	}
	metrics := table{Title: "Metrics", Columns: []string{"metric", "a", "b", "b vs a", "noise", "n", "result"}}
	metrics.Legend = "noise: the change between two runs of one target in two of three cases, from " + source +
		".\n~: within that range. Neither result is a significance test."
	differing := 0
	for _, m := range c.Rows {
		if m.A == nil && m.B == nil {
			continue
		}
		if m.exceedsNoise() {
			differing++
		}
		cells := c.metricCells(m)
		metrics.Rows = append(metrics.Rows, row{Cells: cells})
		text := fmt.Sprintf("a %s, b %s, change %s; one pair cannot show significance", cells[1], cells[2], cells[3])
		r.ciCases = append(r.ciCases, ciCase{name: cells[0], text: text, verdict: run.NotChecked})
	}
	r.why = fmt.Sprintf("%d of %d metrics differ by more than the usual noise. "+
		"One pair cannot show significance; use: brownout compare --a ... --b ... SCENARIO", differing, len(metrics.Rows))
	r.tables = []table{settings, metrics}
	return r
}

// exceedsNoise reports whether the two values differ by more than two runs of one target usually do.
func (m Row) exceedsNoise() bool {
	return m.NoiseFactor > 0 && m.Ratio != nil && !m.isOrderUnknown() && max(*m.Ratio, 1 / *m.Ratio) > m.NoiseFactor
}

// metricCells returns the cells of one row of the table of metrics.
func (c RunComparison) metricCells(m Row) []string {
	u := metricFormat{Unit: unitOf(metric.NewQuery(m.Name, m.Op, metric.Phase(m.Phase)))}
	cells := []string{fmt.Sprintf("%s(%s) in %s", m.Name, m.Op, m.Phase), "-", "-", "-", "-", "1", ""}
	values := [2]*float64{m.A, m.B}
	isLowerBound := [2]bool{m.AAtLeast, m.BAtLeast}
	for i, res := range []run.Result{c.A.Result, c.B.Result} {
		ran := func(o run.Ops) float64 { return float64(o.OK) }
		if values[i] == nil && u.Unit == Percent && phaseValue(res, m.Phase, m.Op, ran) != nil {
			values[i] = new(float64) // A Row holds an error rate of 0 as nil.
		}
		if values[i] != nil {
			cells[1+i] = u.format(*values[i])
		}
		if isLowerBound[i] {
			cells[1+i] = ">" + cells[1+i]
		}
	}
	if m.isOrderUnknown() {
		return cells
	}
	if values[0] != nil && values[1] != nil {
		cells[3] = u.formatSigned(u.printedChange(*values[0], *values[1]))
	}
	if m.NoiseFactor > 0 && m.Ratio != nil {
		cells[4] = "[" + u.formatSigned(100/m.NoiseFactor-100) + ", " + u.formatSigned(100*m.NoiseFactor-100) + "]"
		cells[6] = "~"
		if m.exceedsNoise() {
			cells[6] = "possible " + regression
			if (*m.Ratio > 1) == (u.Unit == PerSecond) {
				cells[6] = "possible " + improvement
			}
		}
	}
	return cells
}
