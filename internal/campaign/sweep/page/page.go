// Package page renders a sweep's results: an HTML page, a chart for each metric, and a methods paragraph.
package page

import (
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/quantity"
	"brownout/internal/report/theme"
	"brownout/internal/run"
)

// Names of the files that this package writes into a sweep's directory.
const (
	File        = "sweep.html"
	MethodsFile = "methods.md"
)

//go:embed page.html
var templateFiles embed.FS

var pageTemplate = template.Must(theme.NewTemplate("page.html").ParseFS(templateFiles, "page.html"))

// writeFigures writes the table of points, the figure of latency, goodput and downtime, and a chart for each metric.
func writeFigures(
	d *sweep.Design, trials []sweep.Trial, r sweep.Results,
) (main *figure.Figure, charts []*figure.Figure, err error) {
	metrics := d.Metrics()
	rows := []sweep.Metric{metrics[slices.IndexFunc(metrics, sweep.Metric.IsLatency)], sweep.Goodput, sweep.Outage}
	if slices.Contains(metrics, sweep.Downtime) { // The sweep file asks for it, so short gaps matter too.
		rows[2] = sweep.Downtime
	}
	for _, f := range rows {
		if !slices.Contains(metrics, f) {
			metrics = append(metrics, f)
		}
	}
	points := figure.Points(d.PlacedPoints(metrics, trials))
	pooled, isPooledReplaced := d.PooledMedian()

	w := figure.Writer{PageDir: r.Dir}
	main = w.Grid("sweep", points.Grid(figure.Title(r.Name, r.Unfinished), rows, nil))
	if chart, ok := newStabilityChart(d, r); ok {
		charts = append(charts, w.Chart(stabilityMapFile, chart))
	}
	for _, f := range metrics {
		chart, ok := newMetricChart(d, f, points, r)
		if !ok {
			continue
		}
		charts = append(charts, w.Chart(fileName(f.String()), chart))
		if f == d.Median() && isPooledReplaced { // Scripts may expect the median's chart under this name.
			w.Chart(fileName(pooled.String()), chart)
		}
	}

	if isPooledReplaced {
		points = append(points, d.PlacedPoints([]sweep.Metric{pooled}, trials)...)
	}
	return main, charts, cmp.Or(w.Err, figure.WriteTable(r.Dir, points))
}

// Write writes the tables, the figures, the methods paragraph and the page into dir.
func Write(dir string, d *sweep.Design, trials []sweep.Trial) error {
	results := d.Results(trials, dir)
	main, figures, err := writeFigures(d, trials, results)
	if err = cmp.Or(err, d.WriteTables(dir, trials)); err != nil {
		return err
	}
	methods := MethodsParagraph(d, trials, results)
	if err := run.WriteFile(filepath.Join(dir, MethodsFile), []byte(escape.Markdown(methods)+"\n")); err != nil {
		return err
	}

	var b strings.Builder
	title := sweep.Capitalize(d.Metric.Title())
	if d.Metric.Relative {
		title += ", relative to " + d.Metric.Reference()
	}
	data := map[string]any{
		"Header": newHeader(d, results, title), "Results": results, "Metric": title, "Figures": figures,
		"Methods": methods, "Zones": DescribeThresholds(d, results), "Runs": trialRows(dir, d, trials),
		"Main": main, "Caption": figure.Caption,
	}
	if err := pageTemplate.Execute(&b, data); err != nil {
		return fmt.Errorf("render %s: %w", File, err)
	}
	return run.WriteFile(filepath.Join(dir, File), []byte(b.String()))
}

// newHeader returns the top of the page. metric is the title of the main metric.
func newHeader(d *sweep.Design, r sweep.Results, metric string) theme.Header {
	header := theme.Header{Command: "sweep", Name: r.Name, Headline: headline(d, r, metric)}
	if r.Verdict == run.Pass {
		header.Label = "measured"
		return header
	}

	header.Verdict = r.Verdict
	switch {
	case r.Verdict == run.Violation:
		header.Headline = "The store violated a guarantee in " + quantity.Plural(len(r.Violations), "run") + "."
	case r.Verdict == run.Fail:
		header.Headline = "The store failed during the sweep."
	case r.Unfinished:
		header.Label = "unfinished"
	case len(r.Missing) > 0:
		header.Label = "incomplete"
	}
	return header
}

