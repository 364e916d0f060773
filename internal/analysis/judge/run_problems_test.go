package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
)

func TestStopThatTheHistoryDoesNotConfirmIsABugOfBrownout(t *testing.T) {
	const claim = "k0: operation 350 found the preloaded key absent"
	staleRead := func(r *fakeRun) { r.ops[300].Result = r.ops[5].Value }
	unreadKey := func(r *fakeRun) { r.ops = r.ops[:len(r.ops)-1] }
	unmeasuredFault := func(r *fakeRun) { r.removeEvents(run.FaultMeasured) }
	otherEnd := func(r *fakeRun) { r.removeEvents(run.ViolationFound) }
	interrupt := func(r *fakeRun) { r.addEvent(run.Event{T: 8 * s, Type: run.Interrupted}) }

	for _, tt := range []struct {
		name   string
		change func(*fakeRun)
		want   run.Reason
	}{
		{"a correct history", func(*fakeRun) {}, run.TestbedBroken},
		{"a fault that the stop cut short", unmeasuredFault, run.TestbedBroken},
		{"a violation", staleRead, run.NotLinearizable},
		{"an undecided check", unreadKey, run.Undecided},
		{"an early end for another reason", otherEnd, run.EndedEarly},
		{"an interrupt", interrupt, run.WasInterrupted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newHealthyRun()
			data := run.ViolationData{Op: 350, OpReturnedAt: 7 * s, DetectedAt: 7*s + ms}
			r.addEvent(run.Event{T: 7*s + 3*ms, Type: run.ViolationFound, Text: claim, Data: run.Pack(data)})
			r.event(run.RunEnded).Text = "stopped"
			tt.change(r)

			res := mustJudge(t, r.files(t))
			isBug := tt.want == run.TestbedBroken
			judgetest.AssertEqual(t, "reason", res.Reason, tt.want)
			judgetest.AssertEqual(t, "names brownout", strings.Contains(res.Why, "a bug of brownout"), isBug)
			judgetest.AssertEqual(t, "quotes the claim", strings.Contains(res.Why, claim), isBug)
			judgetest.AssertEqual(t, "remedy", strings.HasSuffix(res.Why, "--on-violation continue"), isBug)
		})
	}
}
