package hunt

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/campaign/shard"
	"brownout/internal/run"
)

func leaderEvent(at time.Duration, node string) run.Event {
	return run.Event{T: int64(at), Type: run.LeaderChanged, Node: node, Data: run.Pack(run.LeaderData{})}
}

func leaderOutagesOf(p Plan) []search.Fault {
	sparesLeader := func(f search.Fault) bool { return !strings.Contains(string(f.Params), roleLeader) }
	return slices.DeleteFunc(slices.Clone(p.Faults), sparesLeader)
}

func TestFailoverPlansTakeTheLeaderDownAtLeastTwiceInEveryWay(t *testing.T) {
	const length = 2500 * time.Millisecond
	planner := NewGenerator(1, threeNodes, supportsAll).newFailoverPlanner()
	plans := planner.draw(0, len(planner.backgrounds.all), length)

	var outageKinds, otherKinds []string
	for _, p := range plans {
		outages := leaderOutagesOf(p)
		if len(outages) < 2 || p.Faults[p.Main] != outages[0] {
			t.Fatalf("want at least two outages, the first as the main fault: %v", p)
		}
		for i, outage := range outages {
			if outage.For != length || (i > 0 && outage.At < outages[i-1].End()) {
				t.Errorf("want outages of %v, one after another: %v", length, outages)
			}
		}

		for _, f := range p.Faults {
			if slices.Contains(outages, f) {
				outageKinds = append(outageKinds, f.Kind)
			} else {
				otherKinds = append(otherKinds, f.Kind)
			}
		}
	}

	for _, kind := range []string{"net.partition", "process.pause", "gc.pause", "power.loss", "process.kill"} {
		if !slices.Contains(outageKinds, kind) {
			t.Errorf("no outage is a %s", kind)
		}
	}
	for _, kind := range []string{"net.delay", "net.rate", "cpu.quota", "disk.delay", "gc.pause", "power.loss"} {
		if !slices.Contains(otherKinds, kind) {
			t.Errorf("no outage comes with a %s", kind)
		}
	}
	if again := planner.draw(0, len(plans), length); !reflect.DeepEqual(again, plans) {
		t.Error("the same run got other plans")
	}
}

func TestFailoverPlansUseOnlyFaultsThatTheHuntMayInject(t *testing.T) {
	onlyKills := func(f search.Fault) bool { return f.Kind == "process.kill" }
	for _, p := range NewGenerator(1, threeNodes, onlyKills).newFailoverPlanner().draw(0, 8, time.Second) {
		if slices.ContainsFunc(p.Faults, func(f search.Fault) bool { return !onlyKills(f) }) {
			t.Errorf("want only kills: %v", p.Faults)
		}
	}

	hasNoLeader := func(f search.Fault) bool { return !strings.Contains(string(f.Params), roleLeader) }
	if NewGenerator(1, threeNodes, hasNoLeader).newFailoverPlanner() != nil {
		t.Error("a store without a leader gets failover plans")
	}
}

func TestOutageLengthFollowsTheMeasuredFailoverTime(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name               string
		outage             run.LeaderOutage
		outages, completed int
		want               time.Duration
	}{
		{"a quick failover", run.LeaderOutage{Length: 3e9, ElectionTime: 6e8, IsFailover: true}, 1, 1, 1500 * ms},
		{"a slow failover", run.LeaderOutage{Length: 3e9, ElectionTime: 28e8, IsFailover: true}, 1, 1, 4500 * ms},
		{"an election without a write", run.LeaderOutage{Length: 3e9, ElectionTime: 28e8}, 1, 0, 6500 * ms},
		{"a run that ends early", run.LeaderOutage{Length: 1e9}, 0, 0, 3500 * ms},
	} {
		var c FailoverCoverage
		c.add([]run.LeaderOutage{tt.outage}, 3*time.Second)
		if c.Outages != tt.outages || c.Completed != tt.completed || c.outageLength() != tt.want {
			t.Errorf("%s: %+v gives outages of %v, want %v", tt.name, c, c.outageLength(), tt.want)
		}
	}
}

// huntWithFailovers hunts in a correct store whose failover takes the given time. It returns the start of each run, by
// the kind of the run.
func huntWithFailovers(
	t *testing.T, failoverTime time.Duration, jobs int,
) (r Report, starts map[string][]time.Duration) {
	starts = map[string][]time.Duration{}
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		began := time.Now()

		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			mu.Lock()
			defer mu.Unlock()
			kind, _, _ := strings.Cut(r.Label, " ")
			starts[kind] = append(starts[kind], time.Since(began)-r.Length())
			if kind != "failovers" {
				return cleanResult, nil, nil
			}

			outage := leaderOutagesOf(Plan{Faults: r.Faults})[0]
			res := cleanResult
			res.Failovers = new(run.Failovers)
			res.Failovers.Add(run.LeaderOutage{
				Length:       int64(outage.For),
				ElectionTime: int64(failoverTime),
				IsFailover:   failoverTime < outage.For,
			})
			return res, nil, nil
		}), t.TempDir())

		h.Jobs, h.TimeLimit = jobs, 20*time.Minute
		h.UseFailovers()
		h.UseGraphs(Graphs(threeNodes), 0)
		var err error
		if r, err = h.Run(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
	return r, starts
}

