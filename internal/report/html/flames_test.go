package html

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

// addStacks adds four one-second stack samples for n1, with more time in fsync from 2 s on. Each of names adds an
// on-CPU function of that name.
func addStacks(t *testing.T, files fstest.MapFS, names ...string) {
	t.Helper()
	var out []byte
	for i := range int64(4) {
		s := run.StackSample{
			T: (i + 1) * 1e9, IntervalNS: 1e9, Node: "n1", OnCPU: []run.Stack{{Frames: "main;work", NS: 2e9}},
			OffCPU: []run.Stack{{Frames: "main;do_fsync", NS: 1e8 + i/2*4e8}, {Frames: "main;ep_poll", NS: 1e9}},
		}
		for k, name := range names {
			s.OnCPU = append(s.OnCPU, run.Stack{Frames: "main;" + name + ";a;b", NS: 2e9 + int64(k)})
		}
		b, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		out = append(append(out, b...), '\n')
	}
	files[run.StacksFile] = &fstest.MapFile{Data: out}
}

func TestFlameGraphsCompareTheFaultWithTheBaseline(t *testing.T) {
	files := fstest.MapFS{}
	addStacks(t, files)
	phases := []run.Phase{{Name: "baseline", End: 2e9}, {Name: "fault", Start: 2e9, End: 4e9}}
	slow := run.Diagnosis{Slow: []run.SlowTime{{Start: 2e9, End: 4e9}}}
	for _, tt := range []struct {
		res     run.Result
		periods string
		fsync   Numbers
	}{
		{run.Result{Phases: phases}, "baseline, fault", Numbers{0.1, 0.5}},
		{
			run.Result{Phases: phases, Faults: []run.Fault{{ID: "f1", Kind: "a", Start: 1e9, End: 3e9}, {ID: "f2"}}},
			"baseline, fault, f1 a",
			Numbers{0.1, 0.5, 0.3},
		},
		{run.Result{Diagnosis: slow}, "before the slowdown, slowdown", Numbers{0.1, 0.5}},
		{run.Result{Phases: phases[1:]}, "whole run", Numbers{0.3}},
	} {
		got, err := readFlames(files, tt.res, 4e9)
		if err != nil {
			t.Fatal(err)
		}
		want := []Frame{{"all", 0, tt.fsync, nil}, {"main", 1, tt.fsync, nil}, {"do_fsync", 2, tt.fsync, nil}}
		if diff := cmp.Diff(want, got.graphs[1].Frames); diff != "" || strings.Join(got.Periods, ", ") != tt.periods {
			t.Errorf("periods %q, want %q; off the CPU (-want +got):\n%s", got.Periods, tt.periods, diff)
		}
	}
	if got, err := readFlames(fstest.MapFS{}, run.Result{}, 4e9); got != nil || err != nil {
		t.Errorf("a run without stacks: %v, %v", got, err)
	}
}

func TestOversizedFlameGraphKeepsOnlyItsWidestFrames(t *testing.T) {
	files := fstest.MapFS{}
	var names []string
	for i := range 300 {
		names = append(names, fmt.Sprint("f", i))
	}
	addStacks(t, files, names...)
	got, err := readFlames(files, run.Result{}, 4e9)
	if err != nil {
		t.Fatal(err)
	}
	frames := got.graphs[0].Frames
	if n := len(frames); n > maxFrames || n < maxFrames-5 || frames[n-3].Name != "f299" {
		t.Errorf("%d frames that end with %v", n, frames[max(n-3, 0):])
	}
}

func TestEachNodeGetsAChartOfThreadStates(t *testing.T) {
	node := func(name string, cpu, disk float64) run.NodeAccount {
		return run.NodeAccount{Node: name, Time: map[run.State]float64{run.OnCPU: cpu, run.InDisk: disk, run.InGC: 0}}
	}
	cells, charts := threadTimeCharts([]run.Account{
		{End: 1e9, Nodes: []run.NodeAccount{node("n1", 0.25, 0)}},
		{Start: 1e9, End: 2e9, Nodes: []run.NodeAccount{node("n1", 0.25, 0.5), node("n2", 0.125, 0)}},
	})
	var got []string
	for i, c := range charts {
		for _, l := range c.Lines {
			got = append(got, fmt.Sprint(cells[i].Node, " ", l.Text, l.Values, c.Top, c.Stacked))
		}
	}
	want := []string{
		"n1 on CPU[0.25 0.25] 0.75 true", "n1 disk[0 0.5] 0.75 true",
		"n2 on CPU[NaN 0.125] 0.75 true", "n2 disk[NaN 0] 0.75 true",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("lines (-want +got):\n%s", diff)
	}
	for _, state := range run.States {
		if stateStyles[state].label == "" {
			t.Errorf("state %s has no label", state)
		}
	}
}

