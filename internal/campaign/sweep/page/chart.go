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
	styles := map[string]plot.Style{} // by the label of the curve
	for i, curve := range d.Curves(trials) {
		line := plot.Line{Name: d.Legend(curve.Setting), Style: plot.CurveStyle(i)}
		for _, p := range d.Points(curve, f, trials) {
			if d.Dose < 0 { // The x axis names each setting, so the settings need no legend.
				c.Categories = append(c.Categories, category(p.Setting))
				p.Dose = float64(len(c.Categories))
				line = plot.Line{}
			}
			if p.Bounds > 0 {
				line.Bounds = append(line.Bounds, len(line.Points))
			}
			line.Points = append(line.Points, newPoint(p))
			xs = append(xs, p.Dose)
			ys = append(ys, p.Mid)
		}
		if len(line.Points) > 0 {
			c.Lines = append(c.Lines, line)
			styles[d.Label(curve.Setting)] = line.Style
		}
	}
	if len(xs) == 0 {
		return c, false
	}
	curveCount := len(c.Lines)
	addControls(&c, d, f, trials)
	if hasControl := len(c.Lines)+len(c.References) > curveCount; hasControl && c.Lines[0].Name == "" {
		c.Lines[0].Name = "With fault"
	}
	addLimits(&c, d, f, r.Zones, styles)
	c.Title = sweep.Capitalize(f.Title() + " vs. " + xName)
	var xSize, ySize float64
	c.X, xSize = sweep.AxisLabel(xName, r.SweptUnit, slices.Min(xs), slices.Max(xs))
	c.Y, ySize = sweep.AxisLabel(f.Title(), f.AxisUnit(), slices.Min(ys), slices.Max(ys))
	c.IntegerTicksX = r.SweptUnit == "" && !slices.ContainsFunc(xs, func(x float64) bool { return x != math.Trunc(x) })
	c.IntegerTicksY = f.Unit() == "count" && !f.IsSeries()
	convertUnits(&c, xSize, ySize)
	return c, true
}

// newPoint returns a point of a curve, with an error bar if it has at least two trials.
func newPoint(p sweep.Point) plot.Point {
	if p.N < 2 {
		return plot.Point{X: p.Dose, Y: p.Mid}
	}
	return plot.Point{X: p.Dose, Y: p.Mid, Low: p.Low, High: p.High}
}

// addControls adds each fault-free control to the chart, in grey. A control is a horizontal line, unless it depends on
// the swept value, as it does in a sweep of the load. It has the dashes of the first curve that it is compared with.
func addControls(c *plot.Chart, d *sweep.Design, f sweep.Metric, trials []sweep.Trial) {
	added := map[string]bool{}
	for i, curve := range d.Curves(trials) {
		controls, isFlat := d.ControlCurve(curve)
		points := d.Points(controls, f, trials)
		name := d.Legend(controls.Setting)
		if len(points) == 0 || added[name] {
			continue
		}
		added[name] = true
		style := plot.Style{Colour: plot.Grey, Mark: plot.Cross, Dashes: plot.CurveStyle(i).Dashes}
		name += " (control)"
		if isFlat {
			p := newPoint(points[0])
			control := plot.Reference{Name: name, Y: p.Y, Low: p.Low, High: p.High, Style: style}
			c.References = append(c.References, control)
			continue
		}
		line := plot.Line{Name: name, Style: style}
		for _, p := range points {
			line.Points = append(line.Points, newPoint(p))
		}
		c.Lines = append(c.Lines, line)
	}
}

// addLimits adds the sweep's limits on the metric f to the chart, and each threshold in the style of its curve.
func addLimits(
	c *plot.Chart, d *sweep.Design, f sweep.Metric, thresholds []sweep.CurveThreshold, styles map[string]plot.Style,
) {
	for _, limit := range d.Limits {
		if limit.Metric != f {
			continue
		}
		value := sweep.Format(limit.Value, f.Unit())
		line := plot.Reference{Name: "Limit: " + value, Y: limit.Value, Style: plot.LimitStyle(), IsOptional: true}
		if !slices.ContainsFunc(c.References, func(r plot.Reference) bool { return r.Name == line.Name }) {
			c.References = append(c.References, line)
		}
		for _, z := range thresholds {
			if z.Limit != limit.Text || !z.Found {
				continue
			}
			where := "at " + d.FormatSweptValue(roundToThreeDigits(z.Dose))
			if z.OnlyRangeKnown {
				where = formatRange(d, z)
			}
			name := "Crosses " + value + " " + where
			if z.Legend != "" {
				name += " (" + z.Legend + ")"
			}
			c.Thresholds = append(c.Thresholds, plot.Threshold{
				Name: name, X: z.Dose, Low: z.Low, High: z.High, Y: limit.Value, Style: styles[z.Curve],
				OnlyRangeKnown: z.OnlyRangeKnown,
			})
		}
	}
}

// convertUnits divides the chart's values by the sizes of the units that its axes name.
func convertUnits(c *plot.Chart, xSize, ySize float64) {
	divide := func(size float64, values ...*float64) {
		for _, v := range values {
			*v /= size
		}
	}
	for _, line := range c.Lines {
		for i := range line.Points {
			p := &line.Points[i]
			divide(xSize, &p.X)
			divide(ySize, &p.Y, &p.Low, &p.High)
		}
	}
	for i := range c.References {
		r := &c.References[i]
		divide(ySize, &r.Y, &r.Low, &r.High)
	}
	for i := range c.Thresholds {
		t := &c.Thresholds[i]
		divide(xSize, &t.X, &t.Low, &t.High)
		divide(ySize, &t.Y)
	}
}
