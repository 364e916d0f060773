// Package plot draws line charts with confidence intervals as SVG and PDF.
package plot

import (
	"math"
	"unicode/utf8"
)

// Colours are Okabe and Ito's, as those of a run's report.
var colours = []string{"#0072b2", "#d55e00", "#009e73", "#b5568f", "#a87400", "#3d9bd1", "#6b6b6b", "#8a5a2b", "#7a68c4"}

// A Chart is a line chart.
type Chart struct {
	Title  string
	X, Y   string // axis labels
	ShowX  func(float64) string
	ShowY  func(float64) string
	Lines  []Line
	Zones  []Zone
	Limits []float64
	Names  []string // categories of a non-numeric x axis: points are at 1, 2, ... and not joined
}

// A Line is a named series of points.
type Line struct {
	Name   string
	Points []Point
}

// A Point is a value with its interval from Low to High. Both are 0 if it has none.
type Point struct{ X, Y, Low, High float64 }

// A Zone is a shaded area above the threshold X, or below it with UpTo. Low and High bound the threshold.
type Zone struct {
	X, Low, High float64
	Text         string
	UpTo         bool
	Between      bool // only the range from Low to High is known
}

// Size of a chart, in px: that of a column and a half of a paper at 96 px an inch.
const (
	width, height = 720, 400
	left, right   = 74, 16
	top, bottom   = 34, 52
)

// An axis turns values into places.
type axis struct {
	log      bool
	min, max float64
	from, to float64 // px
}

func (a axis) at(v float64) float64 {
	if a.log {
		v, a.min, a.max = math.Log(v), math.Log(a.min), math.Log(a.max)
	}
	return a.from + (a.to-a.from)*min(1, max(0, (v-a.min)/(a.max-a.min)))
}

// newAxis covers all values, on a logarithmic scale if they differ by more than a factor of five.
func newAxis(values []float64, from, to float64) axis {
	a := axis{min: math.Inf(1), max: math.Inf(-1), from: from, to: to}
	for _, v := range values {
		if !math.IsInf(v, 0) && !math.IsNaN(v) {
			a.min, a.max = min(a.min, v), max(a.max, v)
		}
	}
	if a.log = a.min > 0 && a.max/a.min > 5; a.log {
		room := math.Pow(a.max/a.min, 0.04)
		a.min, a.max = a.min/room, a.max*room
		return a
	}
	a.min = min(a.min, 0)
	if a.max = a.max * 1.06; a.max <= a.min {
		a.max = a.min + 1
	}
	return a
}

