package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestRunPassesOnlyIfPlannedActionTookEffect(t *testing.T) {
	for _, tt := range []struct {
		name   string
		ended  run.Event
		reason run.Reason
		why    string
	}{
		{"verified", run.Event{Bit: run.EffectVerified}, run.AllChecksPassed, ""},
		{"no effect", run.Event{Bit: run.EffectAbsent, Text: "n2 is the leader already"}, run.ActionUnverified, "already"},
		{"unknown", run.Event{Bit: run.EffectUnmeasured, Text: "timed out"}, run.ActionUnverified, "timed out"},
		{
			"rejected",
			run.Event{Bit: run.EffectAbsent, Measured: map[string]any{run.RejectedKey: "unhealthy cluster"}},
			run.ActionRejected, "unhealthy cluster",
		},
	} {
		st := newHealthyRun()
		st.plan.Actions = []plan.Action{{ID: "a1", Kind: plan.LeaderMove, At: 6 * time.Second, For: time.Second}}
		st.plan.Expect = append(st.plan.Expect, plan.Expectation{Text: "p50 during leader.move < 1s", Line: 25})
		st.addEvent(run.Event{T: 6100 * ms, Type: run.ActionStarted, Fix: "a1", Kind: plan.LeaderMove})
		tt.ended.T, tt.ended.Type, tt.ended.Fix = 6200*ms, run.ActionEnded, "a1"
		st.addEvent(tt.ended)
		res := mustJudge(t, st.files(t))
		passed := res.Expectations[len(res.Expectations)-1].Verdict == run.Pass
		if res.Reason != tt.reason || !strings.Contains(res.Why, tt.why) ||
			passed != (tt.reason == run.AllChecksPassed) {
			t.Errorf("%s: %s (%s), expectation passed: %v; want %s", tt.name, res.Reason, res.Why, passed, tt.reason)
		}
		if a := res.Actions[0]; a.Start != 6100*ms || a.Done != 6200*ms || a.End != 7100*ms || a.During.N == 0 {
			t.Errorf("%s: %+v", tt.name, a)
		}
	}
}

func TestNodeNoLongerCountsAsDownOnceRemovedFromTheCluster(t *testing.T) {
	member := func(at int64, kind string) run.Event {
		return run.Event{T: at, Type: run.MemberChanged, Node: "n2", Kind: kind}
	}
	exit := func(at int64) run.Event { return run.Event{T: at, Type: run.NodeExited, Node: "n2"} }
	leaving := member(1, run.MemberLeaving)
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   [][2]int64
	}{
		{"node exits before its removal is confirmed", []run.Event{leaving, exit(2), member(3, run.MemberRemoved)}, [][2]int64{{1, 3}, {2, 3}}},
		{"node exits after its removal is confirmed", []run.Event{leaving, member(2, run.MemberRemoved), exit(3)}, [][2]int64{{1, 2}}},
		{"unknown outcome", []run.Event{leaving}, [][2]int64{{1, 100}}},
	} {
		var got [][2]int64
		for _, s := range (&record{events: tt.events}).unavailablePeriods(100) {
			got = append(got, [2]int64{s.Start, s.End})
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: %s", tt.name, diff)
		}
	}
}

