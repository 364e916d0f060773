// Package page renders a sweep's results: an HTML page, a chart for each metric, and a methods paragraph.
package page

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/internal/campaign/sweep"
	"brownout/internal/escape"
	"brownout/internal/report/plot"
)

// Names in a sweep's directory.
const (
	File        = "sweep.html"
	FiguresDir  = "figures"
	MethodsFile = "methods.md"
)

//go:embed page.html
var files embed.FS

var page = template.Must(template.New("page.html").Funcs(template.FuncMap{"show": sweep.Format}).ParseFS(files, "page.html"))

// Write writes the page, the charts and the methods paragraph into dir.
func Write(dir string, d *sweep.Design, trials []sweep.Trial) error {
	results := d.Results(trials, dir)
	methods, err := Methods(d, trials, results)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(dir, FiguresDir), 0o755); err != nil {
		return err
	}
	var drawn []template.HTML
	for _, f := range d.Metrics() {
		chart, ok := chartOf(d, f, trials, results.Zones)
		if !ok {
			continue
		}
		svg := chart.SVG()
		drawn = append(drawn, template.HTML(svg))
		var pdf bytes.Buffer
		if err := chart.PDF(&pdf); err != nil {
			return fmt.Errorf("draw %s: %w", f, err)
		}
		for kind, b := range map[string][]byte{".svg": []byte(svg), ".pdf": pdf.Bytes()} {
			if err := os.WriteFile(filepath.Join(dir, FiguresDir, fileName(f.String())+kind), b, 0o644); err != nil {
				return err
			}
		}
	}
	if err := os.WriteFile(filepath.Join(dir, MethodsFile), []byte(escape.Markdown(methods)+"\n"), 0o644); err != nil {
		return err
	}
	var b strings.Builder
	if err := page.Execute(&b, map[string]any{"Results": results, "Charts": drawn, "Methods": methods, "Zones": Zones(d, results), "Runs": runs(dir, d, trials)}); err != nil {
		return fmt.Errorf("render %s: %w", File, err)
	}
	return os.WriteFile(filepath.Join(dir, File), []byte(b.String()), 0o644)
}

// fileName keeps of a figure's name what every system takes in a file's.
func fileName(name string) string {
	return strings.Join(strings.FieldsFunc(name, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }), "-")
}

func chartOf(d *sweep.Design, f sweep.Metric, trials []sweep.Trial, zones []sweep.Zone) (plot.Chart, bool) {
	c := plot.Chart{Title: f.String(), Y: f.String(), ShowX: d.FormatDose, ShowY: func(v float64) string { return sweep.Format(v, f.Unit()) }}
	n := 0
	for _, curve := range d.Curves(trials) {
		l := plot.Line{Name: d.Label(curve.Setting)}
		for _, p := range d.Points(curve, f, trials) {
			if d.Dose < 0 {
				c.Names = append(c.Names, l.Name)
				p.Dose, l.Name = float64(len(c.Names)), ""
			}
			if p.N < 2 {
				p.Low, p.High = 0, 0
			}
			l.Points = append(l.Points, plot.Point{X: p.Dose, Y: p.Mid, Low: p.Low, High: p.High})
		}
		n += len(l.Points)
		c.Lines = append(c.Lines, l)
	}
	if d.Dose >= 0 {
		c.X = d.Sweep.Factors[d.Dose].Path
	} else {
		c.ShowX = func(v float64) string { return c.Names[int(v)-1] }
	}
	for _, limit := range d.Limits {
		if limit.Metric != f {
			continue
		}
		if !slices.Contains(c.Limits, limit.Value) {
			c.Limits = append(c.Limits, limit.Value)
		}
		for _, z := range zones {
			if z.Limit == limit.Text && z.Found {
				where := d.FormatDose(round(z.Dose))
				if z.Between {
					where = between(d, z)
				}
				label := strings.TrimSpace(z.Curve + " " + where)
				c.Zones = append(c.Zones, plot.Zone{
					X: z.Dose, Low: z.Low, High: z.High, Text: label, UpTo: z.UpTo, Between: z.Between,
				})
			}
		}
	}
	return c, n > 0
}

func between(d *sweep.Design, z sweep.Zone) string {
	return fmt.Sprintf("between %s and %s", d.FormatDose(z.Low), d.FormatDose(z.High))
}

// Zones returns a sentence about each threshold.
func Zones(d *sweep.Design, r sweep.Results) (out []string) {
	for _, z := range r.Zones {
		text := z.Limit
		if z.Curve != "" {
			text = z.Curve + ": " + text
		}
		switch {
		case z.Between && z.UpTo:
			text += " ends " + between(d, z)
		case z.Between:
			text += " begins " + between(d, z)
		case z.Found:
			side := "from " + d.FormatDose(round(z.Dose))
			if z.UpTo {
				side = "up to " + d.FormatDose(round(z.Dose))
			}
			text += fmt.Sprintf(" %s (95 %% CI %s to %s)", side, d.FormatDose(round(z.Low)), d.FormatDose(round(z.High)))
		case z.Always:
			text += " even at the lowest value"
		default:
			text += " at no tested value"
		}
		if z.Found && !z.Sure {
			text += ", uncertain: the metric is too noisy near the threshold"
		}
		if len(z.Back) > 0 {
			text += fmt.Sprintf("; not monotonic: it no longer holds at %s", d.FormatDose(z.Back[0]))
		}
		text += fmt.Sprintf("; %d runs", z.Runs)
		if z.Outliers > 0 {
			text += fmt.Sprintf(", %d excluded as outliers", z.Outliers)
		}
		if hint := d.Narrow(z); hint != "" {
			text += "; " + hint
		}
		out = append(out, text)
	}
	return out
}

// A row of the page is one visit.
type row struct {
	sweep.Trial
	Words, Link, Value string
}

func runs(dir string, d *sweep.Design, trials []sweep.Trial) (out []row) {
	for _, v := range trials {
		r := row{Trial: v, Words: d.Label(v.Setting)}
		if value, ok := d.Metric.Of(v); ok {
			r.Value = sweep.Format(value, d.Metric.Unit())
		}
		if to, err := filepath.Rel(dir, v.Dir()); err == nil {
			r.Link = filepath.ToSlash(to) + "/report.html"
		}
		out = append(out, r)
	}
	slices.SortStableFunc(out, func(a, b row) int { return cmp.Compare(a.Block, b.Block) })
	return out
}