// ticks are round values, about six of them.
func (a axis) ticks() (out []float64) {
	if !a.log {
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

// A canvas is what a chart is drawn on, in px from the upper left corner.
type canvas interface {
	rect(x, y, width, height float64, fill string, opacity float64)
	line(points [][2]float64, s stroke)
	dot(x, y float64, fill string)
	text(x, y float64, text string, s style)
}

// A stroke is how a line looks.
type stroke struct {
	colour string
	width  float64
	dashed bool
}

// A style is how text looks.
type style struct {
	colour  string
	size    float64
	bold    bool
	anchor  anchor
	upwards bool // written from below
}

// An anchor is which part of a text stands at its place.
type anchor string

const (
	start  anchor = "start"
	middle anchor = "middle"
	end    anchor = "end"
)

const (
	ink  = "#1a1f24"
	grid = "#e4e8ec"
	warn = "#a04600"
)

// draw draws the chart on a canvas of its size.
func (c Chart) draw(on canvas) {
	var xs, ys []float64
	for _, l := range c.Lines {
		for _, p := range l.Points {
			xs, ys = append(xs, p.X), append(ys, p.Y)
			if p.High > 0 {
				ys = append(ys, p.Low, p.High)
			}
		}
	}
	ys = append(ys, c.Limits...)
	x, y := newAxis(xs, left, width-right), newAxis(ys, height-bottom, top)
	ticks := x.ticks()
	if c.Names != nil {
		x, ticks = axis{min: 0.5, max: float64(len(c.Names)) + 0.5, from: left, to: width - right}, nil
		for i := range c.Names {
			ticks = append(ticks, float64(i+1))
		}
	}
	across := func(at float64, s stroke) { on.line([][2]float64{{left, at}, {width - right, at}}, s) }
	on.rect(0, 0, width, height, "#ffffff", 1)
	on.text(left, 20, c.Title, style{colour: ink, size: 14, bold: true, anchor: start})
	for _, z := range c.Zones {
		z.shade(on, x)
	}
	for _, v := range ticks {
		on.line([][2]float64{{x.at(v), top}, {x.at(v), height - bottom}}, stroke{colour: grid, width: 1})
		on.text(x.at(v), height-bottom+16, c.ShowX(v), style{colour: ink, size: 12, anchor: middle})
	}
	for _, v := range y.ticks() {
		across(y.at(v), stroke{colour: grid, width: 1})
		on.text(left-6, y.at(v)+4, c.ShowY(v), style{colour: ink, size: 12, anchor: end})
	}
	for _, v := range c.Limits {
		across(y.at(v), stroke{colour: ink, width: 1, dashed: true})
	}
	for i, z := range c.Zones {
		z.mark(on, x, i)
	}
	for i, l := range c.Lines {
		l.draw(on, x, y, colours[i%len(colours)], c.Names == nil)
	}
	c.legend(on, x, y)
	on.line([][2]float64{{left, top}, {left, height - bottom}, {width - right, height - bottom}}, stroke{colour: "#57606a", width: 1})
	on.text((left+width-right)/2, height-bottom+38, c.X, style{colour: ink, size: 12, anchor: middle})
	on.text(14, (top+height-bottom)/2, c.Y, style{colour: ink, size: 12, anchor: middle, upwards: true})
}

// legend names the lines in the corner that has the least of them.
func (c Chart) legend(on canvas, x, y axis) {
	const row, letter, room = 14, 6.5, 8
	wide, n := 0, 0
	for _, l := range c.Lines {
		if l.Name != "" {
			wide, n = max(wide, utf8.RuneCountInString(l.Name)), n+1
		}
	}
	if n == 0 {
		return
	}
	box := [2]float64{letter*float64(wide) + room, row*float64(n) + room}
	corner := func(i int) [2]float64 { // its upper left end
		return [2]float64{[]float64{width - right - box[0], left + room}[i%2], []float64{height - bottom - box[1], top + float64(row*len(c.Zones)) + room}[i/2]}
	}
	best, least := 0, math.Inf(1)
	for i := range 4 {
		at, inside := corner(i), 0.0
		for _, l := range c.Lines {
			for k, p := range l.Points {
				from := l.Points[max(0, k-1)]
				for part := 0.0; part < 1; part += 0.1 { // of the way from the point before
					px := x.at(from.X) + part*(x.at(p.X)-x.at(from.X))
					py := y.at(from.Y) + part*(y.at(p.Y)-y.at(from.Y))
					if px >= at[0]-room && px <= at[0]+box[0] && py >= at[1]-room && py <= at[1]+box[1] {
						inside++
					}
				}
			}
		}
		if inside < least {
			best, least = i, inside
		}
	}
	at := corner(best)
	for i, l := range c.Lines {
		s, px := style{colour: colours[i%len(colours)], size: 12, anchor: end}, at[0]+box[0]-4
		if best%2 == 1 {
			s.anchor, px = start, at[0]
		}
		on.text(px, at[1]+row*float64(i+1), l.Name, s)
	}
}

// shade covers what lies beyond a limit, more lightly where it may begin.
func (z Zone) shade(on canvas, x axis) {
	shade := func(from, to, strength float64) {
		on.rect(from, top, max(0, to-from), height-bottom-top, "#d55e00", strength)
	}
	low, high := x.at(z.Low), x.at(z.High)
	shade(low, high, 0.06)
	if z.UpTo {
		shade(x.at(x.min), low, 0.12)
		return
	}
	shade(high, x.at(x.max), 0.12)
}

// mark says where a limit is crossed.
func (z Zone) mark(on canvas, x axis, i int) {
	xs := []float64{z.X}
	if z.Between {
		xs = []float64{z.Low, z.High}
	}
	for _, v := range xs {
		on.line([][2]float64{{x.at(v), top}, {x.at(v), height - bottom}}, stroke{colour: warn, width: 1})
	}
	on.text(x.at(xs[0])+4, top+12+13*float64(i), z.Text, style{colour: warn, size: 11, anchor: start})
}

func (l Line) draw(on canvas, x, y axis, colour string, joined bool) {
	var path [][2]float64
	for _, p := range l.Points {
		px, py := x.at(p.X), y.at(p.Y)
		path = append(path, [2]float64{px, py})
		if p.High > 0 {
			low, high, s := y.at(p.Low), y.at(p.High), stroke{colour: colour, width: 1}
			on.line([][2]float64{{px - 4, low}, {px + 4, low}}, s)
			on.line([][2]float64{{px, low}, {px, high}}, s)
			on.line([][2]float64{{px - 4, high}, {px + 4, high}}, s)
		}
		on.dot(px, py, colour)
	}
	if joined && len(path) > 1 {
		on.line(path, stroke{colour: colour, width: 1.6})
	}
}