func TestPlannedActionIsReportedWithItsTimesOutcomeAndClientErrors(t *testing.T) {
	aborted := opSentWhenDue(history.Put, history.Fail, 2*s, 2*s+ms)
	aborted.Error = history.ErrAborted.Error()
	rec := newBareRecord(t,
		ackedPut(0, 0, ms),
		opSentWhenDue(history.Put, history.Fail, 2*s-1, 2*s+ms), // due before the action
		opSentWhenDue(history.Put, history.Fail, 2*s, 2*s+ms),
		aborted,
		ackedPut(3*s, 3*s, 3*s+ms),
		ackedPut(3*s, 3*s, 3*s+2*ms),
		ackedPut(3*s, 3*s, 3500*ms), // succeeds, but only after the timeout
		opSentWhenDue(history.Put, history.Fail, 4*s, 4*s+ms), // due after the action
	)
	rec.plan.Load.Timeout = 100 * time.Millisecond
	rec.plan.Actions = []plan.Action{
		{ID: "a1", Kind: plan.Exec, At: time.Second, For: 2 * time.Second},
		{ID: "a2", Kind: plan.LeaderMove, At: 9 * time.Second},
	}
	rec.events = []run.Event{
		{T: 2 * s, Type: run.ActionStarted, Fix: "a1", Nodes: []string{"n1"}},
		{
			T: 3 * s, Type: run.ActionEnded, Fix: "a1", Nodes: []string{"n2"}, Bit: run.EffectAbsent, Text: "exit 1",
			Measured: map[string]any{"code": 1, run.RejectedKey: "busy"},
		},
		{T: 5 * s, Type: run.Note, Fix: "a1"},
	}
	baseline := rec.performanceIn(0, s)
	assertEqual(t, "actions", rec.actionResults([]run.Phase{{Name: "baseline", End: s}}), []run.Action{
		{
			ID: "a1", Kind: plan.Exec, Start: 2 * s, Done: 3 * s, End: 4 * s, Nodes: []string{"n2"},
			Requested: map[string]any{}, Measured: map[string]any{"code": 1}, Verified: run.EffectAbsent, Why: "exit 1",
			Rejected: "busy", Before: baseline, During: rec.performanceIn(2*s, 4*s), Errors: 2,
		},
		{
			ID: "a2", Kind: plan.LeaderMove, Start: 9 * s, End: 9 * s, Nodes: []string{}, Requested: map[string]any{},
			Measured: map[string]any{}, Verified: run.EffectUnmeasured, Why: "the run ended first", Before: baseline,
		},
	})
}

func TestLatencyAndThroughputOfAPeriodIgnoreOperationsOutsideIt(t *testing.T) {
	rec := newBareRecord(t, ackedPut(0, 0, 5), ackedPut(s, s, s+5), ackedPut(2*s, 2*s, 3*s))
	assertEqual(t, "two seconds", rec.performanceIn(0, 2*s), &run.Pace{P50: 5, P99: 5, Throughput: 1, N: 2})
	assertEqual(t, "an empty period", rec.performanceIn(s, s), nil)
}

func TestRejectedOrIneffectivePlannedActionIsReportedWithItsCause(t *testing.T) {
	for _, tt := range []struct {
		verified run.Bit
		rejected string
		want     finding
	}{
		{run.EffectVerified, "", finding{}},
		{run.EffectAbsent, "busy", finding{run.ActionRejected, "the store rejected an action: a2 exec: busy"}},
		{run.EffectAbsent, "", finding{run.ActionUnverified, "an action had no effect: a2 exec: exit 1"}},
		{run.EffectUnmeasured, "", finding{run.ActionUnverified, "an action could not be verified: a2 exec: exit 1"}},
	} {
		got := findUnverifiedAction([]run.Action{
			{ID: "a1", Verified: run.EffectVerified},
			{ID: "a2", Kind: plan.Exec, Verified: tt.verified, Rejected: tt.rejected, Why: "exit 1"},
		})
		assertEqual(t, string(tt.verified), got, tt.want)
	}
}

// The store may stall while a node is down, an action is running, or the membership is changing.
func TestStoreMayBeUnavailableDuringNodeDowntimeActionsAndMembershipChanges(t *testing.T) {
	node := func(at int64, what run.EventType) run.Event { return run.Event{T: at, Type: what, Node: "n1"} }
	action := func(at int64, what run.EventType) run.Event { return run.Event{T: at, Type: what, Fix: "a1"} }
	member := func(at int64, kind string) run.Event {
		return run.Event{T: at, Type: run.MemberChanged, Node: "n1", Kind: kind}
	}
	const end = 10
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   []run.Span
	}{
		{"a restart", []run.Event{node(1, run.NodeExited), node(3, run.NodeReady)}, []run.Span{{Start: 1, End: 3}}},
		{"two exits", []run.Event{node(1, run.NodeExited), node(3, run.NodeExited)}, []run.Span{{Start: 1, End: end}}},
		{"an exit at the end", []run.Event{node(end, run.NodeExited)}, []run.Span{}},
		{"a first start", []run.Event{node(1, run.NodeStarted), node(2, run.NodeReady)}, nil},
		{"an action", []run.Event{action(1, run.ActionStarted), action(3, run.ActionEnded)}, []run.Span{{Start: 1, End: 3}}},
		{"a join", []run.Event{member(1, run.MemberJoining), member(3, run.MemberJoined)}, []run.Span{{Start: 1, End: 3}}},
		{
			"an exit after a removal",
			[]run.Event{member(1, run.MemberLeaving), member(3, run.MemberRemoved), node(4, run.NodeExited)},
			[]run.Span{{Start: 1, End: 3}},
		},
		{"a removal after an exit", []run.Event{node(1, run.NodeExited), member(3, run.MemberRemoved)}, []run.Span{{Start: 1, End: 3}}},
		{"a node stays down", []run.Event{node(1, run.NodeExited), member(3, run.MemberDown)}, []run.Span{{Start: 1, End: end}}},
		{
			"a removed node exits while it joins again",
			[]run.Event{
				member(1, run.MemberRemoved), member(2, run.MemberJoining), node(3, run.NodeExited),
				member(4, run.MemberJoined),
			},
			[]run.Span{{Start: 2, End: 4}, {Start: 3, End: end}},
		},
	} {
		rec := &record{events: tt.events}
		assertEqual(t, tt.name, rec.unavailablePeriods(end), tt.want)
	}
}

