// Package plot draws line charts with confidence intervals as SVG and PDF.
package plot

import (
	"cmp"
	"math"
	"slices"
)

// Colours from Okabe and Ito's colour-blind-safe palette, which the HTML report of a run also uses.
const Blue, Red, Green, Purple, Grey = "#0072b2", "#d55e00", "#009e73", "#b5568f", "#6b6b6b"

var palette = []string{Blue, Red, Green, Purple, "#a87400", "#3d9bd1", Grey, "#8a5a2b", "#7a68c4"}

// A Chart is a line chart. Its values are in the units that its axis labels name.
type Chart struct {
	Title      string
	Note       string // text at the end of the legend, such as the number of trials
	X, Y       string // axis labels
	Lines      []Line
	Thresholds []Threshold
	References []Reference
	// Categories holds the categories of a non-numeric x axis. The points are then at x = 1, 2, ..., and by default no
	// line joins them.
	Categories                   []string
	IntegerTicksX, IntegerTicksY bool    // whether the x or y axis gets ticks only at whole numbers
	IsLinearY                    bool    // whether the y axis is linear even if its values differ by much
	ReverseX                     bool    // whether the x axis runs from its highest value on the left to its lowest
	Width                        float64 // width in px; 0 means 720, which is 1.5 columns of a paper at 96 px per inch
}

// A Line is a named series of points. Where several lines have error bars at the same x, their points are drawn side by
// side.
type Line struct {
	Name   string
	Points []Point
	Style
	JoinPoints bool // whether a line joins the points although the x axis has categories
}

// A Style is the appearance of a line. Its zero value is a solid blue line with dots.
type Style struct {
	Colour string // colour as #rrggbb
	Mark   Mark
	Dashes []float64 // alternating lengths of dashes and gaps, in px; nil for a solid line
}

// The marks and dash patterns of curves. Their numbers have no common divisor, so 30 curves differ without colour.
var (
	curveMarks  = []Mark{Dot, Square, Triangle, Diamond, Cross, Plus}
	curveDashes = [][]float64{nil, {7, 3}, {7, 3, 2, 3}, {3, 3}, {12, 3}}
)

// CurveStyle returns the style of a chart's curve with the given index. The styles also differ in greyscale.
func CurveStyle(index int) Style {
	return Style{palette[index%len(palette)], curveMarks[index%len(curveMarks)], curveDashes[index%len(curveDashes)]}
}

// LimitStyle returns the style of a [Reference] that is a limit: dotted, as no curve is.
func LimitStyle() Style { return Style{Colour: textColour, Mark: NoMark, Dashes: []float64{1.5, 3}} }

func (s Style) stroke(width float64) strokeStyle {
	return strokeStyle{colour: cmp.Or(s.Colour, Blue), width: width, dashes: s.Dashes}
}

// A Mark is the shape that is drawn at each point of a line.
type Mark int

// The shapes that a point can have.
const (
	Dot Mark = iota
	Square
	Cross
	Triangle
	Diamond
	Plus
	NoMark
)

// drawMark draws the style's mark, centred at x and y.
func (style Style) drawMark(surface canvas, x, y float64) {
	const r = 3.2
	switch s := (strokeStyle{colour: cmp.Or(style.Colour, Blue), width: 1.4}); style.Mark {
	case Dot:
		surface.dot(x, y, s.colour)
	case Triangle:
		surface.line([][2]float64{{x, y - r - 1}, {x + r + 1, y + r}, {x - r - 1, y + r}, {x, y - r - 1}}, s)
	case Diamond:
		surface.line([][2]float64{{x, y - r - 1}, {x + r + 1, y}, {x, y + r + 1}, {x - r - 1, y}, {x, y - r - 1}}, s)
	case Plus:
		surface.line([][2]float64{{x - r - 1, y}, {x + r + 1, y}}, s)
		surface.line([][2]float64{{x, y - r - 1}, {x, y + r + 1}}, s)
	case Square:
		surface.line([][2]float64{{x - r, y - r}, {x + r, y - r}, {x + r, y + r}, {x - r, y + r}, {x - r, y - r}}, s)
	case Cross:
		surface.line([][2]float64{{x - r, y - r}, {x + r, y + r}}, s)
		surface.line([][2]float64{{x - r, y + r}, {x + r, y - r}}, s)
	}
}

// A Point is a value with a confidence interval for Y, from Low to High. Both are 0 if there is no interval.
type Point struct {
	X, Y, Low, High float64
	Trials          []float64 // if set, these values get the marks, and only the line passes through Y
	IsLowerBound    bool
	HasFailover     bool
	IsDisturbed     bool // whether a busy host may have moved the value
}

// A Reference is a horizontal line across the chart, such as a limit or a control. The band from Low to High is its
// confidence interval; both are 0 if there is none.
type Reference struct {
	Name         string
	Y, Low, High float64
	Style
	// IsOptional is set if the line may be left off the chart when it is far from all points. The legend then says so.
	IsOptional   bool
	IsLowerBound bool
}

// A Threshold is the value X at which a curve crosses the limit Y, with a confidence interval from Low to High. It is
// drawn in the curve's style, as a horizontal bar above the plot, where it cannot be mistaken for an error bar.
type Threshold struct {
	Name            string
	X, Low, High, Y float64
	Style
	OnlyRangeKnown bool // whether only the range from Low to High is known, and not X
}

