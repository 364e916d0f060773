package figure

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/sweep"
)

func TestTableAndChartShowTheSamePoints(t *testing.T) {
	place := sweep.Place{Axis: sweep.Axis{Title: "delay", Unit: "ms"}, X: 10, Fault: "delay", Role: "leader"}
	for _, tt := range []struct {
		name        string
		values      []float64
		timedOut    bool
		wantRow     string // from n to failovers
		wantTrials  []float64
		hasInterval bool
	}{
		{"two trials", []float64{2, 8}, false, "2,5,,,,2,8,0", []float64{2, 8}, false},
		{"three trials", []float64{4, 4, 4}, false, "3,4,4,4,,4,4,0", nil, true},
		{"timeouts in a failover", []float64{3, 4, 5}, true, "3,4,,,lower,3,5,3", nil, false},
	} {
		trials := []sweep.Trial{{Excluded: "busy", Values: map[string]metric.Measurement{"goodput": {Value: 99}}}}
		for _, value := range tt.values {
			trial := sweep.Trial{Values: map[string]metric.Measurement{"goodput": {Value: value, IsLowerBound: tt.timedOut}}}
			if tt.timedOut {
				trial.LeaderChanges = 1
			}
			trials = append(trials, trial)
		}
		points := Points(place.PointsOf(sweep.Setting{}, []sweep.Metric{sweep.Goodput, sweep.Downtime}, trials))

		dir := t.TempDir()
		if err := WriteTable(dir, points); err != nil {
			t.Fatal(err)
		}
		table, _ := os.ReadFile(filepath.Join(dir, "points.csv"))
		_, rows, _ := strings.Cut(string(table), "\n")
		if want := "delay,leader,10,ms,goodput,per_s," + tt.wantRow + ",0,0,\n"; rows != want {
			t.Errorf("%s: the table has %q, want %q", tt.name, rows, want)
		}

		chart, _ := points.Chart(sweep.Goodput, place.Axis, nil)
		p := chart.Lines[0].Points[0]
		hasRightMarks := p.IsLowerBound == tt.timedOut && p.HasFailover == tt.timedOut
		if !hasRightMarks || !slices.Equal(p.Trials, tt.wantTrials) || (p.High > 0) != tt.hasInterval {
			t.Errorf("%s: the chart has %+v", tt.name, p)
		}
	}
}

func TestFigureStatesItsTrialsAndDrawsOnlyOutages(t *testing.T) {
	var points Points
	for i, downtimes := range [][]float64{{100e6}, {100e6, 300e6}} {
		var trials []sweep.Trial
		for _, ns := range downtimes {
			trials = append(trials, sweep.Trial{Values: map[string]metric.Measurement{"downtime": {Value: ns}}})
		}
		place := sweep.Place{Axis: sweep.Axis{Title: "delay"}, X: float64(i + 1)}
		points = append(points, place.PointsOf(sweep.Setting{}, []sweep.Metric{sweep.Outage}, trials)...)
	}

	if got := slices.Concat(points[0].Values, points[1].Values); !slices.Equal(got, []float64{0, 0, 300e6}) {
		t.Errorf("the downtimes are %v", got)
	}
	grid := points.Grid("", []sweep.Metric{sweep.Outage}, nil)
	for _, svg := range []string{grid.SVG(), grid.Columns[0][0].SVG()} {
		if !strings.Contains(svg, ">n = 1 to 2 trials per point<") {
			t.Errorf("n is missing in %s", svg)
		}
	}
}

func TestDowntimeOfAControlKeepsItsBoundAndItsTimeout(t *testing.T) {
	const timeout = "down_after=1s (default 30s)"
	downtime := metric.Measurement{Value: 2e9, IsLowerBound: true, ChangedTimeouts: timeout}
	trials := []sweep.Trial{{Values: map[string]metric.Measurement{sweep.Downtime.String(): downtime}}}
	points := Points(sweep.Place{}.PointsOf(sweep.Setting{}, []sweep.Metric{sweep.Downtime}, trials))

	chart, _ := points.Chart(sweep.Downtime, sweep.Axis{}, nil)
	if !chart.References[0].IsLowerBound || !strings.Contains(chart.Note, timeout) {
		t.Errorf("the control is %+v, and the note %q", chart.References[0], chart.Note)
	}
}
