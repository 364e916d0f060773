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
	margin             = 12
	lineHeight         = 15
	fontSize           = 12
	thresholdRowHeight = 13
	legendKeyWidth     = 30  // the length of the sample line in the legend
	letterWidth        = 6.8 // letterWidth overestimates the mean width of a letter, so that text fits in any sans-serif font.
)

// A layout is a chart with its text wrapped and its axes placed. From the top, it has the title, a row for each
// threshold, the plot, the x axis and the legend.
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
	legend           legend
	legendTop        float64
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
	xs, ys := c.valuesToCover()
	l.References = nil
	var offChart []string
	for _, r := range c.References {
		if side := r.distantSide(ys); side != "" {
			offChart = append(offChart, r.Name+" ("+side+" the chart)")
		} else {
			l.References = append(l.References, r)
		}
	}
	for _, r := range l.References {
		ys = append(ys, r.Y)
	}
	// The title's font is larger and bold, so about 1.2 times as wide.
	l.title = wrapText(c.Title, (l.width-2*margin)/1.2, 3)
	top := margin + 17*float64(len(l.title)) + 8 + thresholdRowHeight*float64(len(c.Thresholds))
	plotHeight := min(310, 0.65*l.width)
	l.y = newAxis(ys, top+plotHeight, top)
	l.yLabel = wrapText(c.Y, plotHeight, 3)
	left := 0.0
	for _, v := range l.y.ticks() {
		left = max(left, textWidth(formatTick(v)))
	}
	left += margin + lineHeight*float64(len(l.yLabel)) + 8
	l.x = newXAxis(xs, left, l.width-margin-8, c.ReverseX)
	l.xLabelY = l.y.from + l.placeTicks() + lineHeight + 8
	l.xLabel = wrapText(c.X, l.x.to-l.x.from, 2)
	l.height = l.xLabelY + lineHeight*float64(len(l.xLabel)-1) + 4
	l.legend = l.legendEntries()
	for _, name := range offChart {
		l.legend = append(l.legend, textEntry(name))
	}
	l.legendTop = l.height
	l.height = l.legend.draw(&svgCanvas{}, l.legendTop, l.width) // A trial drawing finds the end of the legend.
	return l
}

// distantSide returns "above" or "below" if the reference is optional and so far from the values that an axis which
// reached it would flatten them. Otherwise it returns "".
func (r Reference) distantSide(values []float64) string {
	const maxFactor = 5
	switch {
	case !r.IsOptional || len(values) == 0 || slices.Max(values) <= 0:
		return ""
	case r.Y > maxFactor*slices.Max(values):
		return "above"
	case r.Y > 0 && r.Y < slices.Min(values)/maxFactor:
		return "below"
	}
	return ""
}

// placeTicks chooses ticks of the x axis whose labels do not overlap, and returns the height of the labels.
func (l *layout) placeTicks() float64 {
	if l.Categories == nil {
		l.ticks = l.x.labelledTicks(l.IntegerTicksX)
		for _, v := range l.ticks {
			l.tickLabels = append(l.tickLabels, []string{formatTick(v)})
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
