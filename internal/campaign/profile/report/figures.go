package report

import (
	"cmp"
	"slices"
	"strings"

	"brownout/internal/campaign/profile"
	"brownout/internal/campaign/sweep"
	"brownout/internal/report/plot"
)

// The kinds of range in the overview, as indexes into overviewClasses.
const (
	withinLimitClass = iota
	overLimitClass
	collapsedClass
	rescuedClass
	withheldClass
)

var overviewClasses = []plot.BandClass{
	{Name: "Within the limit", Colour: "#d4ebe1"},
	{Name: "Over the limit", Colour: "#f2b45c"},
	{Name: "Goodput halved", Colour: "#c2450c"},
	{Name: "Rescued", Colour: "#5aa9dc"},
	{Name: "Set by the testbed", Colour: "#c9ccd1"},
}

// newOverview returns the figure of all cells: a panel for each fault, and a row for each role of each profile.
func newOverview(profiles []profile.Results) plot.Bands {
	figure := plot.Bands{
		Title:   "What clients see as one node degrades (faults grow stronger to the right)",
		Classes: overviewClasses, IntervalName: "95 % interval",
	}
	for _, r := range profiles {
		for _, role := range rolesOf(r) {
			label := role
			if len(profiles) > 1 {
				label = r.Name + " " + role
			}
			figure.Rows = append(figure.Rows, label)
		}
	}
	for _, fault := range profile.Faults {
		if panel, ok := newOverviewPanel(profiles, fault); ok {
			figure.Panels = append(figure.Panels, panel)
		}
	}
	return figure
}

func rolesOf(r profile.Results) (roles []string) {
	for _, cell := range r.Cells {
		roles = append(roles, cell.Role)
	}
	return slices.Compact(roles)
}

// newOverviewPanel returns the panel of one fault. ok is false if no profile has that fault.
func newOverviewPanel(profiles []profile.Results, fault profile.Fault) (panel plot.BandPanel, ok bool) {
	longest := slices.MaxFunc(profiles, func(a, b profile.Results) int { return int(a.Hold - b.Hold) })
	scale := fault.Scale(longest.Hold)
	panel = plot.BandPanel{Title: axisLabel(fault), From: scale[0], To: scale[len(scale)-1]}
	for _, r := range profiles {
		for _, role := range rolesOf(r) {
			cell, has := r.Cell(profile.CellID{Fault: fault.Name, Role: role})
			ok = ok || has
			panel.Rows = append(panel.Rows, newOverviewRow(cell, panel.From))
		}
	}
	return panel, ok
}

// newOverviewRow returns the bar of a cell. It is empty where nothing is known.
func newOverviewRow(cell profile.Cell, mildest float64) (row plot.BandRow) {
	if len(cell.Points) == 0 {
		return row
	}
	strongest := cell.Points[len(cell.Points)-1].Intensity
	if cell.Tolerated.State != profile.BelowTested {
		row.Ranges = append(row.Ranges, plot.BandRange{From: mildest, To: strongest, Class: withinLimitClass})
	}
	classes := []int{overLimitClass, collapsedClass, rescuedClass}
	for i, t := range cell.Thresholds() {
		if t.IsWithheld() {
			from := cmp.Or(t.Value, mildest)
			row.Ranges = append(row.Ranges, plot.BandRange{From: from, To: strongest, Class: withheldClass})
		}
		if t.HasEffect() {
			row.Ranges = append(row.Ranges, plot.BandRange{From: t.Value, To: strongest, Class: classes[i]})
		}
		if t.State == profile.Found {
			row.Intervals = append(row.Intervals, [2]float64{t.Low, t.High})
		}
	}
	return row
}

func axisLabel(fault profile.Fault) string {
	return sweep.Capitalize(fault.Title) + " (" + fault.Unit + ")"
}

// A curve selects what a cell's chart shows.
type curve struct {
	name       string // the end of the figure's file name
	value      func(profile.Point) profile.Spread
	limit      func(profile.Point) float64
	thresholds []int // indexes into [profile.Cell.Thresholds]
}

