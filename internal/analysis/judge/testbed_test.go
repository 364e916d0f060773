package judge

import (
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

func TestTestbedEventsAreDecodedByType(t *testing.T) {
	replica := run.ReplicaData{Applied: 7}
	stall := run.StallData{Kind: run.NodeStopped}
	host := run.HostData{ForeignCPU: new(0.25)}
	want := testbedEvents{
		loadStart:    &run.LoadStartData{Clients: 8},
		cache:        &run.CacheData{Writes: 9},
		violation:    &run.ViolationData{Op: 3},
		replicas:     []replicaState{{"n1", "timeout", replica}},
		load:         &run.LoadData{Sent: 5},
		overhead:     &run.Overhead{},
		linkEmulator: &run.WireData{Frames: 4},
		hostPhases:   []hostPhaseData{{"fault", host}},
		nodeStalls:   []interference.NodeStall{stallOf("n2", stall)},
		finalReads:   &run.FinalReadsData{Keys: 2},
		leaders:      []leaderEvent{{at: 1, node: "n1", term: 1}, {at: 2, node: "n3", shard: 2, term: 4}},
		numShards:    3,
		tool:         &run.Tool{Restarts: 2},
		toolExits:    []toolExit{{6, run.ToolExitData{ExitCode: 1}}},
		checks:       []checkCommandRun{{"n3", run.CheckData{Index: 1}}},
		storeFailure: &run.FailureData{Stage: run.StageReady},
	}
	got, err := parseTestbedEvents([]run.Event{
		{Type: run.LoadStarted, Data: run.Pack(*want.loadStart)},
		{Type: run.CacheReport, Data: run.Pack(*want.cache)},
		{Type: run.ViolationFound, Data: run.Pack(*want.violation)},
		{Type: run.ReplicaState, Node: "n1", Text: "timeout", Data: run.Pack(replica)},
		{Type: run.LoadEnded, Data: run.Pack(*want.load)},
		{Type: run.OverheadReport, Data: run.Pack(*want.overhead)},
		{Type: run.WireReport, Data: run.Pack(*want.linkEmulator)},
		{Type: run.HostNoise, Phase: "fault", Data: run.Pack(host)},
		{Type: run.NodeStalled, Node: "n2", Data: run.Pack(stall)},
		{Type: run.FinalReads, Data: run.Pack(*want.finalReads)},
		{Type: run.LeaderChanged, T: 2, Node: "n3", Data: run.Pack(run.LeaderData{Term: 4, Shard: new(2)})},
		{Type: run.LeaderChanged, T: 1, Node: "n1", Data: run.Pack(run.LeaderData{Term: 1})},
		{Type: run.ToolReport, Data: run.Pack(*want.tool)},
		{Type: run.ToolExited, T: 5, Data: run.Pack(run.ToolExitData{})},
		{Type: run.ToolExited, T: 6, Data: run.Pack(run.ToolExitData{ExitCode: 1})},
		{Type: run.CheckRan, Node: "n3", Data: run.Pack(run.CheckData{Index: 1})},
		{Type: run.StoreFailed, Data: run.Pack(*want.storeFailure)},
	})
	if err != nil {
		t.Fatal(err)
	}
	assertEqual(t, "events", got, want)
}

func TestPlannedNodeExitIsNotReportedAsTheRunsFirstFailure(t *testing.T) {
	failure := run.Event{Type: run.TestbedFailed, Text: "the link emulator exited"}
	crash := run.Event{Type: run.NodeExited, Data: run.Pack(run.ExitData{ExitCode: 1})}
	planned := run.Event{Type: run.NodeExited, Data: run.Pack(run.ExitData{Expected: true})}
	unsettled := run.Event{Type: run.TestbedFailed, Kind: run.LegacyUnsettledKind}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   *run.Event
	}{
		{"a failure before a crash", []run.Event{failure, crash}, &failure},
		{"a crash before a failure", []run.Event{crash, failure}, &crash},
		{"a planned exit and a store that did not recover", []run.Event{planned, unsettled}, nil},
	} {
		got, err := parseTestbedEvents(tt.events)
		if err != nil {
			t.Fatal(err)
		}
		assertEqual(t, tt.name, got.firstFailure, tt.want)
	}
}
