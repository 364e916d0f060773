package figure

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/report/plot"
	"brownout/internal/report/text"
)

// Points holds all points of a sweep or a profile.
type Points []sweep.PlacedPoint

// A Chart is the chart of one metric against one axis.
type Chart struct {
	plot.Chart
	XSize, YSize float64 // the sizes of the units that its axes name
}

// Grid returns the figure with a column for each axis, and a row for each of the metrics that was measured.
func (all Points) Grid(title string, rows []sweep.Metric, limits []sweep.Limit) plot.Grid {
	grid := plot.Grid{Title: title, Note: all.describeTrials()}
	for _, axis := range distinct(all, func(p sweep.PlacedPoint) sweep.Axis { return p.Axis }) {
		var column []plot.Chart
		for _, f := range rows {
			if chart, ok := all.Chart(f, axis, limits); ok && axis.Title != "" {
				column = append(column, chart.Chart)
			}
		}
		if column != nil {
			grid.Columns = append(grid.Columns, column)
		}
	}
	return grid
}

// Chart returns the chart of a metric against an axis, with the limits on that metric. A control is grey, and is a
// horizontal line if it has no place on the axis. ok is false if no point has the metric, or none has the axis.
func (all Points) Chart(f sweep.Metric, axis sweep.Axis, limits []sweep.Limit) (c Chart, ok bool) {
	inRow := all.Where(func(p sweep.PlacedPoint) bool { return p.Metric == f })
	inColumn := all.Where(func(p sweep.PlacedPoint) bool { return p.Axis == axis })
	if len(inRow) == 0 || len(inColumn) == 0 {
		return c, false
	}

	xs := distinct(inColumn, func(p sweep.PlacedPoint) float64 { return p.X })
	ys := distinct(inRow, func(p sweep.PlacedPoint) float64 { return p.Mid })
	c.X, c.XSize = sweep.AxisLabel(axis.Title, axis.Unit, slices.Min(xs), slices.Max(xs))
	c.Y, c.YSize = sweep.AxisLabel(f.Title(), f.AxisUnit(), slices.Min(ys), slices.Max(ys))
	c.Title = sweep.Capitalize(f.Title() + " vs. " + axis.Title)
	c.Note = inRow.Where(func(p sweep.PlacedPoint) bool { return p.Axis == axis || p.Control }).describeTrials()
	c.ReverseX = axis.IsReversed
	c.IsLinearY = f == sweep.Goodput || f == sweep.Downtime || f == sweep.Outage
	c.IntegerTicksX = axis.Unit == "" && !slices.ContainsFunc(xs, func(x float64) bool { return x != math.Trunc(x) })
	c.IntegerTicksY = f.Unit() == "count" && !f.IsSeries()

	for _, name := range all.curves() {
		c.addCurve(all.StyleOf(name), inRow.Where(func(p sweep.PlacedPoint) bool {
			return p.Curve == name && (p.Axis == axis || p.Control)
		}))
	}
	for _, limit := range limits {
		if limit.Metric == f {
			line := plot.Reference{Y: limit.Value / c.YSize, Style: plot.LimitStyle(), IsOptional: true}
			line.Name = "Limit: " + sweep.Format(limit.Value, f.Unit())
			c.References = append(c.References, line)
		}
	}
	return c, true
}

func (c *Chart) addCurve(style plot.Style, points Points) {
	if len(points) == 0 {
		return
	}
	slices.SortStableFunc(points, func(a, b sweep.PlacedPoint) int { return cmp.Compare(a.X, b.X) })

	line := plot.Line{Name: points[0].Curve, Style: style}
	for _, p := range points {
		line.Points = append(line.Points, c.newPoint(p))
	}
	if p := line.Points[0]; p.X == 0 {
		flat := plot.Reference{Name: line.Name, Y: p.Y, Low: p.Low, High: p.High, Style: style}
		flat.IsLowerBound = p.IsLowerBound
		c.References = append(c.References, flat)
	} else {
		c.Lines = append(c.Lines, line)
	}
}

func (c *Chart) newPoint(p sweep.PlacedPoint) plot.Point {
	point := plot.Point{
		X:            p.X / c.XSize,
		Y:            p.Mid / c.YSize,
		IsLowerBound: p.Bounds > 0,
		HasFailover:  p.Failovers > 0,
		IsDisturbed:  p.Disturbed > 0,
	}
	if p.HasInterval() {
		point.Low, point.High = p.Low/c.YSize, p.High/c.YSize
	}
	if p.N < sweep.MinTrialsForInterval {
		for _, value := range p.Values {
			point.Trials = append(point.Trials, value/c.YSize)
		}
	}
	return point
}

// describeTrials states on how many trials the points rest, and with which timeouts their downtimes were measured.
func (all Points) describeTrials() string {
	counts := distinct(all, func(p sweep.PlacedPoint) int { return p.N })
	if len(counts) == 0 {
		return ""
	}

	n := quantity.Plural(slices.Max(counts), "trial")
	if len(counts) > 1 {
		n = fmt.Sprintf("%d to %s", slices.Min(counts), n)
	}
	note := "n = " + n + " per point"

	changed := all.Where(func(p sweep.PlacedPoint) bool { return p.ChangedTimeouts != "" })
	timeouts := distinct(changed, func(p sweep.PlacedPoint) string { return p.ChangedTimeouts })
	if timeouts != nil {
		note += "; " + text.TimeoutsNote(strings.Join(timeouts, " or "))
	}
	return note
}

// StyleOf returns the style that a curve has in every chart.
func (all Points) StyleOf(curve string) plot.Style {
	controls := all.Where(func(p sweep.PlacedPoint) bool { return p.Control })
	if i := slices.Index(controls.curves(), curve); i >= 0 {
		return plot.Style{Colour: plot.Grey, Mark: plot.Cross, Dashes: plot.CurveStyle(i).Dashes}
	}
	return plot.CurveStyle(max(slices.Index(all.curves(), curve), 0))
}

// Where returns a copy of the points that meet a condition.
func (all Points) Where(keep func(sweep.PlacedPoint) bool) Points {
	return slices.DeleteFunc(slices.Clone(all), func(p sweep.PlacedPoint) bool { return !keep(p) })
}

func (all Points) curves() []string {
	return distinct(all, func(p sweep.PlacedPoint) string { return p.Curve })
}

// distinct returns the values of a field, in the order of their first appearance.
func distinct[T comparable](points Points, field func(sweep.PlacedPoint) T) (values []T) {
	for _, p := range points {
		if !slices.Contains(values, field(p)) {
			values = append(values, field(p))
		}
	}
	return values
}
