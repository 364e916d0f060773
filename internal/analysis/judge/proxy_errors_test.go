package judge

import (
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
)

func TestFailureIsInconclusiveIfAnErrorOfTheProxyMayExplainIt(t *testing.T) {
	refusals := func(st *fakeRun) {
		withExpectation("errors during f1 < 1%")(st)
		st.setOutcomes(6*s, 7*s, history.Fail, ms, "connection reset")
	}
	for _, tt := range []struct {
		name    string
		edit    runEdit
		errorAt int64
		want    run.Reason
	}{
		{"the run passes", withExpectation("errors during f1 < 1%"), 6 * s, run.AllChecksPassed},
		{"errors at the same time", refusals, 6 * s, run.TestbedBroken},
		{"errors long after the proxy's", refusals, -3 * s, run.ExpectationMissed},
		{"errors long before the proxy's", refusals, 30 * s, run.ExpectationMissed},
		{"a node stays down", withNodeNotReady("n1", "is not ready"), 6 * s, run.TestbedBroken},
	} {
		st := newHealthyRun()
		st.enableStallRecording()
		tt.edit(st)
		data := run.ProxyData{Errors: 2, FirstError: "no ports"}
		withEvent(run.Event{T: tt.errorAt, Type: run.ProxyReport, Node: "n2", Data: run.Pack(data)})(st)

		res := mustJudge(t, st.files(t))
		excused := tt.want == run.TestbedBroken
		if res.Reason != tt.want || excused != (res.Verdict == run.Inconclusive) {
			t.Errorf("%s: %s, %s: %s; want %s", tt.name, res.Verdict, res.Reason, res.Why, tt.want)
		}
		message := res.Why
		if !excused {
			message = strings.Join(res.Warnings, "\n")
		}
		if !strings.Contains(message, "no ports") {
			t.Errorf("%s: the proxy's error is missing from %q", tt.name, message)
		}
	}
}
