package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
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

func TestPlannedActionIsReportedWithItsTimesOutcomeAndClientErrors(t *testing.T) {
	aborted := judgetest.OpSentWhenDue(history.Put, history.Fail, 2*s, 2*s+ms)
	aborted.Error = history.ErrAborted.Error()
	rec := judgetest.NewBareRecord(t,
		judgetest.AckedPut(0, 0, ms),
		judgetest.OpSentWhenDue(history.Put, history.Fail, 2*s-1, 2*s+ms), // due before the action
		judgetest.OpSentWhenDue(history.Put, history.Fail, 2*s, 2*s+ms),
		aborted,
		judgetest.AckedPut(3*s, 3*s, 3*s+ms),
		judgetest.AckedPut(3*s, 3*s, 3*s+2*ms),
		judgetest.AckedPut(3*s, 3*s, 3500*ms), // succeeds, but only after the timeout
		judgetest.OpSentWhenDue(history.Put, history.Fail, 4*s, 4*s+ms), // due after the action
	)
	rec.Plan.Load.Timeout = 100 * time.Millisecond
	rec.Plan.Actions = []plan.Action{
		{ID: "a1", Kind: plan.Exec, At: time.Second, For: 2 * time.Second},
		{ID: "a2", Kind: plan.LeaderMove, At: 9 * time.Second},
	}
	rec.Events = []run.Event{
		{T: 2 * s, Type: run.ActionStarted, Fix: "a1", Nodes: []string{"n1"}},
		{
			T: 3 * s, Type: run.ActionEnded, Fix: "a1", Nodes: []string{"n2"}, Bit: run.EffectAbsent, Text: "exit 1",
			Measured: map[string]any{"code": 1, run.RejectedKey: "busy"},
		},
		{T: 5 * s, Type: run.Note, Fix: "a1"},
	}
	baseline := performanceIn(rec, 0, s)
	judgetest.AssertEqual(t, "actions", actionResults(rec, []run.Phase{{Name: "baseline", End: s}}), []run.Action{
		{
			ID: "a1", Kind: plan.Exec, Start: 2 * s, Done: 3 * s, End: 4 * s, Nodes: []string{"n2"},
			Requested: map[string]any{}, Measured: map[string]any{"code": 1}, Verified: run.EffectAbsent, Why: "exit 1",
			Rejected: "busy", Before: baseline, During: performanceIn(rec, 2*s, 4*s), Errors: 2,
		},
		{
			ID: "a2", Kind: plan.LeaderMove, Start: 9 * s, End: 9 * s, Nodes: []string{}, Requested: map[string]any{},
			Measured: map[string]any{}, Verified: run.EffectUnmeasured, Why: "the run ended first", Before: baseline,
		},
	})
}

func TestLatencyAndThroughputOfAPeriodIgnoreOperationsOutsideIt(t *testing.T) {
	rec := judgetest.NewBareRecord(t, judgetest.AckedPut(0, 0, 5), judgetest.AckedPut(s, s, s+5),
		judgetest.AckedPut(2*s, 2*s, 3*s))
	judgetest.AssertEqual(t, "two seconds", performanceIn(rec, 0, 2*s), &run.Pace{P50: 5, P99: 5, Throughput: 1, N: 2})
	judgetest.AssertEqual(t, "an empty period", performanceIn(rec, s, s), nil)
}

func TestRejectedOrIneffectivePlannedActionIsReportedWithItsCause(t *testing.T) {
	for _, tt := range []struct {
		verified run.Bit
		rejected string
		want     findings.Finding
	}{
		{run.EffectVerified, "", findings.Finding{}},
		{
			run.EffectAbsent, "busy",
			findings.Finding{Reason: run.ActionRejected, Why: "the store rejected an action: a2 exec: busy"},
		},
		{
			run.EffectAbsent, "",
			findings.Finding{Reason: run.ActionUnverified, Why: "an action had no effect: a2 exec: exit 1"},
		},
		{
			run.EffectUnmeasured, "",
			findings.Finding{Reason: run.ActionUnverified, Why: "an action could not be verified: a2 exec: exit 1"},
		},
	} {
		got := findUnverifiedAction([]run.Action{
			{ID: "a1", Verified: run.EffectVerified},
			{ID: "a2", Kind: plan.Exec, Verified: tt.verified, Rejected: tt.rejected, Why: "exit 1"},
		})
		judgetest.AssertEqual(t, string(tt.verified), got, tt.want)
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
	rec := judgetest.RecordEndingAt(20 * s)
	rec.Events = []run.Event{
		{T: 5 * s, Type: run.TriggerFired, Fix: "a1", Node: "n1"},
		{T: 6 * s, Type: run.TriggerFired, Fault: "f1", Node: "n2"},
		{T: 9 * s, Type: run.ActionEnded, Fix: "a1", Measured: map[string]any{run.HeldKey: float64(2 * s)}},
		{T: 10 * s, Type: run.ActionEnded, Fix: "a2"},
	}
	want := run.Span{Start: 5*s - record.FaultTimeSlackNanos, End: 7*s + record.FaultTimeSlackNanos}
	if holds := rec.FindActiveFaults(); len(holds) != 1 || holds[0].Span != want || holds[0].Site.Nodes[0] != "n1" {
		t.Errorf("got %+v, want n1 during %+v", holds, want)
	}
}