// headline returns the sweep's answer in one sentence: the highest safe load, the first threshold that is certain, or
// else the range of the main metric.
func headline(d *sweep.Design, r sweep.Results, metric string) string {
	if m := r.StabilityMap; m != nil && m.HighestSafeLoad > 0 {
		return "The highest safe load is " + d.FormatSweptValue(m.HighestSafeLoad) + "."
	}
	for _, z := range r.Zones {
		if z.Found && z.WithinTestedRange {
			return describeCrossing(d, z) + "."
		}
	}
	if len(r.Settings) == 0 {
		return "No setting has a valid trial."
	}
	byMean := func(a, b sweep.SettingResult) int { return cmp.Compare(a.Mean, b.Mean) }
	return fmt.Sprintf("%s: from %s to %s.", metric, slices.MinFunc(r.Settings, byMean).FormatMean(r.Unit),
		slices.MaxFunc(r.Settings, byMean).FormatMean(r.Unit))
}

// fileName turns a metric's name into a portable file name of lower-case letters, digits and hyphens.
func fileName(name string) string {
	return strings.Join(strings.FieldsFunc(name,
		func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }), "-")
}

func formatRange(d *sweep.Design, z sweep.CurveThreshold) string {
	return fmt.Sprintf("between %s and %s", d.FormatSweptValue(z.Low), d.FormatSweptValue(z.High))
}

// describeCrossing returns a clause on where a curve crosses a limit.
func describeCrossing(d *sweep.Design, z sweep.CurveThreshold) string {
	text := z.Limit
	if z.Curve != "" {
		text += " (" + z.Legend + ")"
	}
	switch {
	case z.OnlyRangeKnown && z.HoldsBelow:
		text += " ends " + formatRange(d, z)
	case z.OnlyRangeKnown:
		text += " begins " + formatRange(d, z)
	case z.Found:
		side := "holds from " + d.FormatSweptValue(roundToThreeDigits(z.Dose))
		if z.HoldsBelow {
			side = "holds up to " + d.FormatSweptValue(roundToThreeDigits(z.Dose))
		}
		text += fmt.Sprintf(" %s (95 %% CI %s to %s)",
			side, d.FormatSweptValue(roundToThreeDigits(z.Low)), d.FormatSweptValue(roundToThreeDigits(z.High)))
	case z.HoldsAtLowestValue:
		text += " holds even at the lowest value"
	default:
		text += " holds at no tested value"
	}
	if z.CountsBounds {
		text += ", counting failed requests as above the limit"
	}
	return text
}

// DescribeThresholds returns a sentence about each threshold.
func DescribeThresholds(d *sweep.Design, r sweep.Results) (out []string) {
	for _, z := range r.Zones {
		text := describeCrossing(d, z)
		if z.Found && !z.WithinTestedRange {
			text += ", uncertain: the trials near the threshold are too few or too noisy"
		}
		if len(z.NonMonotonicValues) > 0 {
			text += fmt.Sprintf("; not monotonic: it no longer holds at %s",
				d.FormatSweptValue(z.NonMonotonicValues[0]))
		}
		text += fmt.Sprintf("; n=%d", z.Runs)
		if hint := d.NarrowingHint(z); hint != "" {
			text += "; " + hint
		}
		out = append(out, text)
	}
	return slices.Concat(out, r.Notes, d.DescribeStabilityMap(r.StabilityMap))
}

// A trialRow is one trial in the page's table of runs.
type trialRow struct {
	sweep.Trial
	Legend, Link, Value string
}

// BlockNumber counts from 1, as the progress lines and the names of the runs do.
func (r trialRow) BlockNumber() int { return r.Block + 1 }

func trialRows(dir string, d *sweep.Design, trials []sweep.Trial) (out []trialRow) {
	for _, v := range trials {
		r := trialRow{Trial: v, Legend: d.Legend(v.Setting), Value: d.Metric.FormatIn(v)}
		if to, err := filepath.Rel(dir, v.Dir()); err == nil {
			r.Link = filepath.ToSlash(to) + "/report.html"
		}
		out = append(out, r)
	}
	slices.SortStableFunc(out, func(a, b trialRow) int { return cmp.Compare(a.Block, b.Block) })
	return out
}