func TestRunPassesOnlyIfTheTriggerOfAnActionFired(t *testing.T) {
	fired := run.Trigger{When: "call of f on n1", At: 6100 * ms, Node: "n1", Event: "call of f"}
	expired := run.Trigger{When: "call of f on n1", Why: "it did not occur"}
	for _, tt := range []struct {
		trigger run.Trigger
		events  []run.Event
		reason  run.Reason
		why     string
	}{
		{fired, []run.Event{
			{T: 6100 * ms, Type: run.TriggerFired, Node: "n1", Data: run.Pack(fired)},
			{T: 6101 * ms, Type: run.ActionStarted},
			{T: 6200 * ms, Type: run.ActionEnded, Bit: run.EffectVerified},
		}, run.AllChecksPassed, ""},
		{fired, []run.Event{
			{T: 6100 * ms, Type: run.TriggerFired, Node: "n1", Data: run.Pack(fired)},
			{T: 6101 * ms, Type: run.ActionStarted},
			{T: 6200 * ms, Type: run.ActionEnded, Bit: run.EffectAbsent, Text: "n1 still leads"},
		}, run.ActionUnverified, "had no effect"},
		{
			expired,
			[]run.Event{{T: 7000 * ms, Type: run.TriggerExpired, Text: "never fired", Data: run.Pack(expired)}},
			run.ActionUnverified, "never started: a1 leader.move: never fired",
		},
	} {
		st := newHealthyRun()
		when := &plan.Trigger{On: "n1", Function: "f"}
		st.plan.Actions = []plan.Action{{ID: "a1", Kind: plan.LeaderMove, At: 6 * time.Second, When: when}}
		for _, e := range tt.events {
			e.Fix, e.Kind = "a1", plan.LeaderMove
			st.addEvent(e)
		}
		res := mustJudge(t, st.files(t))
		if res.Reason != tt.reason || !strings.Contains(res.Why, tt.why) {
			t.Errorf("%s (%s), want %s (%s)", res.Reason, res.Why, tt.reason, tt.why)
		}
		if diff := cmp.Diff(&tt.trigger, res.Actions[0].Trigger); diff != "" {
			t.Error(diff)
		}
	}
}

func TestTheTriggerOfAnActionExcusesItsNodeOnlyWhileItBlocksIt(t *testing.T) {
	rec := recordEndingAt(20 * s)
	rec.events = []run.Event{
		{T: 5 * s, Type: run.TriggerFired, Fix: "a1", Node: "n1"},
		{T: 6 * s, Type: run.TriggerFired, Fault: "f1", Node: "n2"},
		{T: 9 * s, Type: run.ActionEnded, Fix: "a1", Measured: map[string]any{run.HeldKey: float64(2 * s)}},
		{T: 10 * s, Type: run.ActionEnded, Fix: "a2"},
	}
	want := run.Span{Start: 5*s - faultTimeSlackNanos, End: 7*s + faultTimeSlackNanos}
	if holds := rec.findActiveFaults(); len(holds) != 1 || holds[0].Span != want || holds[0].site.Nodes[0] != "n1" {
		t.Errorf("got %+v, want n1 during %+v", holds, want)
	}
}
