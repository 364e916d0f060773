package profile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/scenarios"
)

const testHold = 3 * time.Second

func defaultOptions(overrides ...string) Options {
	return Options{
		Scenario: scenarios.Profiled, Overrides: overrides, Limit: DefaultLimit, Load: DefaultLoad,
		Hold: testHold, HostSupports: func(string) bool { return true },
	}
}

func mustDesign(t testing.TB, options Options) *Design {
	t.Helper()
	d, err := New(options)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// runSimulated runs or resumes a profile in dir on a simulated store, and returns its trials.
func runSimulated(t testing.TB, dir string, options Options, cells map[CellID]simulatedCell) []sweep.Trial {
	t.Helper()
	d := mustDesign(t, options)
	state, err := d.State("test")
	if err != nil {
		t.Fatal(err)
	}
	store, err := Open(dir, state, d.Source)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	simulated := newSimulatedStore(1, cells)
	trials, err := store.Run(t.Context(), d, func(_ context.Context, job sweep.Job, _ string) ([]sweep.Trial, error) {
		if !job.Trials[0].Control && (job.Plan.Load.Rate != 250 || len(job.Plan.Faults) != 1 || len(job.Trials) != 1) {
			t.Errorf("%s has the rate %v, and %d faults for %d trials", job.Name, job.Plan.Load.Rate,
				len(job.Plan.Faults), len(job.Trials))
		}
		return simulated.run(job.Name, job.Trials), nil
	}, "test")
	if err != nil {
		t.Fatal(err)
	}
	return trials
}

func mustRead(t testing.TB, dirs ...string) Results {
	t.Helper()
	r, _, err := Merge(dirs[0], dirs)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

var slowLeader = map[CellID]simulatedCell{
	leaderDelay:     {tolerated: 22, collapse: 180, failover: 900},
	leaderBandwidth: {tolerated: 7, collapse: 1.4},
}

func TestProfileStopsAtItsTimeLimitAndContinuesWithALongerOne(t *testing.T) {
	dir := t.TempDir()
	options := defaultOptions()
	options.Faults = []string{"delay"}
	options.Roles = []string{Leader}
	options.TimeLimit = 15 * time.Second
	first := runSimulated(t, dir, options, slowLeader)
	short := mustRead(t, dir)
	if short.Duration > options.TimeLimit || short.Cells[0].Tolerated.Open != OpenByTimeLimit {
		t.Errorf("took %v, and the first threshold is %+v", short.Duration, short.Cells[0].Tolerated)
	}
	if again := runSimulated(t, dir, options, slowLeader); len(again) != len(first) {
		t.Errorf("repeating the command added %d trials", len(again)-len(first))
	}
	options.TimeLimit = 0
	all := runSimulated(t, dir, options, slowLeader)
	if !reflect.DeepEqual(all[:len(first)], first) {
		t.Error("continuing changed the earlier trials")
	}
	if got := mustRead(t, dir).Cells[0].Tolerated; got.Open != "" || !isWithinFactor(got.Value, 22, 1.2) {
		t.Errorf("after continuing: %+v, want 22", got)
	}
}

func TestCapacityIsMeasuredAgainAfterCPUStealAndTheHighestCounts(t *testing.T) {
	for _, tt := range []struct {
		runs      []Observation
		wantAgain bool
		want      float64
	}{
		{[]Observation{{Capacity: 900, Steal: 0.01}}, false, 900},
		{[]Observation{{Capacity: 500, Steal: 0.1}}, true, 500},
		{[]Observation{{Capacity: 2000, Steal: 0.1}}, false, 2000}, // a higher one would give the same load
		{[]Observation{{Capacity: 500, Steal: 0.1}, {Capacity: 900}}, false, 900},
		{slices.Repeat([]Observation{{Capacity: 600, Steal: 0.1}, {Capacity: 500, Steal: 0.1}}, 2), false, 600},
	} {
		var p progress
		for _, observation := range tt.runs {
			p.addCapacity(observation)
		}
		again := p.needsCapacityRun(Settings{LoadPercent: 25, MaxRate: 500})
		if again != tt.wantAgain || p.load.Capacity != tt.want {
			t.Errorf("after %+v: again %v, capacity %v", tt.runs, again, p.load.Capacity)
		}
	}
}

func TestShardsSplitTheCellsAndMerge(t *testing.T) {
	options := defaultOptions()
	options.Faults = []string{"delay", "bandwidth"}
	var dirs []string
	for index := range 3 {
		options.Shard = shard.Shard{Index: index + 1, Count: 3}
		dirs = append(dirs, t.TempDir())
		runSimulated(t, dirs[index], options, slowLeader)
	}
	unmeasured := func(r Results) int {
		return len(slices.DeleteFunc(r.Cells, func(c Cell) bool { return c.NotMeasured == "" }))
	}
	if got := unmeasured(mustRead(t, dirs[1:]...)); got != 2 {
		t.Errorf("%d cells are missing without the first shard, want 2", got)
	}
	own, err := Read(dirs[1])
	if err != nil || len(own.Cells) != 1 || own.Cells[0].Fault != "bandwidth" || own.Shard.Index != 2 ||
		own.Verdict() != run.Pass {
		t.Errorf("a shard by itself must pass with its own cell: %+v, %v", own, err)
	}
	merged := mustRead(t, dirs...)
	if got := merged.Cells[1].Tolerated; !isWithinFactor(got.Value, 7, 1.2) || unmeasured(merged) != 0 {
		t.Errorf("the merged profile has %+v for the bandwidth", got)
	}
}

func TestDirectoryOfAnotherProfileIsRefused(t *testing.T) {
	dir := t.TempDir()
	options := defaultOptions()
	options.Faults = []string{"cpu"}
	runSimulated(t, dir, options, nil)
	options.Limit = "p99 < 1s"
	state, err := mustDesign(t, options).State("test")
	if err != nil {
		t.Fatal(err)
	}
	_, err = DirFormat.Open(dir, state, nil)
	if err == nil || !strings.Contains(err.Error(), "holds another profile") {
		t.Errorf("another limit: %v", err)
	}
	_, err = sweep.Open(dir, state, nil)
	if err == nil || !strings.Contains(err.Error(), "holds trials, but no sweep") {
		t.Errorf("a sweep: %v", err)
	}
}

func TestProfileOfAnOlderMethodIsReadButNotContinued(t *testing.T) {
	dir := t.TempDir()
	d := mustDesign(t, defaultOptions())
	d.Method = 0
	state, err := d.State("old")
	if err != nil {
		t.Fatal(err)
	}
	store, err := DirFormat.Open(dir, state, d.Source)
	if err != nil {
		t.Fatal(err)
	}
	store.Close()

	if _, err := Open(dir, state, d.Source); err == nil || !strings.Contains(err.Error(), "another method") {
		t.Errorf("continuing: %v", err)
	}
	if r := mustRead(t, dir); r.Method != 0 || len(r.Cells) != 14 {
		t.Errorf("method %d with %d cells", r.Method, len(r.Cells))
	}
}

func TestAllRunsShareOneKindOfDisk(t *testing.T) {
	for _, tt := range []struct {
		name        string
		overrides   []string
		fault       string
		needsSlowFS bool
		want        string
	}{
		{"by default", nil, "fsync", false, plan.DiskPlain},
		{"only slowfs can delay an fsync", nil, "fsync", true, plan.DiskSlowFS},
		{"no fsync is delayed", nil, "cpu", true, plan.DiskPlain},
		{
			"a user's program",
			[]string{"target={kind: exec, nodes: 1, port: 7000, command: sleep 9, client: cat}"},
			"fsync", false, plan.DiskSlowFS,
		},
		{"the scenario's choice", []string{"target.disk=slowfs"}, "cpu", false, plan.DiskSlowFS},
	} {
		options := defaultOptions(tt.overrides...)
		options.Faults = []string{tt.fault}
		options.FsyncNeedsSlowFS = tt.needsSlowFS
		d := mustDesign(t, options)

		var done []sweep.Trial
		for range 2 {
			job, _, err := d.NextJob(done, "test")
			if err != nil {
				t.Fatal(err)
			}
			if got := job.Plan.Target.Disk; got != tt.want {
				t.Errorf("%s: %s has the disk %q, want %q", tt.name, job.Name, got, tt.want)
			}
			done = newSimulatedStore(1, nil).run(job.Name, job.Trials)
		}
	}
}

func TestDefaultHoldOutlastsEachStoresFailureDetector(t *testing.T) {
	for _, kind := range []string{"kvserver", "etcd", "redis", "valkey", "nats", "zookeeper"} {
		options := defaultOptions("target.kind=" + kind)
		options.Hold = 0
		options.Faults = []string{"pause"}
		if d := mustDesign(t, options); d.MinHold() == 0 || d.Hold < d.MinHold() {
			t.Errorf("%s: the hold is %v, and the detector needs %v", kind, d.Hold, d.MinHold())
		}
	}
}

func TestRolesFollowTheTarget(t *testing.T) {
	const program = "target={kind: exec, nodes: 3, port: 7000, command: sleep 9, client: cat%s}"
	for _, tt := range []struct {
		target string
		want   []string
	}{
		{"target.kind=etcd", []string{Leader, Follower}},
		{"target.nodes=1", []string{AnyNode}},
		{fmt.Sprintf(program, ""), []string{AnyNode}},
		{fmt.Sprintf(program, ", leader: n1"), []string{Leader, Follower}},
		{fmt.Sprintf(program, ", leader: 'n1,n2'"), []string{AnyNode}},
	} {
		d := mustDesign(t, defaultOptions(tt.target))
		if got := d.roles(); !slices.Equal(got, tt.want) || len(d.Unsupported) > 0 {
			t.Errorf("%s: roles %v, want %v; unsupported: %v", tt.target, got, tt.want, d.Unsupported)
		}
	}
}

func TestEveryIntensityIsAValidFault(t *testing.T) {
	for _, hold := range []time.Duration{minHold, testHold, maxHold} {
		options := defaultOptions()
		options.Hold = hold
		d := mustDesign(t, options)
		for _, fault := range Faults {
			scale := fault.Scale(hold)
			for step := 1; step < len(scale); step++ {
				if (scale[step] < scale[step-1]) != fault.IsLimit() || !isWithinFactor(scale[step], scale[step-1], 1.45) {
					t.Errorf("%s: %v follows %v", fault.Name, scale[step], scale[step-1])
				}
			}

			isOffered := fault.Rank == OnRequest || slices.Contains(d.faultNames(), fault.Name)
			for _, intensity := range []float64{scale[0], scale[1], scale[len(scale)-1]} {
				timeline := d.timeline(&plannedTrial{CellID: CellID{fault.Name, Leader}, intensity: intensity})
				if _, _, err := d.load(d.openLoad(quantity.Rate{PerS: 100}), timeline); err != nil && isOffered {
					t.Errorf("%s for %v: %v", fault.Name, hold, err)
				}
			}
		}
	}
}

func TestFaultThatTheHostLacksIsReportedAndSkipped(t *testing.T) {
	dir := t.TempDir()
	options := defaultOptions()
	options.Faults = []string{"fsync", "cpu"}
	options.Roles = []string{Leader}
	options.HostSupports = func(kind string) bool { return kind != "disk.delay" }
	runSimulated(t, dir, options, nil)
	cells := mustRead(t, dir).Cells
	if !strings.Contains(cells[0].NotMeasured, "cannot inject disk.delay") || cells[1].NotMeasured != "" {
		t.Errorf("%q and %q, want that only fsync is skipped", cells[0].NotMeasured, cells[1].NotMeasured)
	}
	options.Faults = []string{"fsync"}
	if _, err := New(options); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("without any supported fault: %v", err)
	}
}

func TestScenarioOfACellRepeatsItsFaultLoadAndLimit(t *testing.T) {
	options := defaultOptions("workload.load={closed: true, clients: 7}")
	options.Limit = "p99(put) < 3x baseline"
	source, err := mustDesign(t, options).ScenarioOf(Cell{CellID: followerFsync, Rate: 250, Example: 32})
	if err != nil {
		t.Fatal(err)
	}
	sc, err := scenarios.Parse(source, "cell.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.ResolveBrief(sc, 1, "")
	if err != nil {
		t.Fatal(err)
	}
	fault := p.Faults[0]
	if p.Load.Rate != 250 || p.Load.PoolSize() != 7 || p.Expect[0].Text != options.Limit ||
		fault.On != "one follower" || fault.Params.Duration("add") != 32*time.Millisecond {
		t.Errorf("unexpected scenario:\n%s", source)
	}
}

func TestTablesHaveARowForEachThresholdAndTrial(t *testing.T) {
	dir := t.TempDir()
	options := defaultOptions()
	options.Faults = []string{"delay"}
	runSimulated(t, dir, options, slowLeader)
	r := mustRead(t, dir)
	if err := r.WriteTables(dir); err != nil {
		t.Fatal(err)
	}
	for table, want := range map[string]int{ThresholdsTable: 6, TrialsTable: r.Trials} {
		csv, err := os.ReadFile(filepath.Join(dir, table+".csv"))
		if got := strings.Count(string(csv), "\n") - 1; err != nil || got != want {
			t.Errorf("%s has %d rows, want %d: %v", table, got, want, err)
		}
		parquet, err := os.ReadFile(filepath.Join(dir, table+".parquet"))
		if !strings.HasPrefix(string(parquet), "PAR1") {
			t.Errorf("%s is no Parquet file: %v", table, err)
		}
	}
}

// A damaged state file or trial must give an error or a result with finite numbers, which JSON can encode.
func FuzzReadStoredProfile(f *testing.F) {
	dir := f.TempDir()
	options := defaultOptions()
	options.Faults = []string{"delay"}
	trials := runSimulated(f, dir, options, slowLeader)
	state, err := DirFormat.ReadState(dir)
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(state.Settings), []byte(trials[1].Details), trials[1].Levels[intensityLevel])
	f.Add([]byte(`{"hold_ns": 1, "cells": [{}]}`), []byte("{}"), "7ms")
	f.Fuzz(func(t *testing.T, settings, details []byte, intensity string) {
		state.Settings = settings
		damaged := slices.Clone(trials)
		damaged[1].Details = details
		damaged[1].Levels = []string{"delay", Leader, intensity}
		var r Results
		if r.addShard(dir, state, damaged) != nil {
			return
		}
		if _, err := json.Marshal(r); err != nil {
			t.Error(err)
		}
	})
}

func TestBuiltInScenarioRoutesAsTheStoresOwnClientDoes(t *testing.T) {
	for overrides, want := range map[string]string{
		"":                 "leader",
		"target.kind=etcd": "round_robin",
		"target.kind=etcd workload.endpoints=leader": "leader",
	} {
		options := defaultOptions()
		options.Overrides = strings.Fields(overrides)
		job, _, err := mustDesign(t, options).NextJob(nil, "test")
		if err != nil {
			t.Fatal(err)
		}
		if got := job.Plan.Load.Endpoints; got != want {
			t.Errorf("%q: endpoints %s, want %s", overrides, got, want)
		}
		if compared := job.Plan.ComparedFaults; len(compared) != 1 || compared[0].Kind != "disk.delay" {
			t.Errorf("%q: the first run prepares its disks for %+v", overrides, compared)
		}
	}
}
