package plot

import (
	"cmp"
	"io"
	"math"
)

// Bands is a figure of several panels with the same rows. In each panel, a row is a bar along a logarithmic axis that
// is divided into coloured ranges.
type Bands struct {
	Title   string
	Rows    []string // the label of each row
	Panels  []BandPanel
	Classes []BandClass // the kinds of range, in the order of the legend
	// IntervalName is the legend's name of the [BandRow.Intervals].
	IntervalName string
	Width        float64 // width in px; 0 means 900
}

// A BandClass is a kind of range.
type BandClass struct {
	Name   string
	Colour string // colour as #rrggbb
}

// A BandPanel is one panel of a [Bands] figure.
type BandPanel struct {
	Title    string
	From, To float64   // the positive values at the left and at the right end of the axis
	Rows     []BandRow // one for each row of the figure
}

// A BandRow is the bar of one row in one panel.
type BandRow struct {
	Ranges    []BandRange  // a later range is drawn over an earlier one
	Intervals [][2]float64 // confidence intervals of the borders between the ranges
}

// A BandRange is a part of a bar. Class is an index into [Bands.Classes].
type BandRange struct {
	From, To float64
	Class    int
}

// Sizes of the elements of a [Bands] figure, in pixels.
const (
	bandRowHeight     = 17
	bandBarHeight     = 13
	bandPanelGap      = 32
	bandTitleHeight   = 22
	bandAxisHeight    = 28
	minBandPanelWidth = 180
)

// SVG returns the figure as a self-contained SVG element.
func (b Bands) SVG() string { return b.drawing().svg() }

// PDF writes the figure as a one-page PDF. The output is deterministic.
func (b Bands) PDF(w io.Writer) error { return b.drawing().writePDF(w) }

// A bandsLayout is a [Bands] figure with its text wrapped and its panels arranged in a grid.
type bandsLayout struct {
	Bands
	width                   float64
	title                   []string
	labelWidth              float64
	columns                 int
	panelWidth, panelHeight float64
	panelsTop, legendTop    float64
}

func (b Bands) drawing() drawing {
	l := bandsLayout{Bands: b, width: cmp.Or(b.Width, 900)}
	l.title = wrapText(b.Title, (l.width-2*margin)/1.2, 3)
	for _, label := range b.Rows {
		l.labelWidth = max(l.labelWidth, min(textWidth(label), l.width/2.5))
	}
	room := l.width - 2*margin - l.labelWidth
	l.columns = min(max(int(room/(minBandPanelWidth+bandPanelGap)), 1), max(len(b.Panels), 1))
	l.panelWidth = room/float64(l.columns) - bandPanelGap
	l.panelHeight = bandTitleHeight + bandRowHeight*float64(len(b.Rows)) + bandAxisHeight
	l.panelsTop = margin + 17*float64(len(l.title)) + 4
	l.legendTop = l.panelsTop + l.panelHeight*math.Ceil(float64(len(b.Panels))/float64(l.columns))
	height := l.drawLegend(&svgCanvas{}) + margin // A trial drawing finds the end of the legend.
	return drawing{title: b.Title, width: l.width, height: height, draw: func(surface canvas) {
		surface.rect(0, 0, l.width, height, "#ffffff", 1)
		l.draw(surface)
	}}
}

func bandText(a anchor) textStyle { return textStyle{colour: textColour, size: fontSize, anchor: a} }

func (l bandsLayout) draw(surface canvas) {
	for i, line := range l.title {
		surface.text(margin, margin+12+17*float64(i), line,
			textStyle{colour: textColour, size: 14, bold: true, anchor: anchorStart})
	}
	for i, panel := range l.Panels {
		column := i % l.columns
		left := margin + l.labelWidth + bandPanelGap/2 + float64(column)*(l.panelWidth+bandPanelGap)
		top := l.panelsTop + float64(i/l.columns)*l.panelHeight + bandTitleHeight
		l.drawPanel(surface, panel, left, top)
		if column > 0 {
			continue
		}
		for row, label := range l.Rows {
			for _, line := range wrapText(label, l.labelWidth+1, 1) {
				baseline := top + bandRowHeight*float64(row) + bandBarHeight
				surface.text(margin+l.labelWidth, baseline, line, bandText(anchorEnd))
			}
		}
	}
	l.drawLegend(surface)
}

// drawPanel draws a panel whose first row begins at left and top.
func (l bandsLayout) drawPanel(surface canvas, panel BandPanel, left, top float64) {
	x := axis{isLog: true, min: panel.From, max: panel.To, from: left, to: left + l.panelWidth}
	bottom := top + bandRowHeight*float64(len(l.Rows))
	title := bandText(anchorStart)
	title.bold = true
	surface.text(left, top-5, panel.Title, title)
	labelledUntil := math.Inf(-1)
	for _, tick := range x.ticks() {
		at := x.position(tick)
		isPowerOfTen := math.Abs(math.Remainder(math.Log10(tick), 1)) < 1e-9
		if !isPowerOfTen {
			continue
		}
		surface.line([][2]float64{{at, top}, {at, bottom + 4}}, strokeStyle{colour: "#b8c0c8", width: 1})
		if half := textWidth(formatTick(tick)) / 2; at-half >= labelledUntil {
			surface.text(at, bottom+16, formatTick(tick), bandText(anchorMiddle))
			labelledUntil = at + half + 4
		}
	}
	for i, row := range panel.Rows {
		y := top + bandRowHeight*float64(i) + (bandRowHeight-bandBarHeight)/2
		for _, r := range row.Ranges {
			if from, to := x.position(r.From), x.position(r.To); to > from {
				surface.rect(from, y, to-from, bandBarHeight, l.Classes[r.Class].Colour, 1)
			}
		}
		for _, interval := range row.Intervals {
			drawInterval(surface, x.position(interval[0]), x.position(interval[1]), y+bandBarHeight/2.0)
		}
	}
}

func drawInterval(surface canvas, from, to, y float64) {
	stroke := strokeStyle{colour: textColour, width: 1}
	surface.line([][2]float64{{from, y}, {to, y}}, stroke)
	for _, end := range []float64{from, to} {
		surface.line([][2]float64{{end, y - 2.5}, {end, y + 2.5}}, stroke)
	}
}

// drawLegend draws the legend in as few lines as fit, and returns the y coordinate of its lower edge.
func (l bandsLayout) drawLegend(surface canvas) (bottom float64) {
	const keyWidth, gap = 18, 6
	x, y := float64(margin), l.legendTop+4
	// place writes a name and returns the left edge of its key.
	place := func(name string) (keyLeft float64) {
		width := keyWidth + gap + textWidth(name)
		if x > margin && x+width > l.width-margin {
			x = margin
			y += bandRowHeight
		}
		surface.text(x+keyWidth+gap, y+bandBarHeight-2, name, bandText(anchorStart))
		keyLeft = x
		x += width + 3*gap
		return keyLeft
	}
	for _, class := range l.Classes {
		keyLeft := place(class.Name)
		surface.rect(keyLeft, y, keyWidth, bandBarHeight, class.Colour, 1)
	}
	keyLeft := place(l.IntervalName)
	drawInterval(surface, keyLeft, keyLeft+keyWidth, y+bandBarHeight/2.0)
	return y + bandBarHeight
}
