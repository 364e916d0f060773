package page

import (
	"reflect"
	"strings"
	"testing"
)

func TestThresholdHasItsCurvesStyleAndControlIsAReferenceLine(t *testing.T) {
	d, trials := simulateSweep(t, strings.Replace(sweepFile, "[leader, one follower]", "[one follower, leader]", 1))
	chart, _ := newMetricChart(d, d.Limits[0].Metric, trials, d.Results(trials, ""))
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
	chart, _ := newMetricChart(d, d.Metric, trials, d.Results(trials, ""))
	if len(chart.Lines) != 2 || len(chart.References) != 0 {
		t.Fatalf("want two curves and no reference line: %+v", chart)
	}
	if control := chart.Lines[1]; control.Name != "No fault (control)" || len(control.Points) != 2 {
		t.Errorf("the control is %+v, want a point for each load", control)
	}
}
