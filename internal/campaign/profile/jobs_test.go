package profile

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRateOfTheTrialsFollowsFromTheLoadFlag(t *testing.T) {
	for load, want := range map[string]float64{"25%": 51, "50% of max": 100, "70/s": 70} {
		options := defaultOptions()
		options.Load = load
		job, _, err := mustDesign(t, options).NextJob(nil, "test")
		if err != nil {
			t.Fatal(err)
		}
		baseline := run.Phase{
			Name: "baseline", End: int64(loadEnd), Ops: map[string]run.Ops{metric.AllOps: {Rate: 50}},
		}
		recorded := recordedTrial{latency: slowBetween(0, 0, 0)}
		files := fstest.MapFS{
			run.PlanFile: {Data: plan.Encode(job.Plan)}, run.EventsFile: {Data: recorded.events(t)},
			run.HistoryFile: {Data: recorded.history()},
		}
		res := run.Result{Verdict: run.Pass, Phases: []run.Phase{baseline}}
		res.Load = run.Load{MaxPerS: 203, CapacityClients: 64, CapacityBound: run.LimitConnections}
		trials, err := job.Measure(files, res, nil, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := observationOf(trials[0]); err != nil || got.Capacity != 203 || got.Rate != want {
			t.Errorf("--load %s: %+v, %v; want the rate %v", load, got, err, want)
		}
		const wantLine = "at least 203/s with 64 clients, limited by the store's connection limit"
		if got := (Settings{}).Line(trials[0]); !strings.HasSuffix(got, wantLine) || job.Plan.Load.OfMax == 0 {
			t.Errorf("--load %s: %q from the load %+v", load, got, job.Plan.Load)
		}
	}
}

func TestARunTakesTheMostUrgentTrialsOfOneGroup(t *testing.T) {
	wanted := []plannedTrial{{urgency: 1}, {urgency: 50, group: "apart"}}
	for _, urgency := range []float64{40, 100, 90, 80, 70, 60, 55, 2} {
		wanted = append(wanted, plannedTrial{urgency: urgency})
	}
	for limit, want := range map[int][]float64{
		2:  {100, 90},
		20: {100, 90, 80, 70, 60, 55, 40},
		99: {100, 90, 80, 70, 60, 55, 40, 2, 1},
	} {
		var got []float64
		for _, trial := range chooseRun(slices.Clone(wanted), limit) {
			got = append(got, trial.urgency)
		}
		if !slices.Equal(got, want) {
			t.Errorf("with time for %d trials: %v, want %v", limit, got, want)
		}
	}
}

func TestFinishedThresholdsDoNotDelayOpenOnes(t *testing.T) {
	wanted := slices.Repeat([]plannedTrial{{urgency: 4.1}, {urgency: 3.9}}, 7)
	if got := chooseRun(wanted, 30); len(got) != 7 {
		t.Errorf("chose %v, want only the 7 open thresholds", got)
	}
}