func TestHuntOpensWithFailoversAndLaterReachesItsOtherPlans(t *testing.T) {
	for _, jobs := range []int{1, 3} {
		r, starts := huntWithFailovers(t, time.Second, jobs)
		inOpening := func(kind string) int {
			isLater := func(start time.Duration) bool { return start > openingTime/2 }
			return len(slices.DeleteFunc(slices.Clone(starts[kind]), isLater))
		}

		if inOpening("failovers") <= inOpening("run") || inOpening("graphs") > 0 {
			t.Errorf("%d jobs: the hunt does not open with failovers: %v", jobs, starts)
		}
		if len(starts["run"]) == 0 || len(starts["graphs"]) == 0 || slices.Max(starts["failovers"]) < openingTime {
			t.Errorf("%d jobs: a kind of run is missing after the opening: %v", jobs, starts)
		}
		if got := r.Failovers.outageLength(); got != 2*time.Second {
			t.Errorf("%d jobs: outages of %v, want 2s", jobs, got)
		}
	}
}

func TestShortHuntStartsNoRandomPlansAfterItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		passes := func(search.Round) (run.Result, []run.Event, error) { return cleanResult, nil, nil }
		h := newTestHunter(fakeTestbed(passes), t.TempDir())
		h.TimeLimit = 25 * time.Second
		h.UseFailovers()

		if r, err := h.Run(t.Context()); err != nil || r.Runs != 1 || r.Failovers.Runs != 1 {
			t.Errorf("%d runs, %+v, %v; want only one run, of failover plans", r.Runs, r.Failovers, err)
		}
	})
}

func TestHuntLengthensOutagesUntilTheStoreFailsOverOrCannot(t *testing.T) {
	slow, _ := huntWithFailovers(t, 12*time.Second, 3)
	if got := slow.Failovers.outageLength(); got < 12*time.Second || slow.Failovers.Completed < 3 {
		t.Errorf("a failover of 12s gets outages of %v: %+v", got, slow.Failovers)
	}

	if never, _ := huntWithFailovers(t, time.Hour, 3); never.Failovers.Runs > 6 {
		t.Errorf("a store without failover got %d runs of failover plans", never.Failovers.Runs)
	}
}

func TestHuntWithoutAFailoverIsInconclusive(t *testing.T) {
	slow, _ := huntWithFailovers(t, 12*time.Second, 3)
	never, _ := huntWithFailovers(t, time.Hour, 3)

	withoutMajority := never
	withoutMajority.LeaderOutages = run.Failovers{}
	inRandomPlan := never
	inRandomPlan.LeaderOutages.Completed++
	stuck := never
	stuck.FailedRecoveries = []search.FailedRecovery{{Run: "run-1"}}
	merged, err := Merge(shard.Set[Report]{Parts: []shard.Part[Report]{{State: never}}}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		name   string
		report Report
		want   run.Verdict
	}{
		{"a slow failover", slow, run.Pass},
		{"no failover", never, run.Inconclusive},
		{"no failover in any shard", merged, run.Inconclusive},
		{"no majority could replace the leader", withoutMajority, run.Pass},
		{"a failover in a random plan", inRandomPlan, run.Pass},
		{"a finding", stuck, run.Fail},
	} {
		if got, shown := tt.report.Verdict(), tt.report.Summary().Verdict; got != tt.want || shown != tt.want {
			t.Errorf("%s: got %s, shown as %s; want %s", tt.name, got, shown, tt.want)
		}
	}
}

func TestRandomPlansAwaitAnElectionForAsLongAsTheStoreNeeds(t *testing.T) {
	h := &Hunter{Generator: NewGenerator(1, threeNodes, supportsAll)}
	h.Report.Failovers = &FailoverCoverage{Outages: 1, Completed: 1, Times: []time.Duration{6 * time.Second}}

	elections := 0
	for _, p := range h.generateSession(0, time.Hour, Coverage{}).Plans {
		isElection := clusterStateNamed(p.Cell.ClusterState).event == run.LeaderChanged
		if isElection {
			elections++
		}
		if outlastsFailover := p.Faults[0].For > 6*time.Second; outlastsFailover != isElection {
			t.Errorf("the plan for %v begins with %v", p.Cell, p.Faults[0])
		}
	}
	if elections == 0 {
		t.Error("no plan targets an election")
	}
}
