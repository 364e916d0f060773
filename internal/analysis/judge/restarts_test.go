package judge

import (
	"fmt"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRunWithAutomaticNodeRestartPassesOnlyIfExitWasExpected(t *testing.T) {
	for expected, want := range map[bool]run.Verdict{true: run.Pass, false: run.Fail} {
		st := newHealthyRun()
		st.events = append(st.events, run.Event{
			T: 6 * s, Type: run.NodeExited, Node: "n2", Text: "exit code 1",
			Data: run.Pack(run.ExitData{Expected: expected, Code: 1, Restarted: true}),
		})
		if res := mustJudge(t, st.files(t)); res.Verdict != want || res.Restarts != 1 {
			t.Errorf("expected %v: %s (%s), %d restarts, want %s", expected, res.Verdict, res.Why, res.Restarts, want)
		}
	}
}

func TestStoreIsNotBlamedIfNodesLeftDownCostItsQuorum(t *testing.T) {
	sharded := map[string]string{"shards": "3"}
	for _, tt := range []struct {
		target  plan.Target
		down    int
		excused bool
	}{
		{plan.Target{Kind: "etcd", Nodes: 3}, 1, false},
		{plan.Target{Kind: "etcd", Nodes: 3}, 2, true},
		{plan.Target{Kind: "redis", Nodes: 6, Config: sharded}, 1, false},
		{plan.Target{Kind: "redis", Nodes: 3, Config: sharded}, 1, true},
		{plan.Target{Kind: "exec", Nodes: 3, Program: new(plan.Program)}, 0, false},
	} {
		rec := &record{plan: plan.Plan{Target: tt.target}}
		for i := range tt.down {
			rec.events = append(rec.events,
				run.Event{Type: run.MemberChanged, Kind: run.MemberDown, Node: fmt.Sprint(i)})
		}
		if got := rec.nodesLeftDownExcuse(); (got.why != "") != tt.excused {
			t.Errorf("%d down of %+v: %q, want excused = %v", tt.down, tt.target, got.why, tt.excused)
		}
	}
}
