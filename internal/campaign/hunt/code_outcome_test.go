package hunt

import (
	"fmt"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

// A failsFunc reports whether a request fails that is sent at a time, in seconds since the start of the hold.
type failsFunc func(at float64, node, kind string) bool

// simulateHold returns a hold of 10 s on n1, in which each node gets a get and a put every 100 ms.
func simulateHold(fails failsFunc, nodes ...string) holdEvidence {
	e := holdEvidence{
		Span: run.Span{End: 10 * second}, node: "n1", failoverTime: 5 * second,
		otherCause: func(_ run.Span, _ int64, ignoresHostLoad bool) string {
			return map[bool]string{false: "the host was busy"}[ignoresHostLoad]
		},
	}
	for tick := range int64(120) {
		span := run.Span{Start: tick * second / 10, End: tick*second/10 + 1}
		for _, node := range nodes {
			for _, kind := range []string{"get", "put"} {
				e.requests = append(e.requests, request{span, kind, node, tick > 100 || !fails(float64(tick)/10, node, kind)})
			}
		}
	}
	return e
}

func TestOutcomeOfAHold(t *testing.T) {
	between := func(from, to float64) failsFunc {
		return func(at float64, _, _ string) bool { return from <= at && at <= to }
	}
	var onHeld failsFunc = func(_ float64, node, _ string) bool { return node == "n1" }
	var puts failsFunc = func(_ float64, _, kind string) bool { return kind == "put" }
	var half failsFunc = func(at float64, _, _ string) bool { return int(at*4)%2 == 0 }

	follower := func(*holdEvidence) {}
	leader := func(e *holdEvidence) { e.wasLeader, e.isLeader = true, true }
	deposed := func(e *holdEvidence) { e.wasLeader = true }
	alone := func(e *holdEvidence) { e.isAlone = true }
	silentAfterHeal := func(e *holdEvidence) { e.requests = e.requests[:400] }
	waiting := func(clients int) func(*holdEvidence) {
		return func(e *holdEvidence) {
			e.isAlone = true
			e.requests = e.requests[:clients]
			for i := range e.requests {
				e.requests[i].End, e.requests[i].isOK = e.End+1, true
			}
		}
	}

	both, held := []string{"n1", "n2"}, []string{"n1"}
	for _, tt := range []struct {
		name   string
		fails  failsFunc
		nodes  []string
		change func(*holdEvidence)
		want   string
	}{
		{"a hiccup", between(0, 2), both, leader, "tolerated"},
		{"writes stop", puts, both, leader, "stall all [put]"},
		{"a follower stops all writes", puts, both, follower, "stall all [put]"},
		{"just longer than a failover", between(4.8, 10), both, leader, "stall all [get put]"},
		{"just shorter", between(5.1, 10), both, leader, "suspected"},
		{"a late recovery", between(0, 9), both, deposed, "degraded"},
		{"a failover", between(0, 4), both, deposed, "failover"},
		{"the leader serves nobody", onHeld, both, leader, "stall leader [get put]"},
		{"the old leader serves nobody", onHeld, both, deposed, "failover"},
		{"a follower serves nobody", onHeld, both, follower, "own_clients"},
		{"all clients wait for the follower", onHeld, held, follower, "unknown"},
		{"one node", onHeld, held, alone, "stall all [get put]"},
		{"three requests wait for the heal", onHeld, held, waiting(3), "stall all [get put]"},
		{"two requests wait", onHeld, held, waiting(2), "suspected"},
		{"half of the requests fail", half, both, leader, "degraded"},
		{"a busy host may be the cause", between(0, 10), both, silentAfterHeal, "suspected"},
		{"no request", onHeld, nil, leader, "unknown"},
	} {
		e := simulateHold(tt.fails, tt.nodes...)
		tt.change(&e)
		result := e.decide()
		got := string(result.outcome)
		if result.outcome == HoldStalled {
			got += fmt.Sprint(" ", result.clients, " ", result.outage.kinds())
		}
		if got != tt.want {
			t.Errorf("%s: %s (%s), want %s", tt.name, got, result.why, tt.want)
		}
	}
}

func TestOnlyRequestsThatReachedANodeCountAgainstIt(t *testing.T) {
	ops := history.NewTable([]history.Op{
		{Kind: history.Put, Node: "n1", Outcome: history.OK, Call: 1, Return: 2},
		{Kind: history.Put, Node: "n1", Outcome: history.Fail, Call: 11, Return: 12, Error: "refused"},
		{Kind: history.Put, Node: "n1", Outcome: history.Fail, Call: 13, Return: 13, Error: "no free client"},
		{Kind: history.Put, Outcome: history.Fail, Call: 14, Return: 15, Error: "no leader"},
		{Kind: history.CAS, Node: "n1", Outcome: history.Fail, Call: 16, Return: 17, Error: "never supported"},
	})
	defer ops.Close()

	requests, _ := readRequests(ops, run.Span{Start: 10, End: 20})
	if len(requests) != 1 || requests[0].Start != 11 {
		t.Errorf("%+v, want only the refused put", requests)
	}
}

func TestBlockedStatusProbeIsNoFailover(t *testing.T) {
	var events []run.Event
	for i, node := range []string{"n1", "", "n2"} {
		events = append(events, run.Event{T: int64(i), Type: run.LeaderChanged, Node: node})
	}
	if !run.LeadershipOf(events).LeadsAnyShard("n1", 1) || run.LeadershipOf(events).LeadsAnyShard("n1", 2) {
		t.Error("n1 must lead until n2 does")
	}
}

func TestUncalledFunctionIsNotReached(t *testing.T) {
	f := run.Fault{End: 4 * second, Bit: run.EffectAbsent, Measured: map[string]any{"cause": string(run.CauseNoAffectedCall)}}
	got := new(codeSearch).judgeFault(f, shortHoldLength, nil, nil)
	if got.outcome != HoldNotReached {
		t.Errorf("%+v", got)
	}
}
