package page

import (
	"cmp"
	"slices"

	"brownout/internal/campaign/sweep"
	"brownout/internal/report/plot"
	"brownout/internal/run"
)

// stabilityMapFile is the name of the stability map's chart in the directory of figures, without an extension.
const stabilityMapFile = "stability-map"

// newStabilityChart returns the chart of the stability map: a column for each triggering fault, a mark at each trial's
// load, and a line at the highest load from which the store recovered. It returns false if the sweep has no such
// results.
func newStabilityChart(d *sweep.Design, r sweep.Results) (plot.Chart, bool) {
	c := plot.Chart{Title: "Recovery by trigger and load", X: "Trigger"}
	if r.StabilityMap == nil {
		return c, false
	}
	var loads []float64
	for _, b := range r.StabilityMap.Boundaries {
		for _, cell := range b.Cells {
			loads = append(loads, cell.Load)
		}
	}
	if loads == nil {
		return c, false
	}
	var size float64
	c.Y, size = sweep.AxisLabel(d.FactorName(d.Dose), r.SweptUnit, slices.Min(loads), slices.Max(loads))
	classes := []run.RecoveryClass{
		run.Recovered, run.Draining, run.Metastable, run.Stuck, run.Overloaded, run.Unavailable,
	}
	marks := []plot.Line{
		{Style: plot.Style{Mark: plot.Dot, Colour: plot.Blue}},
		{Style: plot.Style{Mark: plot.Square, Colour: plot.Green}},
		{Style: plot.Style{Mark: plot.Cross, Colour: plot.Red}},
		{Style: plot.Style{Mark: plot.Triangle, Colour: plot.Purple}},
		{Style: plot.Style{Mark: plot.Plus, Colour: plot.Grey}},
		{Style: plot.Style{Mark: plot.Diamond, Colour: plot.Purple}},
	}
	edge := plot.Line{Name: "highest safe load for the trigger", JoinPoints: true, Style: plot.Style{Mark: plot.NoMark}}
	for i, b := range r.StabilityMap.Boundaries {
		x := float64(i + 1)
		c.Categories = append(c.Categories, cmp.Or(b.Legend, "as in the scenario"))
		for _, cell := range b.Cells {
			for k, class := range classes {
				// Draw repeated trials side by side, with the safe ones on the left.
				for n := range cell.Classes[class] {
					offset := 0.05 * float64(min(n, 7)+1)
					if k < 2 {
						offset = -offset
					}
					marks[k].Name = string(class)
					marks[k].Points = append(marks[k].Points, plot.Point{X: x + offset, Y: cell.Load / size})
				}
			}
		}
		if b.HighestSafeLoad > 0 {
			edge.Points = append(edge.Points, plot.Point{X: x - 0.5, Y: b.HighestSafeLoad / size},
				plot.Point{X: x + 0.5, Y: b.HighestSafeLoad / size})
		}
	}
	c.Lines = slices.DeleteFunc(append([]plot.Line{edge}, marks...), func(l plot.Line) bool { return l.Points == nil })
	if r.StabilityMap.HighestSafeLoad > 0 {
		c.Title += "; highest safe load " + d.FormatSweptValue(r.StabilityMap.HighestSafeLoad)
	}
	return c, true
}
