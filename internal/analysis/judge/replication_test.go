package judge

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestReplicaDecidesTheRunAlthoughTheClientsRecovered(t *testing.T) {
	for _, tt := range []struct {
		name    string
		outcome run.ReplicaOutcome
		failure func(*run.FailureData)
		want    string // the verdicts of the run, of "recovers" and of the replicas
	}{
		{"caught up", run.ReplicaCaughtUp, nil, "pass pass ok"},
		{"not checked", run.ReplicaNotChecked, nil, "pass pass not_checked"},
		{"position lost", run.ReplicaUnknown, nil, "inconclusive pass unknown"},
		{"stuck", run.ReplicaStuck, func(*run.FailureData) {}, "fail fail stuck"},
		{"in a busy loop", run.ReplicaStuck, func(d *run.FailureData) { d.CPUWait = new(1.7) }, "fail fail stuck"},
		{
			"on a busy host", run.ReplicaStuck, func(d *run.FailureData) { d.CPUWait, d.ForeignCPU = new(0.9), 0.9 },
			"inconclusive inconclusive unknown",
		},
		{"starved", run.ReplicaStuck, func(d *run.FailureData) { d.StolenCPU = 0.9 }, "inconclusive inconclusive unknown"},
		{"slow", run.ReplicaCatchingUp, func(d *run.FailureData) { d.StillCatchingUp = true }, "inconclusive inconclusive unknown"},
	} {
		st := newHealthyRun()
		st.plan.Expect = []plan.Expectation{{Text: "recovers"}}
		data := run.CatchUpData{Replicas: []run.ReplicaCatchUp{{Node: "n1", Outcome: tt.outcome, Why: "has a reason"}}}
		st.addEvent(run.Event{T: 27 * s, Type: run.CatchUpEnded, Data: run.Pack(data)})
		if tt.failure != nil {
			addUnreadyFollower(st, func(d *run.FailureData) {
				d.Stage = run.StageCatchUp
				tt.failure(d)
			})
		}

		res := mustJudge(t, st.files(t))
		got := fmt.Sprint(res.Verdict, " ", res.Expectations[0].Verdict, " ", res.Replication.Verdict)
		judgetest.AssertEqual(t, tt.name, got, tt.want)
		if res.Verdict == run.Fail {
			judgetest.AssertEqual(t, tt.name+": reason", res.Expectations[0].Reason, run.NotRecovered)
			judgetest.AssertEqual(t, tt.name+": explained",
				strings.HasPrefix(res.Expectations[0].Why, "the clients recovered"), true)
		}
	}
}
