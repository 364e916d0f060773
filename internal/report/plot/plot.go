// Package plot draws line charts with confidence intervals as SVG and PDF.
package plot

import "math"

// Colours from Okabe and Ito's colour-blind-safe palette, which the HTML report of a run also uses.
const Blue, Red, Green, Purple, Grey = "#0072b2", "#d55e00", "#009e73", "#b5568f", "#6b6b6b"

var palette = []string{Blue, Red, Green, Purple, "#a87400", "#3d9bd1", Grey, "#8a5a2b", "#7a68c4"}

// A Chart is a line chart. Its values are in the units that its axis labels name.
type Chart struct {
	Title  string
	X, Y   string // axis labels
	Lines  []Line
	Zones  []Zone
	Limits []float64 // y values at which dashed horizontal lines are drawn
	// Categories holds the categories of a non-numeric x axis. The points are then at x = 1, 2, ..., and by default no
	// line joins them.
	Categories                   []string
	IntegerTicksX, IntegerTicksY bool    // whether the x or y axis gets ticks only at whole numbers
	Width                        float64 // width in px; 0 means 720, which is 1.5 columns of a paper at 96 px per inch
}

// A Line is a named series of points.
type Line struct {
	Name       string
	Points     []Point
	Colour     string // colour as #rrggbb; "" selects the next colour of the palette
	Mark       Mark
	JoinPoints bool // whether a line joins the points although the x axis has categories
}

// A Mark is the shape that is drawn at each point of a line.
type Mark int

// The shapes that a point can have.
const (
	Dot Mark = iota
	Square
	Cross
	NoMark
)

func (m Mark) draw(surface canvas, x, y float64, colour string) {
	const r = 3.5
	switch s := (strokeStyle{colour: colour, width: 1.6}); m {
	case Dot:
		surface.dot(x, y, colour)
	case Square:
		surface.line([][2]float64{{x - r, y - r}, {x + r, y - r}, {x + r, y + r}, {x - r, y + r}, {x - r, y - r}}, s)
	case Cross:
		surface.line([][2]float64{{x - r, y - r}, {x + r, y + r}}, s)
		surface.line([][2]float64{{x - r, y + r}, {x + r, y - r}}, s)
	}
}

// A Point is a value with a confidence interval for Y, from Low to High. Both are 0 if there is no interval.
type Point struct{ X, Y, Low, High float64 }

// A Zone is a shaded area to the right of the threshold X, or to its left if [Zone.ShadeLeft] is set. Low and High are
// the lower and upper bound of the threshold.
type Zone struct {
	X, Low, High   float64
	Text           string
	ShadeLeft      bool
	OnlyRangeKnown bool // whether only the range from Low to High is known, and not X
}

// An axis maps data values to pixel positions.
type axis struct {
	isLog    bool
	min, max float64
	from, to float64 // pixel positions of min and max
}

func (a axis) position(v float64) float64 {
	if a.isLog {
		v = math.Log(v)
		a.min = math.Log(a.min)
		a.max = math.Log(a.max)
	}
	return a.from + (a.to-a.from)*min(1, max(0, (v-a.min)/(a.max-a.min)))
}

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

// ticks returns about six round values within the axis's range.
func (a axis) ticks() (out []float64) {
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
	steps := []float64{1, 2, 5}
	if a.max/a.min > 1000 {
		steps = []float64{1}
	}
	for decade := math.Pow(10, math.Floor(math.Log10(a.min))); decade <= a.max; decade *= 10 {
		for _, s := range steps {
			if v := s * decade; v >= a.min && v <= a.max {
				out = append(out, v)
			}
		}
	}
	return out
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
	dashed bool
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
	textColour      = "#1a1f24"
	gridColour      = "#e4e8ec"
	thresholdColour = "#a04600"
	zoneColour      = "#d55e00"
)

func (l Line) draw(surface canvas, x, y axis, colour string, joined bool) {
	var path [][2]float64
	for _, p := range l.Points {
		px := x.position(p.X)
		py := y.position(p.Y)
		path = append(path, [2]float64{px, py})
		if p.High > 0 {
			low := y.position(p.Low)
			high := y.position(p.High)
			s := strokeStyle{colour: colour, width: 1}
			surface.line([][2]float64{{px - 4, low}, {px + 4, low}}, s)
			surface.line([][2]float64{{px, low}, {px, high}}, s)
			surface.line([][2]float64{{px - 4, high}, {px + 4, high}}, s)
		}
		l.Mark.draw(surface, px, py, colour)
	}
	if joined && len(path) > 1 {
		surface.line(path, strokeStyle{colour: colour, width: 1.6})
	}
}
