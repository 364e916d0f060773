package page

import (
	"slices"

	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/sweep"
	"brownout/internal/report/plot"
)

// newMetricChart returns the chart of a metric with its thresholds, and false if no trial has the metric.
func newMetricChart(d *sweep.Design, f sweep.Metric, all figure.Points, r sweep.Results) (plot.Chart, bool) {
	points := all.Where(func(p sweep.PlacedPoint) bool { return p.Metric == f })
	if len(points) == 0 || points[0].Control { // The controls come last.
		return plot.Chart{}, false
	}

	var categories []string
	title, categoryOf := d.CategoryAxis()
	for i, p := range points {
		if d.Dose < 0 && !p.Control { // The x axis names each setting, so the settings need no legend.
			categories = append(categories, categoryOf(p.Setting))
			points[i].Place = sweep.Place{Axis: sweep.Axis{Title: title}, X: float64(len(categories))}
		}
	}
	c, _ := points.Chart(f, points[0].Axis, d.Limits)
	c.Categories = categories

	for _, z := range r.Zones {
		limit := d.Limits[slices.IndexFunc(d.Limits, func(l sweep.Limit) bool { return l.Text == z.Limit })]
		if z.Found && limit.Metric == f {
			c.Thresholds = append(c.Thresholds, plot.Threshold{
				Name:           thresholdName(d, z, limit),
				X:              z.Dose / c.XSize,
				Low:            z.Low / c.XSize,
				High:           z.High / c.XSize,
				Y:              limit.Value / c.YSize,
				Style:          points.StyleOf(z.Legend),
				OnlyRangeKnown: z.OnlyRangeKnown,
			})
		}
	}
	return c.Chart, true
}

func thresholdName(d *sweep.Design, z sweep.CurveThreshold, limit sweep.Limit) string {
	where := "at " + d.FormatSweptValue(roundToThreeDigits(z.Dose))
	if z.OnlyRangeKnown {
		where = formatRange(d, z)
	}
	if z.Legend != "" {
		where += " (" + z.Legend + ")"
	}
	return "Crosses " + sweep.Format(limit.Value, limit.Metric.Unit()) + " " + where
}
