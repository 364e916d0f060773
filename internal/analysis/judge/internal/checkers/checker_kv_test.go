package checkers

import (
	"fmt"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Only the events during the load count.
func TestCheckerTreatsNodeExitsAndFailoversDuringLoadAsCrashes(t *testing.T) {
	single := plan.Target{Nodes: 1}
	replicated := plan.Target{Nodes: 3}
	exit := run.Event{T: s, Type: run.NodeExited, Node: "n1"}
	failover := run.Event{T: s, Type: run.LeaderChanged, Node: "n2"}
	failedWipe := run.Event{Type: run.FaultFailed, Kind: "process.restart", Requested: map[string]any{"data": "lost"}}
	instant := []checker.Crash{{From: s, To: s}}
	delayed := []checker.Crash{{From: s, To: s + maxCrashDetectionDelay}}
	for _, tt := range []struct {
		name   string
		target plan.Target
		events []run.Event
		want   []checker.Crash
	}{
		{"the only node exits", single, []run.Event{exit}, instant},
		{"a replica exits", replicated, []run.Event{exit}, delayed},
		{"one group", plan.Target{Nodes: 1, Groups: make([]plan.Group, 1)}, []run.Event{exit}, instant},
		{"two groups", plan.Target{Nodes: 1, Groups: make([]plan.Group, 2)}, []run.Event{exit}, delayed},
		{"a cache", plan.Target{Nodes: 1, Downstream: map[string]string{}}, []run.Event{exit}, delayed},
		{"a failover", replicated, []run.Event{failover}, delayed},
		{"the only node is elected", single, []run.Event{failover}, nil},
		{"the leader is lost", replicated, []run.Event{{T: s, Type: run.LeaderChanged}}, nil},
		{"a node becomes ready", replicated, []run.Event{{T: s, Type: run.NodeReady, Node: "n1"}}, nil},
		{"an exit as the load starts", single, []run.Event{{Type: run.NodeExited}}, nil},
		{"an exit after the load", single, []run.Event{{Type: run.LoadEnded}, exit}, nil},
		{"an exit after a wipe that failed", single, []run.Event{failedWipe, exit}, instant},
	} {
		judgetest.AssertEqual(t, tt.name,
			crashesDuringLoad(Input{Plan: &plan.Plan{Target: tt.target}, Events: tt.events}),
			tt.want)
	}
}

func TestKeyValueCheckerAllowsStaleReadsOnlyIfLoadDeclaresThem(t *testing.T) {
	file := judgetest.OpLine(1, "put", `"value":"v1"`) + judgetest.OpLine(2, "put", `"value":"v2"`) +
		judgetest.OpLine(3, "get", `"result":"v1"`) +
		judgetest.OpLine(4, "get", `"result":"v2"`)
	for allowed, want := range map[bool][]string{false: {checker.Linearizable}, true: nil} {
		started := run.Event{Type: run.LoadStarted, Data: run.Pack(run.LoadStartData{StaleReads: allowed})}
		got := violatedChecks(t, "kv", Input{Plan: &plan.Plan{}, Events: []run.Event{started}}, file)
		judgetest.AssertEqual(t, fmt.Sprint("stale reads allowed: ", allowed), got, want)
	}
}
