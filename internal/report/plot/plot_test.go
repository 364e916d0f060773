package plot

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

func TestCurveStylesDifferWithoutColour(t *testing.T) {
	seen := map[string]int{}
	for i := range 30 {
		style := CurveStyle(i)
		shape := fmt.Sprint(style.Mark, style.Dashes)
		if other, ok := seen[shape]; ok {
			t.Errorf("curves %d and %d have the same mark and dashes", other, i)
		}
		seen[shape] = i
	}
}

func TestErrorBarsAtTheSameValueStandSideBySide(t *testing.T) {
	shared := Point{X: 1, Y: 2, Low: 1, High: 3}
	alone := Point{X: 5, Y: 2, Low: 1, High: 3}
	layout := Chart{Lines: []Line{{Points: []Point{shared, alone}}, {Points: []Point{shared}}}}.computeLayout()
	if distance := math.Abs(layout.sidewaysOffset(0, 1) - layout.sidewaysOffset(1, 1)); distance < 7 {
		t.Errorf("the error bars are %.1f px apart", distance)
	}
	if offset := layout.sidewaysOffset(0, 5); offset != 0 {
		t.Errorf("a single error bar is moved by %.1f px", offset)
	}
}

func TestDistantLimitDoesNotStretchTheAxis(t *testing.T) {
	chart := Chart{
		Lines:      []Line{{Points: []Point{{X: 1, Y: 2}, {X: 2, Y: 3}}}},
		References: []Reference{{Name: "near", Y: 6, IsOptional: true}, {Name: "far", Y: 1000, IsOptional: true}},
	}
	if top := chart.computeLayout().y.max; top < 6 || top > 10 {
		t.Errorf("the axis ends at %v, want a little above 6", top)
	}
	if !strings.Contains(chart.SVG(), ">far (above the chart)<") {
		t.Error("the legend does not name the distant limit")
	}
}

func TestWideIntervalDoesNotStretchTheAxis(t *testing.T) {
	points := []Point{{X: 1, Y: 10, Low: 1e-5, High: 3e7}, {X: 2, Y: 100, Trials: []float64{50, 200}}}
	if y := (Chart{Lines: []Line{{Points: points}}}).computeLayout().y; y.min < 5 || y.max < 200 || y.max > 400 {
		t.Errorf("the axis spans %v to %v, for values from 10 to 200", y.min, y.max)
	}
}

func TestGridLabelsSharedAxesOnceAndWrapsItsColumns(t *testing.T) {
	line := Line{Name: "curve", Points: []Point{{X: 1, Y: 2, HasFailover: true}}}
	column := []Chart{{X: "x", Y: "upper", Lines: []Line{line}}, {X: "x", Y: "lower"}}
	for width, blocks := range map[float64]int{0: 1, 360: 2} {
		svg := Grid{Columns: [][]Chart{column, column, column}, Width: width}.SVG()
		for text, want := range map[string]int{">x<": 3, ">upper<": blocks, ">curve<": 1, ">Failover<": 1, "NaN": 0} {
			if got := strings.Count(svg, text); got != want {
				t.Errorf("at the width %v, %s occurs %d times, want %d", width, text, got, want)
			}
		}
	}
}

func TestNarrowXAxisHasTicksOnBothSidesOfItsValues(t *testing.T) {
	for _, tt := range []struct {
		values     []float64
		isReversed bool
		want       []float64
	}{
		{[]float64{0.1, 3300}, false, []float64{0.1, 10, 5000}},
		{[]float64{4, 3300}, false, []float64{2, 10, 100, 5000}},
		{[]float64{20, 3300}, false, []float64{20, 100, 5000}},
		{[]float64{0.1, 1000}, true, []float64{0.1, 1, 10, 1000}},
		{[]float64{250, 800}, false, []float64{0, 400, 800}},
	} {
		x := newXAxis(tt.values, 0, minColumnWidth-panelGap, tt.isReversed)
		if got := x.labelledTicks(false); !slices.Equal(got, tt.want) || !x.covers(x.first) || !x.covers(x.last) {
			t.Errorf("%v: the ticks %v on %+v, want %v", tt.values, got, x, tt.want)
		}
	}
}

func TestOnlyAHairlineJoinsPointsThatAreFarApart(t *testing.T) {
	for _, tt := range []struct {
		xs      []float64
		wantGap bool
	}{{[]float64{1, 10, 100}, false}, {[]float64{1, 2, 160, 200}, true}, {[]float64{0, 5}, false}} {
		var line Line
		for _, x := range tt.xs {
			line.Points = append(line.Points, Point{X: x, Y: 1})
		}
		svg := Chart{Lines: []Line{line}}.SVG()

		// The legend has a sample of the hairline.
		hairlines := strings.Count(svg, `stroke-width="0.7"`)
		if hasGap := hairlines == 2 && strings.Contains(svg, ">Not measured in between<"); hasGap != tt.wantGap {
			t.Errorf("points at %v: %d hairlines in\n%s", tt.xs, hairlines, svg)
		}
	}
}

func TestDisturbedPointIsShaded(t *testing.T) {
	draw := func(isDisturbed bool) string {
		return Chart{Lines: []Line{{Points: []Point{{X: 1, Y: 1, IsDisturbed: isDisturbed}}}}}.SVG()
	}
	quiet, disturbed := draw(false), draw(true)

	const pointAndLegend = 2
	shades := strings.Count(disturbed, "<rect") - strings.Count(quiet, "<rect")
	if shades != pointAndLegend || !strings.Contains(disturbed, ">Busy host<") {
		t.Errorf("%d shades in\n%s", shades, disturbed)
	}
}
