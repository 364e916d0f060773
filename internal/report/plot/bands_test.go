package plot

import (
	"slices"
	"strings"
	"testing"
)

// A rectRecorder is a canvas that keeps the left and right edges of its rectangles, by colour.
type rectRecorder struct {
	svgCanvas
	edges map[string][][2]float64
}

func (r *rectRecorder) rect(x, _, width, _ float64, fill string, _ float64) {
	r.edges[fill] = append(r.edges[fill], [2]float64{x, x + width})
}

func TestBandsRunFromLeftToRightOnRisingAndFallingAxes(t *testing.T) {
	for _, ends := range [][2]float64{{1, 100}, {100, 1}} {
		row := BandRow{Ranges: []BandRange{{From: ends[0], To: ends[1]}, {From: 10, To: ends[1], Class: 1}}}
		figure := Bands{
			Rows: []string{"<a>"}, Classes: []BandClass{{"whole", Green}, {"strong half", Red}},
			Panels: []BandPanel{{From: ends[0], To: ends[1], Rows: []BandRow{row}}},
		}
		surface := &rectRecorder{edges: map[string][][2]float64{}}
		figure.drawing().draw(surface)
		whole, half := surface.edges[Green][0], surface.edges[Red][0]
		if middle := (whole[0] + whole[1]) / 2; half[0] < middle-1 || half[0] > middle+1 || half[1] < whole[1]-1 {
			t.Errorf("from %v to %v: the strong half spans %v of %v", ends[0], ends[1], half, whole)
		}
		if svg := figure.SVG(); strings.Contains(svg, "<a>") || !strings.Contains(svg, ">10<") {
			t.Errorf("the label is not escaped, or a tick is missing:\n%s", svg)
		}
	}
}

func TestReversedAxisHasItsHighestValueOnTheLeft(t *testing.T) {
	layout := Chart{Lines: []Line{{Points: []Point{{X: 1, Y: 2}, {X: 100, Y: 3}}}}, ReverseX: true}.computeLayout()
	if layout.x.position(100) >= layout.x.position(1) || !slices.Contains(layout.ticks, 1) || layout.ticks[0] != 100 {
		t.Errorf("100 is at %v and 1 at %v; ticks %v", layout.x.position(100), layout.x.position(1), layout.ticks)
	}
}
