package page

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"brownout/internal/campaign/figure"
)

func TestThresholdHasItsCurvesStyleAndControlIsAReferenceLine(t *testing.T) {
	d, trials := simulateSweep(t, strings.Replace(sweepFile, "[leader, one follower]", "[one follower, leader]", 1))
	chart, _ := newMetricChart(d, d.Limits[0].Metric, d.PlacedPoints(d.Metrics(), trials), d.Results(trials, ""))
	if len(chart.Lines) != 2 || len(chart.Thresholds) != 1 || len(chart.References) != 2 {
		t.Fatalf("want two curves, one threshold, a control and a limit: %+v", chart)
	}
	if got, want := chart.Thresholds[0].Style, chart.Lines[1].Style; !reflect.DeepEqual(got, want) {
		t.Errorf("the threshold has the style %v, and the leader's curve %v", got, want)
	}
	if control := chart.References[0]; control.Name != "No fault (control)" || control.Y < 1 || control.Y > 1.1 {
		t.Errorf("the control is %+v, want it near 1x the baseline", control)
	}
}

func TestControlIsACurveIfItDependsOnTheSweptValue(t *testing.T) {
	scenario, _, _ := strings.Cut(sweepFile, "vary:")
	d, trials := simulateSweep(t, scenario+"vary:\n  workload.load.rate: [100/s, 200/s]\nrepeats: 2\n")
	chart, _ := newMetricChart(d, d.Metric, d.PlacedPoints(d.Metrics(), trials), d.Results(trials, ""))
	if len(chart.Lines) != 2 || len(chart.References) != 0 {
		t.Fatalf("want two curves and no reference line: %+v", chart)
	}
	if control := chart.Lines[1]; control.Name != "No fault (control)" || len(control.Points) != 2 {
		t.Errorf("the control is %+v, want a point for each load", control)
	}
}

func TestSweepOfWholeFaultsGetsAColumnForEachKind(t *testing.T) {
	scenario, _, _ := strings.Cut(sweepFile, "vary:")
	d, trials := simulateSweep(t, scenario+`vary:
  timeline.faults[0]:
    - {at: 0s, for: 4s, net.delay: {from: leader, add: 10ms}}
    - {at: 0s, for: 4s, net.delay: {from: leader, add: 1ms}}
    - {at: 0s, for: 4s, net.delay: {from: one follower, add: 1ms}}
    - {at: 0s, for: 4s, cpu.quota: {on: leader, percent: 10%}}
    - {at: 0s, for: 4s, cpu.quota: {on: leader, percent: 3%}}
    - {at: 0s, for: 4s, disk.delay: {on: leader, add: 5ms}}
    - {at: 0s, for: 4s, process.kill: {on: leader}}
repeats: 1
`)
	rows := d.Metrics()[:1]
	var got []string
	for _, column := range figure.Points(d.PlacedPoints(rows, trials)).Grid("", rows, nil).Columns {
		for _, line := range column[0].Lines {
			for _, p := range line.Points {
				got = append(got, fmt.Sprint(column[0].X, " ", line.Name, " ", p.X))
			}
		}
	}

	want := []string{
		"Network delay (ms) Leader 1", "Network delay (ms) Leader 10", "Network delay (ms) Follower 1",
		"CPU quota (%) Leader 3", "CPU quota (%) Leader 10", "Disk delay (ms) Leader 5",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
