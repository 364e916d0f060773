package record

import (
	"testing"

	"brownout/internal/analysis/interference"
	"brownout/internal/run"
)

func TestTestbedEventsAreDecodedByType(t *testing.T) {
	replica := run.ReplicaData{Applied: 7}
	stall := run.StallData{Kind: run.NodeStopped}
	host := run.HostData{ForeignCPU: new(0.25)}
	want := TestbedEvents{
		LoadStart:    &run.LoadStartData{Clients: 8},
		Cache:        &run.CacheData{Writes: 9},
		Violation:    &run.ViolationData{Op: 3},
		Replicas:     []ReplicaState{{"n1", "timeout", replica}},
		Load:         &run.LoadData{Sent: 5},
		Overhead:     &run.Overhead{},
		LinkEmulator: &run.WireData{Frames: 4},
		HostPhases:   []HostPhaseData{{"fault", host}},
		NodeStalls:   []interference.NodeStall{StallOf("n2", stall)},
		FinalReads:   &run.FinalReadsData{Keys: 2},
		Leaders:      []run.LeaderEvent{{At: 1, Node: "n1", Term: 1}, {At: 2, Node: "n3", Shard: 2, Term: 4}},
		NumShards:    3,
		Tool:         &run.Tool{Restarts: 2},
		ToolExits:    []ToolExit{{6, run.ToolExitData{ExitCode: 1}}},
		Checks:       []CheckCommandRun{{"n3", run.CheckData{Index: 1}}},
		StoreFailure: &run.FailureData{Stage: run.StageReady},
	}
	got, err := ParseTestbedEvents([]run.Event{
		{Type: run.LoadStarted, Data: run.Pack(*want.LoadStart)},
		{Type: run.CacheReport, Data: run.Pack(*want.Cache)},
		{Type: run.ViolationFound, Data: run.Pack(*want.Violation)},
		{Type: run.ReplicaState, Node: "n1", Text: "timeout", Data: run.Pack(replica)},
		{Type: run.LoadEnded, Data: run.Pack(*want.Load)},
		{Type: run.OverheadReport, Data: run.Pack(*want.Overhead)},
		{Type: run.WireReport, Data: run.Pack(*want.LinkEmulator)},
		{Type: run.HostNoise, Phase: "fault", Data: run.Pack(host)},
		{Type: run.NodeStalled, Node: "n2", Data: run.Pack(stall)},
		{Type: run.FinalReads, Data: run.Pack(*want.FinalReads)},
		{Type: run.LeaderChanged, T: 2, Node: "n3", Data: run.Pack(run.LeaderData{Term: 4, Shard: new(2)})},
		{Type: run.LeaderChanged, T: 1, Node: "n1", Data: run.Pack(run.LeaderData{Term: 1})},
		{Type: run.ToolReport, Data: run.Pack(*want.Tool)},
		{Type: run.ToolExited, T: 5, Data: run.Pack(run.ToolExitData{})},
		{Type: run.ToolExited, T: 6, Data: run.Pack(run.ToolExitData{ExitCode: 1})},
		{Type: run.CheckRan, Node: "n3", Data: run.Pack(run.CheckData{Index: 1})},
		{Type: run.StoreFailed, Data: run.Pack(*want.StoreFailure)},
	})
	if err != nil {
		t.Fatal(err)
	}
	AssertEqual(t, "events", got, want)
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
		got, err := ParseTestbedEvents(tt.events)
		if err != nil {
			t.Fatal(err)
		}
		AssertEqual(t, tt.name, got.FirstFailure, tt.want)
	}
}

func TestNodeIsNotReadyBetweenItsExitAndItsNextStart(t *testing.T) {
	started := run.Event{Type: run.NodeStarted, Node: "n1"}
	ready := run.Event{Type: run.NodeReady, Node: "n1"}
	exited := run.Event{Type: run.NodeExited, Node: "n1"}
	otherIsReady := run.Event{Type: run.NodeReady, Node: "n2"}

	got := withoutLateReadiness([]run.Event{started, exited, ready, otherIsReady, started, ready})
	AssertEqual(t, "events", got, []run.Event{started, exited, otherIsReady, started, ready})
}
