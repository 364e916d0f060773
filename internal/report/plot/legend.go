package plot

import (
	"math"
	"slices"
)

type legend []legendEntry

type legendEntry struct {
	name    string
	drawKey func(surface canvas, x, y float64) // draws a sample that is centred at x and y
}

// textEntry returns an entry without a sample.
func textEntry(text string) legendEntry { return legendEntry{text, func(canvas, float64, float64) {}} }

// legendEntries explains the chart's lines and marks. Names may be empty or repeated.
func (c Chart) legendEntries() (entries legend) {
	const half = legendKeyWidth / 2
	add := func(name string, drawKey func(surface canvas, x, y float64)) {
		entries = append(entries, legendEntry{name, drawKey})
	}

	var points []Point
	hasGap := false
	for _, line := range c.Lines {
		points = append(points, line.Points...)
		for i := range line.Points {
			hasGap = hasGap || c.hasGapBefore(line, i)
		}
		add(line.Name, func(surface canvas, x, y float64) {
			if c.Categories == nil || line.JoinPoints {
				surface.line([][2]float64{{x - half, y}, {x + half, y}}, line.stroke(curveWidth))
			}
			line.drawMark(surface, x, y)
		})
	}
	for _, r := range c.References {
		add(r.Name, func(surface canvas, x, y float64) { r.draw(surface, x-half, x+half, y, y+4, y-4) })
	}

	hasBoundReference := slices.ContainsFunc(c.References, func(r Reference) bool { return r.IsLowerBound })
	if hasBoundReference || slices.ContainsFunc(points, func(p Point) bool { return p.IsLowerBound }) {
		add("Lower bound", func(surface canvas, x, y float64) { Style{Colour: Grey}.drawUpArrow(surface, x, y+6) })
	}
	if slices.ContainsFunc(points, func(p Point) bool { return p.HasFailover }) {
		add("Failover", drawRing)
	}
	if slices.ContainsFunc(points, func(p Point) bool { return p.IsDisturbed }) {
		add("Busy host", drawShade)
	}
	if hasGap {
		add("Not measured in between", func(surface canvas, x, y float64) {
			surface.line([][2]float64{{x - half, y}, {x + half, y}}, Style{Colour: Grey}.hairline())
		})
	}
	for _, t := range c.Thresholds {
		add(t.Name, func(surface canvas, x, y float64) { t.drawBar(surface, x-half+3, x, x+half-3, y) })
	}
	return append(entries, textEntry(c.Note))
}

// draw draws each name once, in as few rows as fit, and returns the height of a figure that ends with them.
func (l legend) draw(surface canvas, top, width float64) (height float64) {
	const textIndent, gap = legendKeyWidth + 6, 12
	isDrawn := map[string]bool{"": true}
	x, y := width, top

	for _, entry := range l {
		if isDrawn[entry.name] {
			continue
		}
		isDrawn[entry.name] = true

		entryWidth := textIndent + textWidth(entry.name)
		if x+entryWidth > width-margin {
			x = margin
			y += lineHeight + 2
		}
		lines := wrapText(entry.name, width-2*margin-textIndent, 4)
		entry.drawKey(surface, x+legendKeyWidth/2, y-4)
		writeLines(surface, x+textIndent, y, lines, anchorStart, false)

		x += entryWidth + gap
		y += lineHeight * float64(len(lines)-1)
	}
	return math.Ceil(y + margin)
}