var (
	limitCurve = curve{
		name: "limit", thresholds: []int{0},
		value: func(p profile.Point) profile.Spread { return p.Metric },
		limit: func(p profile.Point) float64 { return p.Limit },
	}
	goodputCurve = curve{
		name: "goodput", thresholds: []int{1, 2},
		value: func(p profile.Point) profile.Spread { return p.Goodput },
		limit: func(profile.Point) float64 { return profile.CollapseGoodput },
	}
)

// newLimitChart returns the chart of the limit's metric in one cell. It leaves out the profiles whose limit is on
// another metric than that of the first.
func newLimitChart(profiles []profile.Results, id profile.CellID) plot.Chart {
	first := profiles[0]
	profiles = slices.DeleteFunc(slices.Clone(profiles), func(r profile.Results) bool {
		return r.Metric != first.Metric || r.MetricUnit != first.MetricUnit
	})
	const typicalLatency = 10e6 // selects ms, in which the intensities are given too
	label, unitSize := sweep.AxisLabel(first.Metric, first.MetricUnit, typicalLatency, typicalLatency)
	return newCellChart(profiles, id, limitCurve, label, unitSize)
}

// newGoodputChart returns the chart of the goodput in one cell.
func newGoodputChart(profiles []profile.Results, id profile.CellID) plot.Chart {
	const percent = 0.01
	chart := newCellChart(profiles, id, goodputCurve, "Goodput (% of baseline)", percent)
	chart.IsLinearY = true
	return chart
}

// newCellChart returns a chart with a line for each profile that has measured the cell. Its values are divided by
// unitSize.
func newCellChart(profiles []profile.Results, id profile.CellID, c curve, yLabel string, unitSize float64) plot.Chart {
	fault := faultOf(id)
	chart := plot.Chart{Title: cellTitle(id), X: axisLabel(fault), Y: yLabel, ReverseX: fault.IsLimit()}
	for i, r := range profiles {
		cell, _ := r.Cell(id)
		if len(cell.Points) == 0 {
			continue
		}
		line := plot.Line{Style: plot.CurveStyle(i)}
		if len(profiles) > 1 {
			line.Name = r.Name
		}
		for _, p := range cell.Points {
			value := c.value(p)
			point := plot.Point{X: p.Intensity, Y: value.Median / unitSize}
			if p.Trials > 1 {
				point.Low, point.High = value.Min/unitSize, value.Max/unitSize
			}
			line.Points = append(line.Points, point)
		}
		chart.Lines = append(chart.Lines, line)
		limit := c.limit(cell.Points[0]) / unitSize
		if !slices.ContainsFunc(chart.References, func(r plot.Reference) bool { return r.Y == limit }) {
			chart.References = append(chart.References, plot.Reference{Y: limit, Style: plot.LimitStyle()})
		}
		for _, index := range c.thresholds {
			chart.Thresholds = append(chart.Thresholds, thresholdMarks(cell, index, line, limit)...)
		}
	}
	return chart
}

// thresholdMarks returns the mark of one of a cell's thresholds on its line, or none if the threshold was not found.
func thresholdMarks(cell profile.Cell, index int, line plot.Line, limit float64) []plot.Threshold {
	t := cell.Thresholds()[index]
	if t.State != profile.Found {
		return nil
	}
	names := []string{"Tolerated up to", "Collapse at", sweep.Capitalize(rescueName(cell.RescuedBy)) + " from"}
	name := names[index] + " " + formatIntensity(faultOf(cell.CellID), t.Value)
	style := line.Style
	if profile.ThresholdNames[index] == "rescue" {
		style.Mark = plot.Cross
	}
	return []plot.Threshold{{
		Name: strings.TrimSuffix(name+" ("+line.Name+")", " ()"), X: t.Value, Low: t.Low, High: t.High, Y: limit,
		Style: style,
	}}
}
