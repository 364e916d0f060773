// Package page renders a sweep's results: an HTML page, a chart for each metric, and a methods paragraph.
package page

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/report/plot"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// Names of the files and the directory that this package writes into a sweep's directory.
const (
	File        = "sweep.html"
	FiguresDir  = "figures"
	MethodsFile = "methods.md"
)

//go:embed page.html
var templateFiles embed.FS

var pageTemplate = template.Must(template.New("page.html").Funcs(template.FuncMap{"show": sweep.Format}).ParseFS(templateFiles,
	"page.html"))

// Write writes the page, the charts and the methods paragraph into dir.
func Write(dir string, d *sweep.Design, trials []sweep.Trial) error {
	results := d.Results(trials, dir)
	methods, err := MethodsParagraph(d, trials, results)
	if err != nil {
		return err
	}
	if err := run.CheckInsideDir(dir, FiguresDir); err != nil {
		return err
	}
	if err := owner.MkdirAll(filepath.Join(dir, FiguresDir), 0o755); err != nil {
		return err
	}
	var charts [][2]template.HTML
	draw := func(name string, chart plot.Chart) error {
		svg := chart.SVG()
		narrow := chart // A narrow version for phones, where a scaled-down wide chart would have too small text.
		narrow.Width = 360
		charts = append(charts, [2]template.HTML{template.HTML(svg), template.HTML(narrow.SVG())})
		var pdf bytes.Buffer
		if err := chart.PDF(&pdf); err != nil {
			return fmt.Errorf("draw %s: %w", name, err)
		}
		path := filepath.Join(dir, FiguresDir, name)
		return errors.Join(run.WriteFile(path+".svg", []byte(svg)), run.WriteFile(path+".pdf", pdf.Bytes()))
	}
	if chart, ok := newStabilityChart(d, results); ok {
		if err := draw(stabilityMapFile, chart); err != nil {
			return err
		}
	}
	for _, f := range d.Metrics() {
		if chart, ok := newMetricChart(d, f, trials, results); ok {
			if err := draw(fileName(f.String()), chart); err != nil {
				return err
			}
		}
	}
	if err := run.WriteFile(filepath.Join(dir, MethodsFile), []byte(escape.Markdown(methods)+"\n")); err != nil {
		return err
	}
	var b strings.Builder
	title := sweep.Capitalize(d.Metric.Title())
	if d.Metric.Relative {
		title += ", relative to " + d.Metric.Reference()
	}
	data := map[string]any{
		"Results": results, "Metric": title, "Charts": charts, "Methods": methods, "Zones": DescribeThresholds(d,
			results),
		"Runs": trialRows(dir, d, trials),
	}
	if err := pageTemplate.Execute(&b, data); err != nil {
		return fmt.Errorf("render %s: %w", File, err)
	}
	return run.WriteFile(filepath.Join(dir, File), []byte(b.String()))
}

// fileName turns a metric's name into a portable file name of lower-case letters, digits and hyphens.
func fileName(name string) string {
	return strings.Join(strings.FieldsFunc(name,
		func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }), "-")
}

func formatRange(d *sweep.Design, z sweep.CurveThreshold) string {
	return fmt.Sprintf("between %s and %s", d.FormatSweptValue(z.Low), d.FormatSweptValue(z.High))
}

// DescribeThresholds returns a sentence about each threshold.
func DescribeThresholds(d *sweep.Design, r sweep.Results) (out []string) {
	for _, z := range r.Zones {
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
		if z.Found && !z.WithinTestedRange {
			text += ", uncertain: the metric is too noisy near the threshold"
		}
		if len(z.NonMonotonicValues) > 0 {
			text += fmt.Sprintf("; not monotonic: it no longer holds at %s",
				d.FormatSweptValue(z.NonMonotonicValues[0]))
		}
		text += fmt.Sprintf("; n=%d", z.Runs)
		if z.Outliers > 0 {
			text += fmt.Sprintf(", %d excluded as outliers", z.Outliers)
		}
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

func trialRows(dir string, d *sweep.Design, trials []sweep.Trial) (out []trialRow) {
	for _, v := range trials {
		r := trialRow{Trial: v, Legend: d.Legend(v.Setting)}
		if value, ok := d.Metric.ValueIn(v); ok {
			r.Value = sweep.Format(value, d.Metric.Unit())
		}
		if to, err := filepath.Rel(dir, v.Dir()); err == nil {
			r.Link = filepath.ToSlash(to) + "/report.html"
		}
		out = append(out, r)
	}
	slices.SortStableFunc(out, func(a, b trialRow) int { return cmp.Compare(a.Block, b.Block) })
	return out
}
