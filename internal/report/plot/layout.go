package plot

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Sizes of a chart's elements, in pixels.
const (
	margin      = 12
	lineHeight  = 15
	fontSize    = 12
	letterWidth = 6.8 // letterWidth overestimates the mean width of a letter, so that text fits in any sans-serif font.
)

// A layout is a chart with its text wrapped and its axes placed. From the top, it has the title, the plot, the
// x axis and the legend.
type layout struct {
	Chart
	width, height    float64
	x, y             axis
	title, yLabel    []string
	ticks            []float64  // values of the x axis that get a tick
	tickLabels       [][]string // the label of each tick, wrapped into lines
	rotateTickLabels bool       // whether the tick labels are rotated by 90 degrees
	xLabel           []string
	xLabelY          float64
	legend           []legendEntry
}

type legendEntry struct {
	lines  []string
	colour string
	isZone bool
	series Line
	y      float64
}

func textWidth(s string) float64 { return letterWidth * float64(utf8.RuneCountInString(s)) }

// wrapText breaks text into at most limit lines that fit into width pixels. The last line ends with an ellipsis if more
// lines would be needed.
func wrapText(text string, width float64, limit int) (lines []string) {
	n := max(int(width/letterWidth), 2)
	for rest := []rune(strings.Join(strings.Fields(text), " ")); len(rest) > 0; {
		end := min(n, len(rest))
		if end < len(rest) && len(lines) == limit-1 {
			return append(lines, string(rest[:n-1])+"…")
		}
		for i := end; end < len(rest) && i > 0; i-- {
			if rest[i] == ' ' {
				end = i
				break
			}
		}
		lines, rest = append(lines, string(rest[:end])), []rune(strings.TrimSpace(string(rest[end:])))
	}
	return lines
}

