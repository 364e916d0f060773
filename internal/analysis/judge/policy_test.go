package judge

import (
	"slices"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestFailureIsInconclusiveIfHostSecurityPolicyMayHaveCausedIt(t *testing.T) {
	const text = "the AppArmor profile p denied an access"
	denied := func(at int64, nodes bool) runEdit {
		data := run.DenialData{Policy: "AppArmor", Nodes: nodes}
		return withEvent(run.Event{T: at, Type: run.PolicyDenied, Text: text, Data: run.Pack(data)})
	}
	var (
		node, tool = true, false
		down       = withNodeNotReady("n1", "is not ready")
		check      = withExpectation("check sum")
	)
	refusals := func(st *fakeRun) {
		withExpectation("errors during f1 < 1%")(st)
		st.setOutcomes(6*s, 7*s, history.Fail, ms, "permission denied")
	}
	for _, tt := range []struct {
		name  string
		edits []runEdit
		want  run.Reason
	}{
		{"the run passes", []runEdit{denied(6*s, node)}, run.AllChecksPassed},
		{"a denied node stays down", []runEdit{down, denied(6*s, node)}, run.HostPolicy},
		{"the node tolerated a denial at its start", []runEdit{down, denied(-s, node)}, run.NotRecovered},
		{"a node stays down, and the load tool was denied", []runEdit{down, denied(6*s, tool)}, run.NotRecovered},
		{"a denied check fails", []runEdit{withCheckExitCode(1), check, denied(13*s, tool)}, run.HostPolicy},
		{
			"a check fails, and the load tool was denied",
			[]runEdit{withCheckExitCode(1), check, denied(s, tool)},
			run.CheckFailed,
		},
		{"slow without errors", []runEdit{withExpectation("p99(put) during f1 < 10ms"), denied(6*s, node)}, run.ExpectationMissed},
		{"errors, and a node was denied", []runEdit{refusals, denied(6*s, node)}, run.HostPolicy},
		{"errors, and the load tool was denied", []runEdit{refusals, denied(6*s, tool)}, run.ExpectationMissed},
		{"errors, and a node was denied at its start", []runEdit{refusals, denied(-s, node)}, run.ExpectationMissed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			st := newHealthyRun()
			st.enableStallRecording()
			withExpectation("linearizable")(st)
			for _, apply := range tt.edits {
				apply(st)
			}
			res := mustJudge(t, st.files(t))
			excused := tt.want == run.HostPolicy
			if res.Reason != tt.want || excused != (res.Verdict == run.Inconclusive) {
				t.Errorf("%s, %s: %s; want %s", res.Verdict, res.Reason, res.Why, tt.want)
			}
			if slices.Contains(res.Warnings, text) == excused {
				t.Errorf("warnings: %q", res.Warnings)
			}
			if excused && slices.ContainsFunc(res.Checks, func(c run.Check) bool { return c.Verdict == run.Fail }) {
				t.Errorf("a check still fails: %+v", res.Checks)
			}
		})
	}
}