func TestFlameGraphsCountSamplesPerPhase(t *testing.T) {
	files := fstest.MapFS{}
	addStacks(t, files)
	phases := []run.Phase{{Name: "baseline", End: 24e8}, {Name: "fault", Start: 24e8, End: 4e9}}
	got, err := readFlames(files, run.Result{Phases: phases}, 4e9)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]int{196, 98}, got.graphs[0].Samples); diff != "" {
		t.Errorf("samples on a CPU (-want +got):\n%s", diff)
	}
}

func TestFlameGraphComparisonIgnoresStatisticallyInsignificantDifferences(t *testing.T) {
	for _, tt := range []struct {
		a, timeA, b, timeB float64
		want               bool
	}{
		{0, 4, 2, 5, false},
		{3, 5, 12, 5, false},
		{100, 1, 1000, 10, false},
		{0, 0, 500, 5, false},
		{0, 5, 20, 5, true},
		{200, 5, 100, 5, true},
	} {
		if got := ratesDiffer(tt.a, tt.timeA, tt.b, tt.timeB); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

// TestReferencePeriodIsTitledBaselineOnlyInsideTheBaselinePhase checks that the period with which a slowdown is
// compared is titled "baseline" if it lies in the baseline phase, and "reference" otherwise.
func TestReferencePeriodIsTitledBaselineOnlyInsideTheBaselinePhase(t *testing.T) {
	phases := []run.Phase{{Name: "baseline", Start: 2e9, End: 6e9}}
	for start, want := range map[int64]string{0: "reference", 2e9: "baseline", 11e9: "reference"} {
		a := run.Account{Window: run.BaselineWindow, Start: start, End: start + 4e9}
		if got := windowName(a, phases); got != want {
			t.Errorf("from %d: %s, want %s", start, got, want)
		}
	}
}

func TestFlameGraphsAreLeftOutIfNoNodeHasEnoughSamples(t *testing.T) {
	sample, err := json.Marshal(run.StackSample{
		T: 1e9, IntervalNS: 1e9, Node: "n1", OnCPU: []run.Stack{{Frames: "main;work", NS: 1e8}},
	})
	if err != nil {
		t.Fatal(err)
	}
	files := fstest.MapFS{run.StacksFile: {Data: append(sample, '\n')}}
	if got, err := readFlames(files, run.Result{}, 4e9); got != nil || err != nil {
		t.Errorf("got %v, %v; want no graphs", got, err)
	}
}

// stacksEverySecond returns a run that has a copy of sample for n1 in each of its first ten seconds.
func stacksEverySecond(t *testing.T, sample run.StackSample) fstest.MapFS {
	t.Helper()
	var lines bytes.Buffer
	sample.Node = "n1"
	sample.IntervalNS = 1e9
	for sample.T = 1e9; sample.T <= 10e9; sample.T += 1e9 {
		if err := json.NewEncoder(&lines).Encode(sample); err != nil {
			t.Fatal(err)
		}
	}
	return fstest.MapFS{run.StacksFile: {Data: lines.Bytes()}}
}

func TestFlameGraphsOfALightLoadCountSamplesAtTheRecordedRate(t *testing.T) {
	const sampleNS = int64(1e9) / 199
	phases := []run.Phase{{Name: "baseline", End: 5e9}, {Name: "fault", Start: 5e9, End: 10e9}}
	for perSecond, want := range map[int64]string{6: "[baseline fault] [30 30]", 3: "[whole run] [30]"} {
		files := stacksEverySecond(t, run.StackSample{
			Hz: 199, OnCPU: []run.Stack{{Frames: "main;work", NS: perSecond * sampleNS}},
		})
		got, err := readFlames(files, run.Result{Phases: phases}, 10e9)
		if err != nil || got == nil {
			t.Fatalf("%d samples per second: %v, %v", perSecond, got, err)
		}
		if text := fmt.Sprint(got.Periods, got.graphs[0].Samples); text != want {
			t.Errorf("%d samples per second: %s, want %s", perSecond, text, want)
		}
	}
}

func TestFlameGraphsShowWaitingGoroutinesAndMissingNames(t *testing.T) {
	missing := []string{"function names of n2: start it with --perf-basic-prof"}
	files := stacksEverySecond(t, run.StackSample{
		Goroutines: []run.GoroutineStack{{Stack: run.Stack{Frames: "main.reserve", NS: 3e9}, Wait: run.WaitMutex}},
		Missing:    missing,
	})
	got, err := readFlames(files, run.Result{}, 10e9)
	if err != nil || got == nil {
		t.Fatalf("got %v, %v", got, err)
	}
	want := []Frame{{"all", 0, Numbers{3}, nil}, {"[mutex]", 1, Numbers{3}, nil}, {"main.reserve", 2, Numbers{3}, nil}}
	if diff := cmp.Diff(want, got.graphs[2].Frames) + cmp.Diff(missing, got.Missing); diff != "" {
		t.Errorf("frames and missing names (-want +got):\n%s", diff)
	}
}
