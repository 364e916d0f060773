package hunt

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

const raceOutageLength = 2 * time.Second

func newRacePlanner(supports func(search.Fault) bool, hasActions bool) *failoverPlanner {
	generator := NewGenerator(1, threeNodes, supports)
	generator.UseActions(func([]search.Fault) bool { return hasActions })

	planner := generator.newFailoverPlanner()
	planner.sampler = sampler{seed.Stream(1, "races")}
	planner.outageLength = raceOutageLength
	return planner
}

func entriesOf(p Plan, kind string) []search.Fault {
	return slices.DeleteFunc(slices.Clone(p.Faults), func(f search.Fault) bool { return f.Kind != kind })
}

// verificationsOf returns the events of a run in which each fault was verified.
func verificationsOf(timeline []search.Fault) (events []run.Event) {
	faults, _ := search.SplitFaultsAndActions(timeline)
	for i := range faults {
		events = append(events, run.Event{Type: run.FaultMeasured, Fault: fmt.Sprint("f", i+1), Bit: run.EffectVerified})
	}
	return events
}

func TestBurstEntersTheLogAsTheLeaderIsCutOff(t *testing.T) {
	p := newRacePlanner(supportsAll, false).burst()
	outage, load, disk := p.Faults[p.Main], entriesOf(p, search.LoadKind)[0], entriesOf(p, "disk.delay")[0]
	if outage.At != load.End() || outage.At != disk.End() || outage.For < raceOutageLength {
		t.Errorf("want an outage as the burst and the slow disk end: %v", p.Faults)
	}

	s := NewSession(search.Case{}, []Plan{p})
	timeline := s.Timeline()
	if !strings.Contains(timeline, "load: [{at: 0s, for: 600ms, rate: ") || !strings.Contains(timeline, "recovery: 100ms") {
		t.Errorf("want a burst, and a load that ends with the outage: %s", timeline)
	}
	if s.lastPlans(1).Timeline() != timeline {
		t.Errorf("the plan is reproduced as %s", s.lastPlans(1).Timeline())
	}
}

func TestHeldFunctionOutlastsTheOutageOfItsLeader(t *testing.T) {
	p := newRacePlanner(supportsAll, false).hold("store.append")
	held, outages := p.Faults[p.Main], entriesOf(p, plan.Partition)

	if !strings.Contains(string(held.Params), `on: leader, function: "store.append"`) {
		t.Errorf("the main fault is %v", held)
	}
	if held.At >= outages[0].At || held.End() <= outages[0].End() {
		t.Errorf("%v does not enclose %v", held, outages[0])
	}
	if len(outages) != 3 || outages[1].At <= held.End() || outages[2].At < outages[1].End() {
		t.Errorf("want two more outages after the hold: %v", p.Faults)
	}
}

func TestFailedTransfersPrecedeAnOutageAndEachReplicaLeadsAfterIt(t *testing.T) {
	p := newRacePlanner(supportsAll, true).transfers()
	outage, down := p.Faults[p.Main], entriesOf(p, "process.kill")[0]

	var before, after []string
	for _, move := range entriesOf(p, plan.LeaderMove) {
		if move.At < outage.At {
			before = append(before, move.Params.Get("to"))
		} else if move.At > outage.End() {
			after = append(after, move.Params.Get("to"))
		}
	}
	if !slices.Equal(before, slices.Repeat([]string{down.Params.Get("on")}, failedTransfers)) || down.End() < outage.At {
		t.Errorf("want transfers to the node that is down: %v", p.Faults)
	}
	if !slices.Equal(after, threeNodes.Names()) {
		t.Errorf("after the outage, the leadership moves to %v", after)
	}
}

func TestLateRepliesOutlastTheFailover(t *testing.T) {
	p := newRacePlanner(supportsAll, false).lateReplies()

	want := "faults: [{at: 0s, for: 12s, profile: {ramp: 6s}, net.delay: {to: leader, plane: peer, add: 2s}}, " +
		"{at: 10s, for: 2s, net.partition: {from: leader, plane: peer, one_way: true}}]"
	if timeline := NewSession(search.Case{}, []Plan{p}).Timeline(); !strings.Contains(timeline, want) {
		t.Errorf("got %s, want %s", timeline, want)
	}
}

func TestRacesNeedTheirFaultsAndActions(t *testing.T) {
	for _, tt := range []struct {
		unsupported string
		hasActions  bool
		want        []raceKind
	}{
		{"", true, []raceKind{burstRace, holdRace, transferRace, lateReplyRace}},
		{"", false, []raceKind{burstRace, holdRace, lateReplyRace}},
		{search.LoadKind, true, []raceKind{holdRace, transferRace, lateReplyRace}},
		{plan.CodeDelay, true, []raceKind{burstRace, transferRace, lateReplyRace}},
		{"process.kill", true, []raceKind{burstRace, holdRace, lateReplyRace}},
		{"net.delay", true, []raceKind{burstRace, holdRace, transferRace}},
		{plan.Partition, true, []raceKind{}},
	} {
		planner := newRacePlanner(func(f search.Fault) bool { return f.Kind != tt.unsupported }, tt.hasActions)
		got := slices.DeleteFunc([]raceKind{burstRace, holdRace, transferRace, lateReplyRace},
			func(kind raceKind) bool { return !planner.supportsRace(kind) })
		if !slices.Equal(got, tt.want) {
			t.Errorf("without %q, actions %t: got %v, want %v", tt.unsupported, tt.hasActions, got, tt.want)
		}
	}
}

