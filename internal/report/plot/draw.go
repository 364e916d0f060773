package plot

import (
	"math"
	"slices"
)

// curveWidth is the width of a curve's line, in px.
const curveWidth = 1.6

// draw draws the chart on a canvas of its size.
func (l *layout) draw(surface canvas) {
	surface.rect(0, 0, l.width, l.height, "#ffffff", 1)
	drawTitle(surface, l.title)
	l.drawPlot(surface)
	l.labelX(surface)
	l.labelY(surface)
	l.legend.draw(surface, l.legendTop, l.width)
}

func drawTitle(surface canvas, lines []string) {
	for i, line := range lines {
		surface.text(margin, margin+12+17*float64(i), line,
			textStyle{colour: textColour, size: 14, bold: true, anchor: anchorStart})
	}
}

// writeLines draws lines of text below each other, or from left to right if they are rotated.
func writeLines(surface canvas, x, y float64, lines []string, a anchor, upwards bool) {
	for _, line := range lines {
		surface.text(x, y, line, textStyle{colour: textColour, size: fontSize, anchor: a, rotated: upwards})
		if upwards {
			x += lineHeight
		} else {
			y += lineHeight
		}
	}
}

func (l *layout) labelX(surface canvas) {
	for i, v := range l.ticks {
		x := l.x.position(v)
		if lines := l.tickLabels[i]; l.rotateTickLabels {
			writeLines(surface, x+4-lineHeight*float64(len(lines)-1)/2, l.y.from+6, lines, anchorEnd, true)
		} else {
			writeLines(surface, x, l.y.from+16, lines, anchorMiddle, false)
		}
	}
	writeLines(surface, (l.x.from+l.x.to)/2, l.xLabelY, l.xLabel, anchorMiddle, false)
}

func (l *layout) labelY(surface canvas) {
	for _, v := range l.yTicks() {
		writeLines(surface, l.x.from-6, l.y.position(v)+4, []string{formatTick(v)}, anchorEnd, false)
	}
	writeLines(surface, margin+8, (l.y.from+l.y.to)/2, l.yLabel, anchorMiddle, true)
}

func (l *layout) yTicks() []float64 {
	return slices.DeleteFunc(l.y.ticks(), func(v float64) bool { return l.IntegerTicksY && v != math.Trunc(v) })
}

// drawPlot draws everything but text.
func (l *layout) drawPlot(surface canvas) {
	left, right := l.x.from, l.x.to
	bottom, top := l.y.from, l.y.to
	grid := strokeStyle{colour: gridColour, width: 1}
	for _, v := range l.ticks {
		surface.line([][2]float64{{l.x.position(v), top}, {l.x.position(v), bottom}}, grid)
	}
	for _, v := range l.yTicks() {
		surface.line([][2]float64{{left, l.y.position(v)}, {right, l.y.position(v)}}, grid)
	}

	for _, r := range l.References {
		r.draw(surface, left, right, l.y.position(r.Y), l.y.position(r.Low), l.y.position(r.High))
	}
	for i, t := range l.Thresholds {
		y := top - thresholdRowHeight*(float64(len(l.Thresholds)-i)-0.5) - 2
		x := l.x.position(t.X)
		t.drawBar(surface, l.x.position(t.Low), x, l.x.position(t.High), y)
		if !t.OnlyRangeKnown {
			surface.line([][2]float64{{x, y}, {x, l.y.position(t.Y)}}, t.stroke(0.7))
		}
	}
	for i := range l.Lines {
		l.drawLine(surface, i)
	}
	surface.line([][2]float64{{left, top}, {left, bottom}, {right, bottom}}, strokeStyle{colour: "#57606a", width: 1})
}

// drawLine draws the line with the given index, with its marks and error bars.
func (l *layout) drawLine(surface canvas, index int) {
	line := l.Lines[index]
	var path [][2]float64
	for _, p := range line.Points {
		x := l.x.position(p.X) + l.sidewaysOffset(index, p.X)
		y := l.y.position(p.Y)
		path = append(path, [2]float64{x, y})

		if p.High > 0 {
			l.drawErrorBar(surface, x, p, line.Colour)
		}
		if p.Trials == nil {
			line.drawMark(surface, x, y)
		}
		for _, value := range p.Trials {
			line.drawMark(surface, x, l.y.position(value))
		}
		if p.IsLowerBound {
			line.drawUpArrow(surface, x, y)
		}
		if p.HasFailover {
			drawRing(surface, x, y)
		}
		if p.IsDisturbed {
			drawShade(surface, x, y)
		}
	}

	if l.Categories == nil || line.JoinPoints {
		l.joinPoints(surface, line, path)
	}
}

