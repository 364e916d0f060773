package judge

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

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
		{"verified", run.Event{Bit: run.BitYes}, run.Held, ""},
		{"no effect", run.Event{Bit: run.BitNo, Text: "n2 is the leader already"}, run.ActionNotSeen, "already"},
		{"unknown", run.Event{Bit: run.BitUnmeasured, Text: "timed out"}, run.ActionNotSeen, "timed out"},
		{
			"rejected",
			run.Event{Bit: run.BitNo, Measured: map[string]any{run.RejectedKey: "unhealthy cluster"}},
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
		if res.Reason != tt.reason || !strings.Contains(res.Why, tt.why) || passed != (tt.reason == run.Held) {
			t.Errorf("%s: %s (%s), expectation passed: %v; want %s", tt.name, res.Reason, res.Why, passed, tt.reason)
		}
		if a := res.Actions[0]; a.Start != 6100*ms || a.Done != 6200*ms || a.End != 7100*ms || a.During.N == 0 {
			t.Errorf("%s: %+v", tt.name, a)
		}
	}
}

func TestRemovedNodeCountsAsDownOnlyUntilRemoval(t *testing.T) {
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
			got = append(got, [2]int64{s.start, s.end})
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s: %s", tt.name, diff)
		}
	}
}
