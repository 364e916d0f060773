package judge

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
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
		{"errors in the baseline of a met limit", withExpectation("p99 in recovery < 9x baseline"), 2 * s, run.TestbedBroken},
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

// judgementWithProxyError returns the judgement of a load that ends at 40 s, with a fault from 20 s to 30 s.
func judgementWithProxyError(t *testing.T, at int64) *judgement {
	rec := judgetest.NewBareRecord(t)
	rec.Events = []run.Event{
		{T: at, Type: run.ProxyReport, Data: run.Pack(run.ProxyData{Errors: 1})},
		{T: 40 * s, Type: run.LoadEnded},
	}
	return &judgement{rec: rec, res: &run.Result{Faults: []run.Fault{{Start: 20 * s, End: 30 * s}}}}
}

func TestProxyErrorDuringAFaultExcusesAStormButNoMissingTimeout(t *testing.T) {
	for _, tt := range []struct {
		kind    expect.Kind
		errorAt int64
		want    run.Reason
	}{
		{expect.NoRetryStorm, 25 * s, run.TestbedBroken},
		{expect.NoRetryStorm, s, ""},
		{expect.MajorityStalls, 25 * s, run.TestbedBroken},
		{expect.LimitsReached, 25 * s, run.TestbedBroken},
		{expect.CallsTimeOut, 25 * s, ""},
	} {
		j := judgementWithProxyError(t, tt.errorAt)
		j.doubts = j.doubtProxies()
		planned := record.Expectation{Expression: expect.Expression{Kind: tt.kind}}

		ifMissed, ifMet := j.doubtsAboutExpectation(planned)
		judgetest.AssertEqual(t, fmt.Sprint(tt), []run.Reason{ifMissed.Reason, ifMet.Reason}, []run.Reason{tt.want, ""})
	}
}
