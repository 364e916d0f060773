package figure

import (
	"bytes"
	"cmp"
	"fmt"
	"html/template"
	"io"
	"path/filepath"

	"brownout/internal/report/plot"
	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// Dir is the directory of the figures, beside the page.
const Dir = "figures"

// Caption explains the marks of all charts.
const Caption = "From three trials on, a point is their mean, with its 95 % confidence interval (for a count of " +
	"events, their range). A bar without a cap goes beyond the axis. With fewer trials, each has its own mark. " +
	"An arrow marks a lower bound, as after timeouts, and a ring an election in at least one trial. " +
	"A point is shaded if a busy host may have moved it. A hairline joins points more than ten times apart. " +
	"Goodput counts the requests that were due during the fault and succeeded within their timeout. " +
	"Downtime is the longest time in which reads or writes were due and none succeeded. " +
	"Unless you ask for it, it is drawn as 0 below 250 ms, or below three times the baseline's p90."

// Title returns the title of a figure, which may be seen without its page.
func Title(name string, isUnfinished bool) string {
	if isUnfinished {
		return name + " (unfinished)"
	}
	return name
}

// Widths of a chart, in px.
const (
	phoneWidth = 360
	// At columnWidth, the text of a chart is 7 pt when it is scaled to one column of a two-column paper.
	columnWidth = 400
)

// A Figure is a drawing on a page.
type Figure struct {
	Wide, Narrow template.HTML // as SVG; a phone shows Narrow, because scaling Wide would shrink its text
	Path         string        // of its SVG and PDF files, relative to the page and without an extension
}

// A Writer writes the figures of the page in PageDir as SVG and PDF, in the size for a paper.
type Writer struct {
	PageDir string
	Err     error // the first error
}

// Chart writes a chart, and returns it in the sizes for the page.
func (w *Writer) Chart(name string, chart plot.Chart) *Figure {
	const maxCategoriesInColumn = 4
	narrow, paper := chart, chart
	narrow.Width = phoneWidth
	if len(chart.Categories) <= maxCategoriesInColumn {
		paper.Width = columnWidth
	}

	w.Err = cmp.Or(w.Err, w.write(name, paper.SVG(), paper.PDF))
	return &Figure{template.HTML(chart.SVG()), template.HTML(narrow.SVG()), Dir + "/" + name}
}

// Grid is like [Writer.Chart]. It returns nil for an empty grid.
func (w *Writer) Grid(name string, grid plot.Grid) *Figure {
	if grid.Columns == nil {
		return nil
	}
	narrow := grid
	narrow.Width = phoneWidth

	w.Err = cmp.Or(w.Err, w.write(name, grid.SVG(), grid.PDF))
	return &Figure{template.HTML(grid.SVG()), template.HTML(narrow.SVG()), Dir + "/" + name}
}

func (w *Writer) write(name, svg string, drawPDF func(io.Writer) error) error {
	var pdf bytes.Buffer
	if err := drawPDF(&pdf); err != nil {
		return fmt.Errorf("draw %s: %w", name, err)
	}
	if err := run.CheckInsideDir(w.PageDir, Dir); err != nil {
		return err
	}

	path := filepath.Join(w.PageDir, Dir, name)
	return cmp.Or(owner.MkdirAll(filepath.Dir(path), 0o755),
		run.WriteFile(path+".svg", []byte(svg)), run.WriteFile(path+".pdf", pdf.Bytes()))
}
