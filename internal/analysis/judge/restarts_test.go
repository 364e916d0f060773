package judge

import (
	"fmt"
	"testing"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRunWithAutomaticNodeRestartPassesOnlyIfExitWasExpected(t *testing.T) {
	for expected, want := range map[bool]run.Verdict{true: run.Pass, false: run.Fail} {
		st := newHealthyRun()
		st.events = append(st.events, run.Event{
			T: 6 * s, Type: run.NodeExited, Node: "n2", Text: "exit code 1",
			Data: run.Pack(run.ExitData{Expected: expected, ExitCode: 1, Restarted: true}),
		})
		if res := mustJudge(t, st.files(t)); res.Verdict != want || res.Restarts != 1 {
			t.Errorf("expected %v: %s (%s), %d restarts, want %s", expected, res.Verdict, res.Why, res.Restarts, want)
		}
	}
}

func TestOnlyARestartPolicyExcusesAnExitBeforeTheLoad(t *testing.T) {
	for isRestarted, want := range map[bool]run.Verdict{true: run.Pass, false: run.Fail} {
		st := newHealthyRun()
		exit := run.ExitData{ExitCode: 2, Restarted: isRestarted}
		st.addEvent(run.Event{T: -400 * ms, Type: run.NodeExited, Node: "n2", Text: "exit code 2", Data: run.Pack(exit)})

		judgetest.AssertEqual(t, fmt.Sprint("restarted: ", isRestarted), mustJudge(t, st.files(t)).Verdict, want)
	}
}

func TestRestartPolicyIsSuggestedForANodeThatMissedItsPeer(t *testing.T) {
	for lastLine, isSuggested := range map[string]bool{"join: connection refused": true, "corrupt log": false} {
		powerLoss := run.Fault{Kind: "power.loss", Nodes: []string{"n1"}, Start: 4 * s, End: 6 * s}
		j := &judgement{rec: &record.Record{}, res: &run.Result{Faults: []run.Fault{powerLoss}}}
		exit := run.Event{T: 5 * s, Type: run.NodeExited, Node: "n1", Tail: []string{"connection refused", lastLine}}

		judgetest.AssertEqual(t, lastLine, j.restartHint(exit) != "", isSuggested)
	}
}

// The nodes stay down because of "restart: never".
func TestStoreIsNotBlamedForAPlannedLossOfQuorum(t *testing.T) {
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
		rec := &record.Record{Plan: plan.Plan{Target: tt.target}}
		for i := range tt.down {
			rec.Events = append(rec.Events,
				run.Event{Type: run.MemberChanged, Kind: run.MemberDown, Node: fmt.Sprint(i)})
		}
		if got := findNodesLeftDown(rec); (got.Why != "") != tt.excused {
			t.Errorf("%d down of %+v: %q, want excused = %v", tt.down, tt.target, got.Why, tt.excused)
		}
	}
}

func TestRestartPolicyIsSuggestedForExitUnderDiskOrMemoryFault(t *testing.T) {
	fault := func(kind, node string, start, end int64) run.Fault {
		return run.Fault{Kind: kind, Nodes: []string{node}, Start: start, End: end}
	}
	full := fault("disk.full", "n1", 4*s, 6*s)
	// n1 exits at 5 s.
	for _, tt := range []struct {
		name      string
		fault     run.Fault
		policy    *plan.Restart
		restarted bool
		suggested bool
	}{
		{name: "a disk fault", fault: full, suggested: true},
		{name: "a network fault", fault: fault("net.delay", "n1", 4*s, 6*s)},
		{name: "damaged files", fault: fault(plan.DiskDamage, "n1", 4*s, 6*s)},
		{name: "a fault on another node", fault: fault("disk.full", "n2", 4*s, 6*s)},
		{name: "a fault recorded 300 ms later", fault: fault("disk.full", "n1", 5300*ms, 6*s), suggested: true},
		{name: "a later fault", fault: fault("disk.full", "n1", 5301*ms, 6*s)},
		{name: "a fault that ended 1 s earlier", fault: fault("disk.full", "n1", s, 4*s), suggested: true},
		{name: "an earlier fault", fault: fault("disk.full", "n1", s, 4*s-1)},
		{name: "the scenario has a policy", fault: full, policy: new(plan.Restart)},
		{name: "the node was restarted", fault: full, restarted: true},
	} {
		j := &judgement{rec: &record.Record{}, res: &run.Result{Faults: []run.Fault{tt.fault}}}
		j.rec.Plan.Target.Restart = tt.policy
		data := run.Pack(run.ExitData{Restarted: tt.restarted})
		exit := run.Event{T: 5 * s, Type: run.NodeExited, Node: "n1", Data: data}
		want := ""
		if tt.suggested {
			want = "; if a supervisor would restart it under disk.full, write target.restart: on-failure"
		}
		judgetest.AssertEqual(t, tt.name, j.restartHint(exit), want)
	}
}

func TestRestartsDuringLoadAreCountedForEachNode(t *testing.T) {
	exit := func(node string, at int64, restarted bool) run.Event {
		return run.Event{T: at, Type: run.NodeExited, Node: node, Data: run.Pack(run.ExitData{Restarted: restarted})}
	}
	rec := &record.Record{Events: []run.Event{
		exit("n3", 0, true), exit("n2", s, true), exit("n1", 2*s, true), exit("n2", 3*s, true), exit("n3", 4*s, false),
	}}
	var got run.Result
	got.Restarts = countRestarts(rec)
	got.Warnings = restartWarnings(rec)
	judgetest.AssertEqual(t, "result", got, run.Result{Restarts: 3, Warnings: []string{
		"n1 exited once, and its restart policy started it again",
		"n2 exited 2 times, and its restart policy started it again",
		"n3 exited once, and its restart policy started it again",
	}})
}

// A program that is not known to fail over is not blamed.
func TestStoreWithFailoverMustSurviveOneNodeDown(t *testing.T) {
	down := run.Event{Type: run.MemberChanged, Kind: run.MemberDown, Node: "n1"}
	events := []run.Event{
		down, down,
		{Type: run.MemberChanged, Kind: run.MemberRemoved, Node: "n2"},
		{Type: run.NodeExited, Kind: run.MemberDown, Node: "n3"},
	}
	excuse := findings.Finding{
		Reason: run.TooLittleData,
		Why:    "restart: never left n1 down, which the other nodes may depend on",
	}
	for _, tt := range []struct {
		name   string
		target plan.Target
		want   findings.Finding
	}{
		{"a quorum of three", plan.Target{Kind: "etcd", Nodes: 3}, findings.Finding{}},
		{
			"all shards on each node",
			plan.Target{Kind: "kvserver", Nodes: 3, Config: map[string]string{"shards": "3"}},
			findings.Finding{},
		},
		{"an unknown program", plan.Target{Kind: "exec", Nodes: 3, Program: new(plan.Program)}, excuse},
		{"groups of programs", plan.Target{Kind: "exec", Nodes: 3, Groups: []plan.Group{{Count: 3}}}, excuse},
	} {
		rec := &record.Record{Plan: plan.Plan{Target: tt.target}, Events: events}
		judgetest.AssertEqual(t, tt.name, findNodesLeftDown(rec), tt.want)
	}
}
