package sweep

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/scenarios"
)

// loadDiskDelayDesign returns the design of a sweep file that consists of a disk delay scenario followed by rest.
func loadDiskDelayDesign(t *testing.T, rest string, allowed int) (*Design, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sweep.yaml")
	const scenario = "version: 1\nname: s\ntimeline:\n  baseline: 2s\n" +
		"  faults: [{at: 0s, for: 2s, disk.delay: {on: leader, op: fsync, add: 1ms}}]\nrepeats: 2\n"
	if err := os.WriteFile(path, []byte(scenario+rest), 0o644); err != nil {
		t.Fatal(err)
	}
	s, err := scenarios.LoadSweep(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	return New(s, Shard{}, allowed)
}

const varyDelayPrefix = "vary:\n  timeline.faults[0].disk.delay.add: "

// If the tested values on the two sides of a threshold are far apart, only the range between them is reported.
func TestCoarseSweepReportsThresholdAsARange(t *testing.T) {
	for _, tt := range []struct {
		name, values string
		rate         func(ms float64) float64
		low, high    float64 // expected range; both 0 if a fitted line is expected instead
	}{
		{"a sudden drop", "[3ms, 10ms, 30ms]", func(ms float64) float64 { return min(100, 1000/ms) }, 10e6, 30e6},
		{"a gentle slope", "[3ms, 10ms, 30ms]", func(ms float64) float64 { return 100 - ms/2 }, 10e6, 30e6},
		{"less is worse", "[3ms, 10ms, 30ms]", func(ms float64) float64 { return 70 + ms }, 10e6, 30e6},
		{"values near the limit", "[18ms, 19ms, 21ms, 22ms]", func(ms float64) float64 { return 100 - ms/2 }, 0, 0},
	} {
		d, err := loadDiskDelayDesign(t, varyDelayPrefix+tt.values+"\nlimits: [throughput < 90/s]\n", 100)
		if err != nil {
			t.Fatal(err)
		}
		var trials []Trial
		for _, s := range slices.Concat(d.settings, d.settings) {
			rate := tt.rate(d.sweptFormat.parseValue(s.Levels[0]) / 1e6)
			trials = append(trials,
				Trial{Setting: s, Phases: []run.Phase{{Name: "fault", Ops: map[string]run.Ops{"all": {Rate: rate}}}}})
		}
		z := d.Results(trials, "").Zones[0]
		hint := strings.Contains(d.NarrowingHint(z), "search: true")
		if want := tt.low > 0; !z.Found || z.OnlyRangeKnown != want || hint != want ||
			(want && (z.Low != tt.low || z.High != tt.high)) {
			t.Errorf("%s: %+v, hint %v; want %v to %v", tt.name, z.Crossing, hint, tt.low, tt.high)
		}
	}
}

func TestCSVHasRunIDAndDiagnosedCauseOfEachTrial(t *testing.T) {
	d, err := loadDiskDelayDesign(t, varyDelayPrefix+"[3ms, 30ms]\nstanding: true\n", 100)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	res := run.Result{Schema: run.ResultSchema, Run: "the-id"}
	res.Diagnosis.Suspects = []run.Suspect{{Culprit: "disk", Role: "leader", Onset: 19, End: 32}}
	if err := writeJSON(filepath.Join(dir, run.ResultFile), res); err != nil {
		t.Fatal(err)
	}
	var trials []Trial
	for i, s := range slices.Concat(d.settings, d.controls) {
		at := 10 + 10*int64(i)
		trials = append(trials,
			Trial{Setting: s, Run: "folder", dir: dir, Phases: []run.Phase{{Name: "fault", Start: at, End: at + 10}}})
	}
	if err := d.WriteTables(dir, trials); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "runs.csv"))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(strings.NewReader(string(text))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, row := range rows[1:] {
		for _, column := range []string{"run", "run_dir", "trial", "culprit"} {
			got = append(got, row[slices.Index(rows[0], column)])
		}
	}
	want := "the-id,folder,block001-3ms,,the-id,folder,block001-30ms,disk@leader,the-id,folder,block001-control,"
	if strings.Join(got, ",") != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestLatencyCountsRefusedOperationsAsTimeouts(t *testing.T) {
	p, err := json.Marshal(plan.Plan{Load: plan.Load{Timeout: time.Second}})
	if err != nil {
		t.Fatal(err)
	}
	const refused = `{"op":1,"client":1,"key":"k","kind":"put","value":"v","outcome":"fail","due_ns":1,"call_ns":1,"return_ns":2,"node":"n1"}`
	fsys := fstest.MapFS{run.PlanFile: {Data: p}, run.EventsFile: {}, run.HistoryFile: {Data: []byte(refused + "\n")}}
	quick := run.Ops{Fail: 1, Response: run.Quantiles{P50: 1, N: 1}}
	trials := []Trial{{Phases: []run.Phase{{
		Name: "fault", End: 5e9,
		Ops: map[string]run.Ops{"all": quick, "put": quick},
	}}}}
	p50, rate := Metric{Query: metric.Query{Metric: metric.Metric{Name: "p50", Op: "put"}}},
		Metric{Query: metric.Query{Metric: metric.Metric{Name: "throughput", Op: "put"}}}
	if v, ok := p50.ValueIn(trials[0]); ok {
		t.Errorf("without the history, refusals have a latency of %v ns", v)
	}
	if err := (&Design{Metric: p50, Sweep: &scenarios.Sweep{}, mainOp: "put"}).remeasureOldTrials(fsys, trials); err != nil {
		t.Fatal(err)
	}
	if v, ok := p50.ValueIn(trials[0]); !ok || v < 0.99e9 {
		t.Errorf("p50 of refusals: %v ns, %v; want the timeout", v, ok)
	}
	hung := Trial{Phases: []run.Phase{{Name: "fault", End: 5e9, Ops: map[string]run.Ops{"all": {}}}}}
	if v, ok := rate.ValueIn(hung); !ok || v != 0 {
		t.Errorf("throughput of a store that hangs: %v, %v; want 0", v, ok)
	}
	if v, ok := p50.ValueIn(hung); !ok || v != 5e9 {
		t.Errorf("p50 of a store that hangs: %v, %v; want the whole phase", v, ok)
	}
}

func TestOversizedSweepIsRejectedWithItsEstimatedDuration(t *testing.T) {
	var values []string
	for i := range 200 {
		values = append(values, fmt.Sprint(i+1))
	}
	list := "[" + strings.Join(values, ", ") + "]\n"
	// Only the first value of each varied field is parsed. Most of these node counts would be errors.
	_, err := loadDiskDelayDesign(t, "vary:\n  seed: "+list+"  target.nodes: "+list+"  workload.keys.count: "+list,
		1<<62)
	if err == nil || !strings.Contains(err.Error(), "16000000 runs and ") ||
		!strings.Contains(err.Error(), " years; the limit is") {
		t.Errorf("%v", err)
	}
	if got := FormatDuration(1e300); got != "more than 10^15 years" {
		t.Errorf("Long(1e300) = %q", got)
	}
}

func TestListOfRunDirectoriesOmitsRunsWithoutResults(t *testing.T) {
	folder := t.TempDir()
	dir := filepath.Join(folder, "s")
	measured := []Trial{{Phases: []run.Phase{{Name: "fault"}}}, {Phases: []run.Phase{{Name: "fault"}}}}
	for name, trials := range map[string][]Trial{
		"measured": measured, "unjudged": {{Excluded: "no result"}},
		"killed": nil,
	} {
		err := os.MkdirAll(filepath.Join(dir, RunsDir, name), 0o755)
		if err == nil && trials != nil {
			err = writeJSON(filepath.Join(dir, RunsDir, name, TrialsFile), trials)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, err := RunDirs(dir); got != nil || err != nil {
		t.Errorf("without %s: %q, %v", StateFile, got, err)
	}
	if err := writeJSON(filepath.Join(dir, StateFile), State{Schema: Schema}); err != nil {
		t.Fatal(err)
	}
	for _, named := range []string{dir, folder} {
		if got, err := RunDirs(named); err != nil ||
			!slices.Equal(got, []string{filepath.Join(dir, RunsDir, "measured")}) {
			t.Errorf("RunDirs(%s) = %q, %v", named, got, err)
		}
	}
}
