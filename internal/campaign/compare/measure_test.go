package compare

import (
	"bytes"
	"math"
	"os"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// The two targets take turns in time slices, and the test issues one operation every 10 ms. Operations in the run's own
// slices take 1 ms. Operations in the first 50 ms of a slice, and in the other target's slices, take a second and must
// not count.
func TestMetricsOfOneStoreExcludeTimeWhenTheOtherStoreIsUnderLoad(t *testing.T) {
	turns := &plan.Turns{Slice: 500 * time.Millisecond, Second: true}
	var ops []history.Op
	for at := time.Duration(0); at < 4*time.Second; at += 10 * time.Millisecond {
		took := time.Second
		if turns.Has(at) && at%turns.Slice >= 50*time.Millisecond {
			took = time.Millisecond
		}
		ops = append(ops, history.Op{Kind: history.Put, Outcome: history.OK, Due: int64(at), Call: int64(at), Return: int64(at + took)})
	}
	for name, want := range map[string]float64{metric.Max: 1e6, metric.TrimmedMean: 1e6, metric.Errors: 0} {
		gates := []metric.Gate{{Query: metric.NewQuery(name, metric.AllOps, metric.Period{})}}
		if got := measureOps(t, plan.Load{Turns: turns}, 4e9, ops, gates)[0]; got.Value != want || got.N != 4*45 {
			t.Errorf("%s: %+v, want %v of 180 operations", name, got, want)
		}
	}
	gates := []metric.Gate{{Query: metric.NewQuery(metric.Throughput, metric.AllOps, metric.Period{})}}
	if got := measureOps(t, plan.Load{Turns: turns}, 9e8, ops, gates)[0]; got.N != 35 || math.Round(got.Value) != 100 {
		t.Errorf("throughput in a part of a slice: %+v, want 35 operations at 100/s", got)
	}
}

// measureOps returns the values of gates in a run of ops whose only phase is a baseline that lasts until end.
func measureOps(t *testing.T, load plan.Load, end int64, ops []history.Op, gates []metric.Gate) []metric.Measurement {
	t.Helper()
	var lines []byte
	for i, o := range ops {
		o.ID = int64(i + 1)
		o.Key = "k"
		o.Node = "n1"
		o.Value = new("v")
		lines = append(bytes.TrimSpace(history.AppendJSON(lines, &o)), '\n')
	}
	p := &plan.Plan{Load: load, Phases: []plan.Phase{{Name: "baseline", End: time.Duration(end)}}}
	fsys := fstest.MapFS{run.PlanFile: {Data: plan.Encode(p)}, run.EventsFile: {}, run.HistoryFile: {Data: lines}}
	all, err := measure(fsys, run.Result{Phases: []run.Phase{{Name: "baseline", End: end}}}, gates)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// MeasureRun must return each metric's value in a recorded run, or explain why the run has none.
func TestMeasuresMetricsOfARecordedRun(t *testing.T) {
	var questions []metric.Gate
	for _, gate := range []string{"p50(put) during f1 < +10%", "throughput in baseline > -5%", "p99(put) < +10%", "p50(put) during f2 < +10%", "errors < +1%"} {
		q, err := metric.ParseGate(gate)
		if err != nil {
			t.Fatal(err)
		}
		questions = append(questions, q)
	}
	got, err := MeasureRun(os.DirFS("../../analysis/judge/testdata/pass"), questions)
	if err != nil {
		t.Fatal(err)
	}
	if v := got[0]; v.Problem != "" || v.Value < 20e6 || v.Value > 25e6 {
		t.Errorf("p50(put) during f1: %+v, want some 22 ms", v)
	}
	if v := got[1]; math.Abs(v.Value-50) > 2 {
		t.Errorf("throughput: %+v, want 50/s", v)
	}
	if v := got[2]; v.Problem == "" || v.N == 0 {
		t.Errorf("p99 of few operations: %+v", v)
	}
	if v := got[3]; v.Problem != "there was no fault f2" {
		t.Errorf("a fault that was not there: %+v", v)
	}
	if v := got[4]; v.Problem != "" || v.Value != 0 {
		t.Errorf("errors: %+v", v)
	}
}