// joinPoints draws a line through the positions in path, and only a hairline across each gap.
func (l *layout) joinPoints(surface canvas, line Line, path [][2]float64) {
	start := 0
	for end := 1; end <= len(path); end++ {
		if end < len(path) && !l.hasGapBefore(line, end) {
			continue
		}

		if end-start > 1 {
			surface.line(path[start:end], line.stroke(curveWidth))
		}
		if end < len(path) {
			surface.line(path[end-1:end+1], line.hairline())
		}
		start = end
	}
}

// hasGapBefore reports whether a point is so far from the previous one that the curve between them is unknown.
func (c Chart) hasGapBefore(line Line, index int) bool {
	const maxRatio = 10
	if c.Categories != nil || index == 0 {
		return false
	}
	a, b := line.Points[index-1].X, line.Points[index].X
	return min(a, b) > 0 && max(a, b) > maxRatio*min(a, b)
}

func (s Style) hairline() strokeStyle {
	return Style{Colour: s.Colour, Dashes: []float64{1, 3}}.stroke(0.7)
}

// drawShade marks the point at x and y as disturbed.
func drawShade(surface canvas, x, y float64) {
	const side = 15
	surface.rect(x-side/2, y-side/2, side, side, Grey, 0.3)
}

// drawErrorBar draws a point's interval at x. An end beyond the axis gets no cap.
func (l *layout) drawErrorBar(surface canvas, x float64, p Point, colour string) {
	const capWidth = 3 // on each side
	solid := Style{Colour: colour}.stroke(1)
	surface.line([][2]float64{{x, l.y.position(p.Low)}, {x, l.y.position(p.High)}}, solid)
	for _, end := range []float64{p.Low, p.High} {
		if y := l.y.position(end); l.y.covers(end) {
			surface.line([][2]float64{{x - capWidth, y}, {x + capWidth, y}}, solid)
		}
	}
}

func drawRing(surface canvas, x, y float64) {
	const radius, corners = 6.5, 16
	var ring [][2]float64
	for i := range corners + 1 {
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / corners)
		ring = append(ring, [2]float64{x + radius*cos, y + radius*sin})
	}
	surface.line(ring, strokeStyle{colour: textColour, width: 1})
}

// drawUpArrow marks the point at x and y as a lower bound.
func (style Style) drawUpArrow(surface canvas, x, y float64) {
	const length, head = 13, 4
	solid := Style{Colour: style.Colour}.stroke(1.2)
	surface.line([][2]float64{{x, y}, {x, y - length}}, solid)
	surface.line([][2]float64{{x - head, y - length + head}, {x, y - length}, {x + head, y - length + head}}, solid)
}

// sidewaysOffset returns how many pixels a line's point at x is moved, so that the error bars of the lines that have a
// point there stand side by side.
func (l *layout) sidewaysOffset(index int, x float64) float64 {
	const maxStep, maxSpread = 8, 32 // in px
	var count, rank float64
	hasErrorBars := false
	for i, line := range l.Lines {
		for _, p := range line.Points {
			if p.X != x {
				continue
			}
			hasErrorBars = hasErrorBars || p.High > 0
			count++
			if i < index {
				rank++
			}
		}
	}
	if !hasErrorBars {
		return 0
	}
	step := min(maxStep, maxSpread/count, (l.x.to-l.x.from)/40)    // A small plot has less room.
	first := math.Max(-step*(count-1)/2, l.x.from-l.x.position(x)) // No point moves to the left of the y axis.
	return first + rank*step
}

// draw draws the reference's line and its band. All arguments are positions in px.
func (r Reference) draw(surface canvas, left, right, y, low, high float64) {
	stroke := r.stroke(1.2)
	if r.High > 0 {
		surface.rect(left, high, right-left, low-high, stroke.colour, 0.13)
	}
	surface.line([][2]float64{{left, y}, {right, y}}, stroke)
	if r.IsLowerBound {
		r.drawUpArrow(surface, (left+right)/2, y)
	}
}

// drawBar draws the threshold's interval, with the curve's mark at the estimate x or, if only the range is known, at
// both ends. All arguments are positions in px.
func (t Threshold) drawBar(surface canvas, low, x, high, y float64) {
	surface.line([][2]float64{{low, y}, {high, y}}, t.stroke(curveWidth))
	for _, end := range []float64{low, high} {
		surface.line([][2]float64{{end, y - 5}, {end, y + 5}}, Style{Colour: t.Colour}.stroke(1.2))
		if t.OnlyRangeKnown {
			t.drawMark(surface, end, y)
		}
	}
	if !t.OnlyRangeKnown {
		t.drawMark(surface, x, y)
	}
}