func TestOnlyFunctionsThatNoFollowerCallsAreHeld(t *testing.T) {
	sample := func(node, frames string) run.StackSample {
		origins := strings.Repeat(string(run.OriginApplication), strings.Count(frames, ";")+1)
		return run.StackSample{Node: node, OnCPU: []run.Stack{{Frames: frames, Origins: origins}}}
	}
	samples := []run.StackSample{
		sample("n2", "main.leaderLoop;main.dispatch;main.write"),
		sample("n2", "main.leaderLoop;main.inlined"),
		sample("n2", "main.leaderLoop;main.metrics"),
		sample("n1", "main.followerLoop;main.accept;main.write"),
	}
	holdableName := func(_, function string) string { return strings.TrimSuffix(function, "main.inlined") }

	got := leaderFunctions(samples, []run.Event{leaderEvent(0, "n2")}, threeNodes.Names(), holdableName)
	if !slices.Equal(got, []string{"main.dispatch"}) {
		t.Errorf("got %v", got)
	}
}

func TestResumedHuntHoldsTheNextFunctionsAndCountsOnlyVerifiedRaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		heldByRun := map[string]string{}

		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			holds := entriesOf(Plan{Faults: r.Faults}, plan.CodeDelay)
			if len(holds) == 0 {
				return cleanResult, verificationsOf(r.Faults[:min(1, len(r.Faults))]), nil
			}
			if r.Trials != nil {
				t.Errorf("%s does not keep its planned times", r.Label)
			}

			mu.Lock()
			defer mu.Unlock()
			function := strings.Trim(holds[0].Params.Get("function"), `"`)
			heldByRun[r.Label] = function
			if function == "unreached" {
				return cleanResult, verificationsOf(r.Faults)[1:], nil
			}
			return cleanResult, verificationsOf(r.Faults), nil
		}), t.TempDir())

		h.Report.SearchTime = int64(openingTime)
		h.Report.Failovers = &FailoverCoverage{Outages: 1, Completed: 1, Times: []time.Duration{time.Second}}
		h.Report.Races = &RaceCoverage{Functions: []string{"a", "b", "unreached"}, NextHold: 1}
		h.UseFailovers()
		r, err := h.Run(t.Context())

		got := []string{heldByRun["races 2"], heldByRun["races 3"], heldByRun["races 5"]}
		if err != nil || !slices.Equal(got, []string{"b", "unreached", "a"}) {
			t.Fatalf("held %v: %v", heldByRun, err)
		}
		if races := r.Races; !slices.Equal(races.Held, []string{"b", "a"}) || races.NextHold != 1+len(heldByRun) ||
			races.Holds >= len(heldByRun) || races.Bursts+races.LateReplies > 0 {
			t.Errorf("after %d holds: %+v", len(heldByRun), races)
		}
	})
}

func TestShardsAddTheirRaces(t *testing.T) {
	a := &RaceCoverage{Runs: 1, Bursts: 2, Holds: 3, Transfers: 4, Functions: []string{"f", "g"}, Held: []string{"f"}}
	b := &RaceCoverage{Runs: 5, Bursts: 6, Holds: 7, Transfers: 8, Functions: []string{"h", "f"}, Held: []string{"h"}}
	a.LateReplies, b.LateReplies = 1, 2
	want := &RaceCoverage{
		LateReplies: 3,
		Runs:        6,
		Bursts:      8,
		Holds:       10,
		Transfers:   12,
		Functions:   []string{"f", "g", "h"},
		Held:        []string{"f", "h"},
	}

	if got := a.plus(b); !reflect.DeepEqual(got, want) || a.plus(nil) != a {
		t.Errorf("got %+v", got)
	}
}

func TestHuntWithoutStacksGivesUpOnHoldsButKeepsItsOtherRaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var samplingRuns atomic.Int32
		h := newTestHunter(fakeTestbed(func(r search.Round) (run.Result, []run.Event, error) {
			if r.RecordStacks {
				samplingRuns.Add(1)
			}
			return cleanResult, verificationsOf(r.Faults), nil
		}), t.TempDir())
		h.Report.Failovers = &FailoverCoverage{Outages: 1, Completed: 1, Times: []time.Duration{time.Second}}
		h.UseFailovers()

		r, err := h.Run(t.Context())
		if err != nil || samplingRuns.Load() != maxLearningRuns || r.Races.Holds > 0 || r.Races.Bursts == 0 {
			t.Errorf("%d runs sampled the stacks: %+v, %v", samplingRuns.Load(), r.Races, err)
		}
	})
}

func TestHuntThatMayCutNoLinkListsNoRaces(t *testing.T) {
	h := &Hunter{Generator: NewGenerator(1, threeNodes, func(f search.Fault) bool { return f.Kind != plan.Partition })}
	h.UseFailovers()

	if h.Report.Failovers == nil || h.Report.Races != nil {
		t.Errorf("failovers: %+v, races: %+v", h.Report.Failovers, h.Report.Races)
	}
}
