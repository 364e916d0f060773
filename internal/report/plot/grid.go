package plot

import (
	"cmp"
	"io"
	"slices"
)

// A Grid is a figure of small charts with one legend. The charts of a column share their x axis, and those of a row
// their y axis. Columns that do not fit continue below.
type Grid struct {
	Title   string
	Note    string    // see [Chart.Note]
	Columns [][]Chart // all of the same length, which is not 0
	Width   float64   // in px; 0 for at most the width of a paper's page
}

// Sizes of a [Grid], in px.
const (
	pageWidth      = 890 // scaled to 18 cm, it has text of 7 pt
	minColumnWidth = 108
	maxColumnWidth = 300
	panelHeight    = 120
	panelGap       = 16
	gridFootHeight = 56
)

// SVG returns the figure as a self-contained SVG element.
func (g Grid) SVG() string { return g.drawing().svg() }

// PDF writes the figure as a one-page PDF. The output is deterministic.
func (g Grid) PDF(w io.Writer) error { return g.drawing().writePDF(w) }

func (g Grid) drawing() drawing {
	g.Width = cmp.Or(g.Width, min(pageWidth, g.labelsWidth()+maxColumnWidth*float64(len(g.Columns))))
	height := g.draw(&svgCanvas{}) // A trial drawing finds the height.
	return drawing{title: g.Title, width: g.Width, height: height, draw: func(surface canvas) {
		surface.rect(0, 0, g.Width, height, "#ffffff", 1)
		g.draw(surface)
	}}
}

func (g Grid) draw(surface canvas) (height float64) {
	title := wrapText(g.Title, (g.Width-2*margin)/1.2, 3)
	drawTitle(surface, title)

	room := g.Width - g.labelsWidth()
	sideBySide := min(int(room/minColumnWidth), len(g.Columns))
	columnWidth := room / float64(sideBySide)
	top := margin + 17*float64(len(title))
	for columns := range slices.Chunk(g.Columns, sideBySide) {
		for i, column := range columns {
			left := g.labelsWidth() + columnWidth*float64(i)
			g.drawColumn(surface, column, left, left+columnWidth-panelGap, top)
		}
		top += float64(len(columns[0]))*(panelGap+panelHeight) + gridFootHeight
	}
	all := overlay(slices.Concat(g.Columns...))
	all.Note = g.Note
	return all.legendEntries().draw(surface, top, g.Width)
}

func (g Grid) drawColumn(surface canvas, column []Chart, left, right, top float64) {
	xs, _ := overlay(column).valuesToCover()
	x := newXAxis(xs, left, right, column[0].ReverseX)

	for row, chart := range column {
		bottom := top + float64(row+1)*(panelGap+panelHeight)
		l := layout{Chart: chart, x: x}
		l.y = newAxis(g.valuesOfRow(row), bottom, bottom-panelHeight)
		l.placeTicks()
		l.drawPlot(surface)

		if left == g.labelsWidth() {
			l.yLabel = wrapText(chart.Y, panelHeight+panelGap, 2)
			l.labelY(surface)
		}
		if row == len(column)-1 {
			l.xLabel = wrapText(chart.X, right-left+panelGap, 2)
			l.xLabelY = bottom + 2*lineHeight + 4
			l.labelX(surface)
		}
	}
}

// labelsWidth returns the room that the names and the ticks of the y axes need.
func (g Grid) labelsWidth() float64 {
	var widestTick float64
	for row := range g.Columns[0] {
		for _, tick := range newAxis(g.valuesOfRow(row), panelHeight, 0).ticks() {
			widestTick = max(widestTick, textWidth(formatTick(tick)))
		}
	}
	return margin + 2*lineHeight + widestTick + 10
}

func (g Grid) valuesOfRow(row int) (values []float64) {
	for _, column := range g.Columns {
		_, ys := column[row].valuesToCover()
		values = append(values, ys...)
		for _, r := range column[row].References {
			values = append(values, r.Y)
		}
	}
	return values
}

// overlay returns one chart with the lines and references of several.
func overlay(charts []Chart) (all Chart) {
	for _, c := range charts {
		all.Lines = append(all.Lines, c.Lines...)
		all.References = append(all.References, c.References...)
	}
	return all
}
