package search

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestRunTimeIsSplitIntoStartLoadFaultAndRecovery(t *testing.T) {
	const zero = 5000
	node := func(at int64, what run.EventType) run.Event { return run.Event{T: at, Type: what, Node: "n1"} }
	fault := func(at int64, what run.EventType, id string) run.Event {
		return run.Event{T: at, Type: what, Fault: id, Nodes: []string{"n1"}}
	}
	leader := func(at int64, name string, shard int) run.Event {
		return run.Event{T: at, Type: run.LeaderChanged, Node: name, Data: run.Pack(run.LeaderData{Shard: &shard})}
	}
	crash := fault(10, run.FaultFired, "f1")
	crash.Requested = map[string]any{"restart_ns": 5}
	before := []run.Event{
		node(-40, run.NodeStarted), node(-30, run.NodeReady),
		{T: -20, Type: run.Note, Kind: run.ClusterNote},
		{T: -5, Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{ZeroMonotonicNS: zero})},
	}
	after := []run.Event{{T: 100, Type: run.LoadEnded}, {T: 107, Type: run.RunEnded}}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   TimeSplit
	}{
		{"no fault", nil, TimeSplit{Load: 100}},
		{"an event with a planned time after the run ended", []run.Event{{T: 900, Type: run.PhaseStarted}}, TimeSplit{Load: 100}},
		{"a crash that is recorded late, and an election", []run.Event{
			leader(12, "", 0), node(15, run.NodeStarted), crash, node(30, run.NodeReady),
			fault(31, run.FaultHealed, "f1"), leader(40, "n1", 0),
		}, TimeSplit{Load: 70, Fault: 5, Recovery: 25}},
		{"a fault that outlasts the restart", []run.Event{
			crash, fault(12, run.FaultFired, "f2"), node(15, run.NodeStarted),
			fault(50, run.FaultHealed, "f2"), node(60, run.NodeReady),
		}, TimeSplit{Load: 50, Fault: 40, Recovery: 10}},
		{"recovery lasts until each shard has a leader", []run.Event{
			leader(10, "", 0), leader(10, "", 1), leader(20, "n1", 1), leader(30, "n1", 0),
		}, TimeSplit{Load: 80, Recovery: 20}},
	} {
		want := tt.want.Plus(TimeSplit{Start: 30, Calibration: 20, Checks: 7, Shutdown: 3})
		if got := splitTime(slices.Concat(before, tt.events, after), zero-50, zero+110); got != want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, want)
		}
	}
	if got := splitTime(before[:1], 100, 160); got != (TimeSplit{Start: 60}) {
		t.Errorf("a cluster that did not start: got %+v, want all as start", got)
	}
}
