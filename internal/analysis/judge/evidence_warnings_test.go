package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// The warning needs a replica that served requests before its last fault, and none afterwards.
func TestWarnsAboutReplicaThatStoppedServing(t *testing.T) {
	before := judgetest.AckedPut(1, 1, 2)
	elsewhere := judgetest.AckedPut(8, 8, 9)
	elsewhere.Node = "n2"
	background := func(o history.Op) history.Op {
		o.Phase = history.Background
		return o
	}
	anyNode := plan.Load{Endpoints: plan.RouteAny}
	for _, tt := range []struct {
		name        string
		load        plan.Load
		ops         []history.Op
		wantWarning bool
	}{
		{"nothing afterwards", anyNode, []history.Op{before}, true},
		{"round robin", plan.Load{Endpoints: plan.RouteRoundRobin}, []history.Op{before}, true},
		{"requests go to the leader", plan.Load{Endpoints: "leader"}, []history.Op{before}, false},
		{"an HTTP load", plan.Load{Kind: plan.HTTPKind, Endpoints: plan.RouteAny}, []history.Op{before}, false},
		{"nothing before either", anyNode, nil, false},
		{"a request at the heal", anyNode, []history.Op{before, judgetest.AckedPut(7, 7, 8)}, false},
		{"a request just before the heal", anyNode, []history.Op{before, judgetest.AckedPut(6, 6, 8)}, true},
		{"a request to another node", anyNode, []history.Op{before, elsewhere}, true},
		{
			"a failed request", anyNode,
			[]history.Op{before, judgetest.OpSentWhenDue(history.Put, history.Fail, 8, 9)},
			true,
		},
		{"a background request", anyNode, []history.Op{before, background(judgetest.AckedPut(8, 8, 9))}, false},
		{"a background request to another node", anyNode, []history.Op{before, background(elsewhere)}, true},
		{
			"requests to both nodes", anyNode,
			[]history.Op{before, judgetest.AckedPut(7, 7, 8), background(elsewhere)},
			false,
		},
	} {
		rec := judgetest.NewBareRecord(t, tt.ops...)
		rec.Plan.Load = tt.load
		rec.Nodes = plan.Target{Nodes: 2}.Layout()
		var want []string
		if tt.wantWarning {
			want = []string{"n1 served no request after f1 net.loss was healed, so the checks say nothing about its " +
				"state; lengthen timeline.recovery"}
		}
		faults := []run.Fault{{ID: "f1", Kind: "net.loss", Nodes: []string{"n1"}, Start: 5, End: 7}}
		judgetest.AssertEqual(t, tt.name, unexercisedReplicaWarnings(rec, faults), want)
	}
}

// The warning appears only if the run used the user's own client program, and had no fault or action.
func TestViolationWithoutFaultsPointsToTheClientProgram(t *testing.T) {
	const warning = "no fault was injected, so check the outcomes of the client program (python3 client.py): " +
		"it may report ok only for a request that the store acknowledged"
	own := &plan.Program{Client: []string{"python3", "client.py"}}
	for _, tt := range []struct {
		name    string
		program *plan.Program
		event   run.EventType
		want    string
	}{
		{"the user's client", own, run.NodeReady, warning},
		{"a fault", own, run.FaultFired, ""},
		{"an action", own, run.ActionStarted, ""},
		{"a built-in target", nil, run.NodeReady, ""},
		{"no client", &plan.Program{}, run.NodeReady, ""},
		{"a built-in client", &plan.Program{Client: []string{"redis"}}, run.NodeReady, ""},
	} {
		rec := &record.Record{Events: []run.Event{{Type: tt.event}}}
		rec.Plan.Target.Program = tt.program
		judgetest.AssertEqual(t, tt.name, clientProgramWarning(rec), tt.want)
	}
}
