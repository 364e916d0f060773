package profile

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRateOfTheTrialsFollowsFromTheLoadFlag(t *testing.T) {
	for load, want := range map[string]float64{"25%": 51, "50% of max": 100} {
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

func TestAChosenRateStartsTheTrialsBeforeTheSearchForTheCapacity(t *testing.T) {
	options := defaultOptions()
	options.Load = "250/s"
	options.TimeLimit = time.Minute
	d := mustDesign(t, options)

	var done []sweep.Trial
	var searches []int
	for {
		job, ok, err := d.NextJob(done, "test")
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			break
		}

		trials := newSimulatedStore(1, nil).run(job.Name, job.Trials)
		if job.Plan.Load.OfMax > 0 {
			searches = append(searches, len(done))
		} else if trials[0].Control {
			trials[0].Details = []byte(`{"rate_per_s": 250}`)
		}
		done = append(done, trials...)
	}

	state, _ := newProgress(d.storedSettings, shard.Shard{}, done)
	if !slices.Equal(searches, []int{len(done) - 1}) || state.faultTrials < 5 || state.load.Capacity == 0 {
		t.Errorf("the runs %v of %d searched for the capacity: %+v", searches, len(done), state.load)
	}
}

func TestEachClusterGetsItsKeysUnlessThatIsSlowOrUnwanted(t *testing.T) {
	for override, want := range map[string]bool{
		"seed=1":                      true,
		"workload.keys.preload=false": false,
		"workload.keys.count=1M":      false,
		"workload.mix={get: 100%}":    false,
	} {
		job, _, err := mustDesign(t, defaultOptions(override)).NextJob(nil, "test")
		if err != nil || job.Plan.Load.Preload != want {
			t.Errorf("%s: want preload %v; error %v", override, want, err)
		}
	}
}

func TestArrivalsAreStratifiedUnlessTheScenarioAsksForPoisson(t *testing.T) {
	for override, want := range map[string]bool{
		"seed=1":                         true,
		"workload.load=closed":           true,
		"workload.load.arrivals=poisson": false,
	} {
		job, _, err := mustDesign(t, defaultOptions(override)).NextJob(nil, "test")
		if err != nil || job.Plan.Load.Stratified != want {
			t.Errorf("%s: want stratified %v; error %v", override, want, err)
		}
	}
}

func TestOnlyADefaultTimeLimitGivesEveryCellOfASlowStoreATrial(t *testing.T) {
	for limit, want := range map[time.Duration]bool{0: true, QuickTimeLimit: false} {
		options := defaultOptions()
		options.Quick = true
		options.TimeLimit = limit
		done := newSimulatedStore(1, nil).run("capacity", []sweep.Trial{{Setting: sweep.Setting{Control: true}}})
		done[0].Duration = int64(time.Hour)
		if _, goesOn, err := mustDesign(t, options).NextJob(done, "test"); goesOn != want || err != nil {
			t.Errorf("--for %v: goes on: %v; error %v", limit, goesOn, err)
		}
	}
}

func TestABusyHostDoesNotHoldUpTheTrialsAtAChosenRate(t *testing.T) {
	options := defaultOptions()
	options.Load = "200/s"
	job, _, err := mustDesign(t, options).NextJob(nil, "test")
	if err != nil {
		t.Fatal(err)
	}

	recorded := recordedTrial{latency: slowBetween(0, 0, 0), steal: 0.3}
	files := fstest.MapFS{
		run.PlanFile:    {Data: plan.Encode(job.Plan)},
		run.EventsFile:  {Data: recorded.events(t)},
		run.HistoryFile: {Data: recorded.history()},
	}
	baseline := run.Phase{Name: "baseline", End: int64(loadEnd), Ops: map[string]run.Ops{metric.AllOps: {Rate: 200}}}
	trials, err := job.Measure(files, run.Result{Verdict: run.Pass, Phases: []run.Phase{baseline}}, nil, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Fields(Settings{}.Line(trials[0])); strings.Join(got, " ") != "load 200/s is served" {
		t.Errorf("got %q", got)
	}
}
