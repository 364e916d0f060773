package page

import (
	"math"
	"slices"

	"brownout/internal/campaign/sweep"
	"brownout/internal/report/plot"
)

// newMetricChart returns the chart of a metric in the units that its axes name, and false if no trial has the metric.
func newMetricChart(d *sweep.Design, f sweep.Metric, trials []sweep.Trial, r sweep.Results) (plot.Chart, bool) {
	var c plot.Chart
	xName, category := d.CategoryAxis()
	if d.Dose >= 0 {
		xName = d.FactorName(d.Dose)
	}
	var xs, ys []float64
	for _, curve := range d.Curves(trials) {
		l := plot.Line{Name: d.Legend(curve.Setting)}
		for _, p := range d.Points(curve, f, trials) {
			if d.Dose < 0 {
				c.Categories = append(c.Categories, category(p.Setting))
				p.Dose = float64(len(c.Categories))
				l.Name = ""
			}
			if p.N < 2 {
				p.Low, p.High = 0, 0
			}
			l.Points = append(l.Points, plot.Point{X: p.Dose, Y: p.Mid, Low: p.Low, High: p.High})
			xs = append(xs, p.Dose)
			ys = append(ys, p.Mid)
		}
		c.Lines = append(c.Lines, l)
	}
	if len(xs) == 0 {
		return c, false
	}
	c.Title = sweep.Capitalize(f.Title() + " vs. " + xName)
	var xSize, ySize float64
	c.X, xSize = sweep.AxisLabel(xName, r.SweptUnit, slices.Min(xs), slices.Max(xs))
	c.Y, ySize = sweep.AxisLabel(f.Title(), f.AxisUnit(), slices.Min(ys), slices.Max(ys))
	c.IntegerTicksX = r.SweptUnit == "" && !slices.ContainsFunc(xs, func(x float64) bool { return x != math.Trunc(x) })
	c.IntegerTicksY = f.Unit() == "count" && !f.IsSeries()
	for _, l := range c.Lines {
		for i, p := range l.Points {
			l.Points[i] = plot.Point{X: p.X / xSize, Y: p.Y / ySize, Low: p.Low / ySize, High: p.High / ySize}
		}
	}
	for _, limit := range d.Limits {
		if limit.Metric != f {
			continue
		}
		if !slices.Contains(c.Limits, limit.Value/ySize) {
			c.Limits = append(c.Limits, limit.Value/ySize)
		}
		for _, z := range r.Zones {
			if z.Limit != limit.Text || !z.Found {
				continue
			}
			where := "at " + d.FormatSweptValue(roundToThreeDigits(z.Dose))
			if z.OnlyRangeKnown {
				where = formatRange(d, z)
			}
			text := "Crosses " + sweep.Format(limit.Value, f.Unit()) + " " + where
			if z.Legend != "" {
				text += " (" + z.Legend + ")"
			}
			c.Zones = append(c.Zones, plot.Zone{
				X: z.Dose / xSize, Low: z.Low / xSize, High: z.High / xSize, Text: text, ShadeLeft: z.HoldsBelow,
				OnlyRangeKnown: z.OnlyRangeKnown,
			})
		}
	}
	return c, true
}
