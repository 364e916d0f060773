package report

import (
	"cmp"
	"slices"

	"brownout/internal/campaign/figure"
	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
)

// writeFigures writes the table of points, the figure of all cells, and two charts for each of the page's cells.
func (p *page) writeFigures(dir string, profiles []profile.Results) error {
	var rows []sweep.Metric
	var limits []sweep.Limit
	for _, r := range profiles {
		rows = append(rows, slices.DeleteFunc(r.FigureRows(), func(f sweep.Metric) bool {
			return slices.Contains(rows, f)
		})...)
		if i := slices.IndexFunc(r.Cells, func(c profile.Cell) bool { return len(c.Points) > 0 }); i >= 0 {
			limits = append(limits, sweep.Limit{Metric: r.LimitMetric(), Value: r.Cells[i].Points[0].Limit})
		}
	}

	title := p.Header.Name
	if r := profiles[0]; !p.IsComparison {
		title = r.Target + " at " + describeLoad(r) + ", faults of " + quantity.Duration(r.Hold)
	}
	isUnfinished := slices.ContainsFunc(profiles, func(r profile.Results) bool { return r.Unfinished })
	points := plottedPoints(profiles)
	w := figure.Writer{PageDir: dir}
	p.Figure = w.Grid("profile", points.Grid(figure.Title(title, isUnfinished), rows, limits))

	for i, cell := range p.Cells {
		own := points.Where(func(p sweep.PlacedPoint) bool { return p.Fault == cell.Fault && p.Role == cell.Role })
		draw := func(name string, f sweep.Metric) {
			if chart, ok := own.Chart(f, faultOf(cell.CellID).Axis(), limits); ok {
				p.Cells[i].Figures = append(p.Cells[i].Figures, w.Chart(cell.FileName()+"-"+name, chart.Chart))
			}
		}
		draw("limit", profiles[0].LimitMetric())
		draw("goodput", rows[1])
	}
	return cmp.Or(w.Err, figure.WriteTable(dir, points))
}

// plottedPoints returns the points of all profiles, those of the main faults first.
func plottedPoints(profiles []profile.Results) (points figure.Points) {
	for _, r := range profiles {
		for _, cell := range r.Cells {
			for _, p := range cell.Plotted {
				if len(profiles) > 1 {
					p.Curve = r.Name + " " + p.Role
				}
				points = append(points, p)
			}
		}
	}

	rank := func(p sweep.PlacedPoint) profile.Rank { return faultOf(profile.CellID{Fault: p.Fault}).Rank }
	slices.SortStableFunc(points, func(a, b sweep.PlacedPoint) int { return cmp.Compare(rank(a), rank(b)) })
	return points
}