// An axis maps data values to pixel positions.
type axis struct {
	isLog    bool
	min, max float64 // the values at its two ends; on a reversed axis, min is the larger
	from, to float64 // pixel positions of min and max

	first, last float64 // the outermost ticks of an x axis
}

func (a axis) position(v float64) float64 {
	if a.isLog {
		v = math.Log(v)
		a.min = math.Log(a.min)
		a.max = math.Log(a.max)
	}
	return a.from + (a.to-a.from)*min(1, max(0, (v-a.min)/(a.max-a.min)))
}

func (a axis) covers(v float64) bool { return min(a.min, a.max) <= v && v <= max(a.min, a.max) }

// newAxis returns an axis that covers all values. Its scale is logarithmic if the values are positive and differ by
// more than a factor of five.
func newAxis(values []float64, from, to float64) axis {
	a := axis{min: math.Inf(1), max: math.Inf(-1), from: from, to: to}
	for _, v := range values {
		if !math.IsInf(v, 0) && !math.IsNaN(v) {
			a.min, a.max = min(a.min, v), max(a.max, v)
		}
	}
	a.isLog = a.min > 0 && a.max/a.min > 5
	if a.isLog {
		padding := math.Pow(a.max/a.min, 0.04)
		a.min, a.max = a.min/padding, a.max*padding
		return a
	}
	a.min = min(a.min, 0)
	a.max = a.max * 1.06
	if a.max <= a.min {
		a.max = a.min + 1
	}
	return a
}

// valuesToCover returns the values that a chart's axes must cover. They follow the measurements, so an interval
// extends the y axis only a little.
func (c Chart) valuesToCover() (xs, ys []float64) {
	const maxExtension = 1.5
	var intervalEnds []float64
	for _, line := range c.Lines {
		for _, p := range line.Points {
			xs = append(xs, p.X)
			ys = append(append(ys, p.Y), p.Trials...)
			if p.High > 0 {
				intervalEnds = append(intervalEnds, p.Low, p.High)
			}
		}
	}
	if ys == nil {
		return nil, nil
	}

	lowest, highest := slices.Min(ys)/maxExtension, slices.Max(ys)*maxExtension
	for _, end := range intervalEnds {
		ys = append(ys, min(max(end, lowest), highest))
	}
	if c.IsLinearY {
		ys = append(ys, 0)
	}
	return xs, ys
}

// ticks returns about six round values within the axis's range, in the direction of the axis.
func (a axis) ticks() (out []float64) {
	if a.min > a.max {
		a.min, a.max = a.max, a.min
		out = a.ticks()
		slices.Reverse(out)
		return out
	}
	if !a.isLog {
		step := math.Pow(10, math.Floor(math.Log10((a.max-a.min)/3)))
		for _, m := range []float64{1, 2, 5, 10} {
			if (a.max-a.min)/(step*m) <= 7 {
				step *= m
				break
			}
		}
		for i := math.Ceil(a.min / step); i*step <= a.max; i++ {
			out = append(out, i*step)
		}
		return out
	}
	const minDecadeLength = 60 // in px, for ticks between the powers of ten
	steps := []float64{1, 2, 5}
	decades := math.Log10(a.max / a.min)
	if isCrowded := math.Abs(a.to-a.from) < minDecadeLength*decades; decades > 3 || (isCrowded && decades >= 2) {
		steps = []float64{1}
	}
	return a.multiplesOfDecades(steps...)
}

// multiplesOfDecades returns the multiples of the powers of ten that lie on a logarithmic axis, in ascending order.
func (a axis) multiplesOfDecades(factors ...float64) (out []float64) {
	for exponent := math.Floor(math.Log10(min(a.min, a.max))); math.Pow(10, exponent) <= max(a.min, a.max); exponent++ {
		for _, factor := range factors {
			if v := factor * math.Pow(10, exponent); a.covers(v) {
				out = append(out, v)
			}
		}
	}
	return out
}

// A drawing is a figure that is ready to be drawn as SVG or PDF. Its size is in px.
type drawing struct {
	title         string
	width, height float64
	draw          func(canvas)
}

func (c Chart) drawing() drawing {
	l := c.computeLayout()
	return drawing{title: c.Title, width: l.width, height: l.height, draw: l.draw}
}

// A canvas is a surface that a chart is drawn on. Coordinates are in px from the upper left corner.
type canvas interface {
	rect(x, y, width, height float64, fill string, opacity float64)
	line(points [][2]float64, s strokeStyle)
	dot(x, y float64, fill string)
	text(x, y float64, text string, s textStyle)
}

// A strokeStyle is the appearance of a line.
type strokeStyle struct {
	colour string
	width  float64
	dashes []float64
}

// A textStyle is the appearance of text.
type textStyle struct {
	colour  string
	size    float64
	bold    bool
	anchor  anchor
	rotated bool // whether the text is rotated to read from bottom to top
}

// An anchor is the horizontal alignment of text relative to its position, as in SVG's text-anchor.
type anchor string

const (
	anchorStart  anchor = "start"
	anchorMiddle anchor = "middle"
	anchorEnd    anchor = "end"
)

const (
	textColour = "#1a1f24"
	gridColour = "#e4e8ec"
)