// formatTick formats the value of a tick with at most six significant digits.
func formatTick(v float64) string {
	v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 6, 64), 64)
	if a := math.Abs(v); a != 0 && (a < 1e-4 || a >= 1e7) {
		return strconv.FormatFloat(v, 'g', -1, 64)
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

func (c Chart) computeLayout() *layout {
	l := &layout{Chart: c, width: cmp.Or(c.Width, 720)}
	var xs []float64
	ys := slices.Clone(c.Limits)
	for _, line := range c.Lines {
		for _, p := range line.Points {
			xs = append(xs, p.X)
			ys = append(ys, p.Y)
			if p.High > 0 {
				ys = append(ys, p.Low, p.High)
			}
		}
	}
	// The title's font is larger and bold, so about 1.2 times as wide.
	l.title = wrapText(c.Title, (l.width-2*margin)/1.2, 3)
	top := margin + 17*float64(len(l.title)) + 8
	plotHeight := min(310, 0.65*l.width)
	l.y = newAxis(ys, top+plotHeight, top)
	l.yLabel = wrapText(c.Y, plotHeight, 3)
	left := 0.0
	for _, v := range l.y.ticks() {
		left = max(left, textWidth(formatTick(v)))
	}
	left += margin + lineHeight*float64(len(l.yLabel)) + 8
	l.x = newAxis(xs, left, l.width-margin-8)
	l.xLabelY = l.y.from + l.placeTicks() + lineHeight + 8
	l.xLabel = wrapText(c.X, l.x.to-l.x.from, 2)
	l.height = l.xLabelY + lineHeight*float64(len(l.xLabel)-1) + 4
	add := func(text, colour string, zone bool, series Line) {
		if text != "" {
			e := legendEntry{wrapText(text, l.width-2*margin-24, 3), colour, zone, series, l.height + lineHeight + 2}
			l.legend = append(l.legend, e)
			l.height = l.height + lineHeight*float64(len(e.lines)) + 2
		}
	}
	for i, line := range c.Lines {
		add(line.Name, cmp.Or(line.Colour, palette[i%len(palette)]), false, line)
	}
	for _, z := range c.Zones {
		add(z.Text, thresholdColour, true, Line{})
	}
	l.height = math.Ceil(l.height + margin)
	return l
}

// placeTicks chooses ticks of the x axis whose labels do not overlap, and returns the height of the labels.
func (l *layout) placeTicks() float64 {
	if l.Categories == nil {
		free := math.Inf(-1)
		for _, v := range l.x.ticks() {
			half := textWidth(formatTick(v)) / 2
			if at := l.x.position(v); at-half >= free && at+half <= l.width &&
				(!l.IntegerTicksX || v == math.Trunc(v)) {
				l.ticks, l.tickLabels, free = append(l.ticks, v), append(l.tickLabels,
					[]string{formatTick(v)}), at+half+4
			}
		}
		return lineHeight
	}
	l.x.isLog = false
	l.x.min = 0.5
	l.x.max = float64(len(l.Categories)) + 0.5
	slot := (l.x.to - l.x.from) / float64(len(l.Categories))
	height := 0.0
	l.rotateTickLabels = slices.ContainsFunc(l.Categories, func(name string) bool {
		return slices.ContainsFunc(strings.Fields(name), func(word string) bool { return textWidth(word) > slot-4 })
	})
	for i, name := range l.Categories {
		lines := wrapText(name, slot-4, 6)
		height = max(height, lineHeight*float64(len(lines)))
		if l.rotateTickLabels {
			lines = wrapText(name, 170, max(1, int(slot/lineHeight)))
			for _, line := range lines {
				height = max(height, textWidth(line)+4)
			}
		}
		l.ticks = append(l.ticks, float64(i+1))
		l.tickLabels = append(l.tickLabels, lines)
	}
	return height
}

// draw draws the chart on a canvas of its size.
func (l *layout) draw(surface canvas) {
	left := l.x.from
	right := l.x.to
	bottom := l.y.from
	top := l.y.to
	horizontalLine := func(y float64, s strokeStyle) { surface.line([][2]float64{{left, y}, {right, y}}, s) }
	verticalLine := func(x float64, s strokeStyle) { surface.line([][2]float64{{x, top}, {x, bottom}}, s) }
	// write draws lines of text below each other, or from left to right if they are rotated.
	write := func(x, y float64, lines []string, a anchor, upwards bool) {
		for _, line := range lines {
			surface.text(x, y, line, textStyle{colour: textColour, size: fontSize, anchor: a, rotated: upwards})
			if upwards {
				x += lineHeight
			} else {
				y += lineHeight
			}
		}
	}
	surface.rect(0, 0, l.width, l.height, "#ffffff", 1)
	for i, line := range l.title {
		surface.text(margin, margin+12+17*float64(i), line,
			textStyle{colour: textColour, size: 14, bold: true, anchor: anchorStart})
	}
	for _, z := range l.Zones {
		low, high := l.x.position(z.Low), l.x.position(z.High)
		from, to := high, right
		if z.ShadeLeft {
			from, to = left, low
		}
		surface.rect(low, top, max(0, high-low), bottom-top, zoneColour, 0.06)
		surface.rect(from, top, max(0, to-from), bottom-top, zoneColour, 0.12)
	}
	for i, v := range l.ticks {
		verticalLine(l.x.position(v), strokeStyle{colour: gridColour, width: 1})
		if lines := l.tickLabels[i]; l.rotateTickLabels {
			write(l.x.position(v)+4-lineHeight*float64(len(lines)-1)/2, bottom+6, lines, anchorEnd, true)
		} else {
			write(l.x.position(v), bottom+16, lines, anchorMiddle, false)
		}
	}
	for _, v := range l.y.ticks() {
		if l.IntegerTicksY && v != math.Trunc(v) {
			continue
		}
		horizontalLine(l.y.position(v), strokeStyle{colour: gridColour, width: 1})
		write(left-6, l.y.position(v)+4, []string{formatTick(v)}, anchorEnd, false)
	}
	for _, v := range l.Limits {
		horizontalLine(l.y.position(v), strokeStyle{colour: textColour, width: 1, dashed: true})
	}
	for _, z := range l.Zones {
		marks := []float64{z.X}
		if z.OnlyRangeKnown {
			marks = []float64{z.Low, z.High}
		}
		for _, v := range marks {
			verticalLine(l.x.position(v), strokeStyle{colour: thresholdColour, width: 1})
		}
	}
	for i, line := range l.Lines {
		line.draw(surface, l.x, l.y, cmp.Or(line.Colour, palette[i%len(palette)]), l.Categories == nil ||
			line.JoinPoints)
	}
	surface.line([][2]float64{{left, top}, {left, bottom}, {right, bottom}}, strokeStyle{colour: "#57606a", width: 1})
	write((left+right)/2, l.xLabelY, l.xLabel, anchorMiddle, false)
	write(margin+8, (top+bottom)/2, l.yLabel, anchorMiddle, true)
	for _, e := range l.legend {
		if e.isZone {
			surface.rect(margin, e.y-10, 18, 12, zoneColour, 0.2)
			surface.line([][2]float64{{margin, e.y - 10}, {margin, e.y + 2}}, strokeStyle{colour: e.colour, width: 1})
		} else {
			if l.Categories == nil || e.series.JoinPoints {
				surface.line([][2]float64{{margin, e.y - 4}, {margin + 18, e.y - 4}},
					strokeStyle{colour: e.colour, width: 1.6})
			}
			e.series.Mark.draw(surface, margin+9, e.y-4, e.colour)
		}
		write(margin+24, e.y, e.lines, anchorStart, false)
	}
}
