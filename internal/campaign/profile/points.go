package profile

import (
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/sweep"
)

// LimitMetric returns the metric that the limit is on.
func (s Settings) LimitMetric() sweep.Metric {
	// The limit was checked when the profile began, so any of its words may stand for an operation.
	words := strings.FieldsFunc(s.Limit, func(r rune) bool { return strings.ContainsRune("(), ", r) })
	condition, _ := metric.ParseCondition(s.Limit, words...)
	return sweep.Metric{Query: condition.Query, Percent: condition.IsShare()}
}

// FigureRows returns the metrics of the figure: latency, goodput, downtime, and any other that the limit is on.
func (s Settings) FigureRows() []sweep.Metric {
	rows := []sweep.Metric{sweep.NewMetric("p95"), sweep.Goodput, sweep.Outage}
	if s.Method < methodWithValues {
		rows[1] = sweep.NewMetric(metric.Throughput)
	}

	if limited := s.LimitMetric(); limited.IsLatency() {
		rows[0] = limited
	} else if limited == sweep.Downtime { // The limit may concern short gaps too.
		rows[2] = limited
	} else if !slices.Contains(rows, limited) {
		rows = append(rows, limited)
	}
	return rows
}

// Axis returns the fault's axis in the figure.
func (f Fault) Axis() sweep.Axis {
	return sweep.Axis{Title: f.Title, Unit: f.Unit, IsReversed: f.IsLimit()}
}

// placePoints returns a cell's points in the figure.
func (s Settings) placePoints(cell Cell, trials []sweep.Trial) (points []sweep.PlacedPoint) {
	fault, _ := LookupFault(cell.Fault)
	place := sweep.Place{Axis: fault.Axis(), Fault: cell.Fault, Role: cell.Role, Curve: sweep.Capitalize(cell.Role)}
	for _, p := range cell.Points {
		place.X = p.Intensity
		setting := plannedTrial{CellID: cell.CellID, intensity: p.Intensity}.setting()
		points = append(points, place.PointsOf(setting, s.FigureRows(), trials)...)
	}
	return points
}

// upgrade fills in what the trial of an earlier method has only in its observation.
func (t *cellTrial) upgrade(s Settings) {
	if t.NeededLess { // An unreached limit counted as unverified.
		t.Excluded = ""
		t.LimitUnreached = true
	}

	const operationsOfAPercentage = 100
	f := s.LimitMetric()
	hasTimedOut := f.IsLatency() && t.Metric >= float64(s.Timeout)
	t.Values = map[string]metric.Measurement{
		f.Query.String(): {Value: t.Metric, N: operationsOfAPercentage, IsLowerBound: hasTimedOut},
	}
}
