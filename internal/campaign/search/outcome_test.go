package search

import (
	"testing"
	"time"

	"brownout/internal/run"
)

const second = int64(time.Second)

// cleanResult is the result of a run whose history has no violation.
var cleanResult = run.Result{Verdict: run.Inconclusive, Reason: run.FaultHadNoEffect, Consistency: run.Consistency{Verdict: "ok"}, Durability: run.Durability{Verdict: "ok"}}

func exitEvent(at int64, expected bool) run.Event {
	return run.Event{T: at, Type: run.NodeExited, Node: "n2", Data: run.Pack(run.ExitData{Expected: expected})}
}

func TestRunIsClassifiedAsPassViolationFailedRecoveryOrUnknown(t *testing.T) {
	ready, end := run.Event{T: 3 * second, Type: run.NodeReady, Node: "n2"}, run.Event{T: 60 * second, Type: run.RunEnded}
	pressure := run.Event{T: 2 * second, Type: run.FaultFired, Kind: "memory.pressure", Nodes: []string{"n2"}}
	elsewhere, longAgo := pressure, pressure
	elsewhere.Nodes, longAgo.T = []string{"n1"}, -20*second
	killed, unsettled := exitEvent(3*second, false), run.Event{Type: run.StoreFailed}
	behind := cleanResult
	behind.Verdict, behind.Reason = run.Fail, run.NotRecovered
	killedFromOutside := cleanResult
	killedFromOutside.Reason = run.NodeEnded
	longStall := behind
	longStall.Progress = run.Progress{Verdict: "stalled", Start: 9, End: 30 * second}
	noCluster := cleanResult
	noCluster.Faults = []run.Fault{{Measured: run.CauseNoCluster.Mark(nil)}}
	excusedHang := cleanResult
	excusedHang.Progress = run.Progress{Verdict: "unknown", Start: 9, End: 6 * second}
	trial := run.Event{Type: run.TrialStarted, Data: run.Pack(run.TrialData{})}
	killed.Data = run.Pack(run.ExitData{OutOfMemory: true})
	for _, tt := range []struct {
		name   string
		res    run.Result
		events []run.Event
		want   Outcome
	}{
		{"a clean history with an unverified fault", cleanResult, nil, Outcome{Kept: true, At: AtEnd}},
		{"a clean history of replicas that formed no cluster", noCluster, nil, Outcome{At: AtEnd}},
		{"an undecided consistency check", run.Result{Verdict: run.Inconclusive}, nil, Outcome{At: AtEnd}},
		{"a history that a broken testbed left incomplete", run.Result{Reason: run.TestbedBroken, Consistency: cleanResult.Consistency, Durability: cleanResult.Durability}, nil, Outcome{At: AtEnd}},
		{"a stale read", run.Result{Verdict: run.Violation, Consistency: run.Consistency{Violations: []run.Conflict{{At: 7}}}}, nil, Outcome{Broken: Safety, At: 7, IsProof: true}},
		{"replicas that differ", run.Result{Verdict: run.Violation}, []run.Event{{T: 8, Type: run.ReplicaState}}, Outcome{Broken: Safety, At: 8}},
		{"a hang", run.Result{Verdict: run.Fail, Reason: run.Hang, Progress: run.Progress{Start: 9, End: 6 * second}}, nil, Outcome{Broken: Liveness, At: 9}},
		{"a hang that the host may have caused", excusedHang, []run.Event{trial}, Outcome{Excused: true, At: 9}},
		{"a long stall", longStall, nil, Outcome{Stuck: true, At: 9}},
		{
			"a long stall that begins before the restart of its plan", longStall,
			[]run.Event{exitEvent(second, true), {T: 2 * second, Type: run.NodeStarted, Node: "n2"}},
			Outcome{Stuck: true, At: 2 * second},
		},
		{
			"a long stall that a later plan's restart ends", longStall,
			[]run.Event{{T: 27 * second, Type: run.TrialStarted}, {T: 28 * second, Type: run.NodeStarted, Node: "n2"}},
			Outcome{Stuck: true, At: 9},
		},
		{
			"a crash",
			run.Result{Verdict: run.Fail, Reason: run.NodeEnded, FailedNodes: []run.FailedNode{{Exited: 5}}},
			nil,
			Outcome{Broken: Uptime, At: 5},
		},
		{"a node that restarted and became ready", cleanResult, []run.Event{exitEvent(second, true), ready, end}, Outcome{Kept: true, At: AtEnd}},
		{"a node that never became ready again", behind, []run.Event{exitEvent(second, true), exitEvent(58*second, true), unsettled, end}, Outcome{Stuck: true, At: second}},
		{"a node that exited too late to become ready again", run.Result{Verdict: run.Inconclusive}, []run.Event{exitEvent(58*second, true), end}, Outcome{At: AtEnd}},
		{
			"a node that memory.pressure killed", cleanResult,
			[]run.Event{exitEvent(second, true), pressure, killed, unsettled, end},
			Outcome{
				Kept: true, At: 3 * second,
				EndedEarly: "n2 ran out of memory under memory.pressure and was killed at 3s",
			},
		},
		{"a memory.pressure kill without a durability check", run.Result{}, []run.Event{pressure, killed, end}, Outcome{At: 3 * second}},
		{"a memory.pressure kill with a lost write", run.Result{Verdict: run.Violation}, []run.Event{pressure, killed, end}, Outcome{Broken: Safety, At: AtEnd}},
		{"a node that something else killed", killedFromOutside, []run.Event{killed, end}, Outcome{At: AtEnd}},
		{"an external kill with memory.pressure on another node", killedFromOutside, []run.Event{elsewhere, killed, end}, Outcome{At: AtEnd}},
		{"an external kill with memory.pressure in an earlier plan", killedFromOutside, []run.Event{longAgo, killed, end}, Outcome{At: AtEnd}},
		{
			"nodes that recovered late", cleanResult,
			[]run.Event{{T: 4, Type: run.NodesNotRecovered}, end},
			Outcome{
				Kept: true, At: 4,
				EndedEarly: "the nodes did not recover within 5s; if that is normal for this store, raise --recover",
			},
		},
		{"a node that never caught up", behind, []run.Event{{T: 4, Type: run.NodesNotRecovered}, unsettled, end}, Outcome{Broken: Liveness, At: 4}},
		{"a node that never caught up in an inconclusive run", cleanResult, []run.Event{unsettled, end}, Outcome{At: AtEnd}},
		{
			"a store that never started",
			run.Result{Verdict: run.Fail, Reason: run.NeverReady},
			nil,
			Outcome{At: AtEnd, NeverReady: true},
		},
	} {
		got := Case{Load: builtinLoad, Expect: keyValueExpect}.OutcomeOf(tt.res, tt.events)
		if got.Kind, got.Why = "", ""; got != tt.want {
			t.Errorf("%s: %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

func TestInconclusiveCheckPreventsAPass(t *testing.T) {
	both := []string{Linearizable, Durable}
	onlyDurable := []string{Durable}
	for _, tt := range []struct {
		name   string
		expect []string
		change func(*run.Result)
		want   bool
	}{
		{"both checks pass", both, func(*run.Result) {}, true},
		{"linearizability was not checked", both, func(r *run.Result) { r.Consistency.Verdict = run.NotChecked }, false},
		{"linearizability was neither checked nor expected", onlyDurable, func(r *run.Result) { r.Consistency.Verdict = run.NotChecked }, true},
		{"linearizability is undecided", onlyDurable, func(r *run.Result) { r.Consistency.Verdict = "unknown" }, false},
		{"durability is undecided", both, func(r *run.Result) { r.Durability.Verdict = "unknown" }, false},
		{"another check is undecided", both, func(r *run.Result) { r.Checks = []run.Check{{Verdict: run.Inconclusive}} }, false},
	} {
		res := cleanResult
		tt.change(&res)
		if got := (Case{Load: builtinLoad, Expect: tt.expect}).checksPassed(res); got != tt.want {
			t.Errorf("%s: passed = %t, want %t", tt.name, got, tt.want)
		}
	}
}
