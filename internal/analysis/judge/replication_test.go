package judge

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// recordOfTwoReplicas returns a run in which n1 caught up, and n2 has the given positions and outcome.
func recordOfTwoReplicas(t *testing.T, positions string, outcome run.ReplicaOutcome) *record {
	samples := append(positionsEachSecond("n1", "1/1"), positionsEachSecond("n2", positions)...)
	rec := &record{nodes: replicasNamed("n1", "n2"), fsys: telemetryOf(t, samples...)}
	rec.plan.Target = plan.Target{Kind: "kvserver", Nodes: 2}
	rec.testbed.catchUp = &run.CatchUpData{Replicas: []run.ReplicaCatchUp{
		{Node: "n1", Outcome: run.ReplicaCaughtUp, ReachedAt: 10 * s},
		{Node: "n2", Outcome: outcome, Why: "has a reason", ReachedAt: 12 * s},
	}}
	return rec
}

func TestReplicationLineSaysWhoFellBehindHowFarAndUntilWhen(t *testing.T) {
	faults := []run.Fault{{Start: s, End: 4 * s}}
	for _, tt := range []struct {
		positions string
		outcome   run.ReplicaOutcome
		want      string
	}{
		{"1/1 2/1 3/3", run.ReplicaCaughtUp, "ok: 2 kept up, at most 1 entry behind"},
		{"1/1 2/1 3/1 3/3", run.ReplicaCaughtUp, "ok: n2 fell 2 entries behind, caught up at 4s"},
		{"1/1 2/1 3/1 4/1 5/1 6/6", run.ReplicaCaughtUp, "ok: n2 fell 4 entries behind, caught up 2s after the heal"},
		{"1/1 2/1 3/1 4/1 5/5 6/5 7/5 20/5 21/21", run.ReplicaCaughtUp, "ok: n2 fell 15 entries behind, caught up at 9s"},
		{"1/1 2/1 3/1 3/3 90/3 90/90", run.ReplicaCaughtUp, "ok: n2 fell 2 entries behind, caught up at 4s"},
		{"1/1 2/1 3/1 4/1", run.ReplicaCaughtUp, "ok: n2 fell 3 entries behind, caught up only after the load, at 12s"},
		{"", run.ReplicaCaughtUp, "ok: 2 had caught up at the end"},
		{"", run.ReplicaStuck, "stuck: n2 has a reason"},
		{"", run.ReplicaCatchingUp, "unknown: n2 has a reason, and was still advancing"},
		{"", run.ReplicaUnknown, "unknown: n2 has a reason"},
		{"", run.ReplicaNotChecked, "not_checked: n2 has a reason; 1 kept up, at most 0 entries behind"},
	} {
		got := recordOfTwoReplicas(t, tt.positions, tt.outcome).assessReplication(faults)
		assertEqual(t, tt.positions+" "+string(tt.outcome), got.Verdict+": "+got.Why, tt.want)
	}
}

func TestReplicasWithoutPositionsAreNotChecked(t *testing.T) {
	all := func(outcome run.ReplicaOutcome, count int) func(*record) {
		return func(rec *record) {
			rec.testbed.catchUp.Replicas = nil
			for i := range count {
				replica := run.ReplicaCatchUp{Node: fmt.Sprint("n", i+1), Outcome: outcome, Why: "is silent"}
				rec.testbed.catchUp.Replicas = append(rec.testbed.catchUp.Replicas, replica)
			}
		}
	}
	for want, change := range map[string]func(*record){
		"set target.position to see if one stays behind": func(rec *record) { rec.plan.Target.Program = &plan.Program{} },
		"the run did not record their final positions":   func(rec *record) { rec.testbed.catchUp = nil },
		"no two nodes follow the same log":               all(run.ReplicaExempt, 2),
		"n1 is silent (also n2, n3 and n4)":              all(run.ReplicaNotChecked, 4),
		"n1 is silent (also 4 others)":                   all(run.ReplicaNotChecked, 5),
	} {
		rec := recordOfTwoReplicas(t, "", run.ReplicaCaughtUp)
		change(rec)
		got := rec.assessReplication(nil)
		assertEqual(t, "line", got.Verdict+": "+got.Why, "not_checked: "+want)
	}

	single := &record{nodes: replicasNamed("n1")}
	assertEqual(t, "one replica", single.assessReplication(nil), nil)
}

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
		assertEqual(t, tt.name, got, tt.want)
		if res.Verdict == run.Fail {
			assertEqual(t, tt.name+": reason", res.Expectations[0].Reason, run.NotRecovered)
			assertEqual(t, tt.name+": explained", strings.HasPrefix(res.Expectations[0].Why, "the clients recovered"), true)
		}
	}
}

func TestReplicationLineAdmitsRareReadings(t *testing.T) {
	for gap, want := range map[float64]string{1e9: "", 3e9: ", with up to 3s between readings"} {
		samples := append(positionsEachSecond("n1", "1/1"), positionsEachSecond("n2", "1/1 2/2")...)
		samples[0].Values[run.ReplicationUnobserved] = gap
		rec := recordOfTwoReplicas(t, "", run.ReplicaCaughtUp)
		rec.fsys = telemetryOf(t, samples...)
		assertEqual(t, "line", rec.assessReplication(nil).Why, "2 kept up, at most 0 entries behind"+want)
	}
}
