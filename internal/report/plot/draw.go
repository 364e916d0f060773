package plot

import "math"

// curveWidth is the width of a curve's line, in px.
const curveWidth = 1.6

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
	write((left+right)/2, l.xLabelY, l.xLabel, anchorMiddle, false)
	write(margin+8, (top+bottom)/2, l.yLabel, anchorMiddle, true)
	for _, e := range l.legend {
		e.drawKey(surface, e.y-4)
		write(margin+legendKeyWidth+6, e.y, e.lines, anchorStart, false)
	}
}

// drawLine draws the line with the given index, with its marks and error bars.
func (l *layout) drawLine(surface canvas, index int) {
	const capWidth = 3 // on each side of an error bar
	line := l.Lines[index]
	var path [][2]float64
	for _, p := range line.Points {
		x := l.x.position(p.X) + l.sidewaysOffset(index, p.X)
		y := l.y.position(p.Y)
		path = append(path, [2]float64{x, y})
		if p.High > 0 {
			low := l.y.position(p.Low)
			high := l.y.position(p.High)
			solid := Style{Colour: line.Colour}.stroke(1)
			surface.line([][2]float64{{x - capWidth, low}, {x + capWidth, low}}, solid)
			surface.line([][2]float64{{x, low}, {x, high}}, solid)
			surface.line([][2]float64{{x - capWidth, high}, {x + capWidth, high}}, solid)
		}
		line.drawMark(surface, x, y)
	}
	for _, i := range line.Bounds {
		line.drawUpArrow(surface, path[i][0], path[i][1])
	}
	if (l.Categories == nil || line.JoinPoints) && len(path) > 1 {
		surface.line(path, line.stroke(curveWidth))
	}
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
	step := math.Min(maxStep, maxSpread/count)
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
