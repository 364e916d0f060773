package nodemetrics

import (
	"fmt"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// recordOfTwoReplicas returns a run in which n1 caught up, and n2 has the given positions and outcome.
func recordOfTwoReplicas(t *testing.T, positions string, outcome run.ReplicaOutcome) *record.Record {
	samples := append(positionsEachSecond("n1", "1/1"), positionsEachSecond("n2", positions)...)
	rec := &record.Record{Nodes: replicasNamed("n1", "n2"), Fsys: judgetest.TelemetryOf(t, samples...)}
	rec.Plan.Target = plan.Target{Kind: "kvserver", Nodes: 2}
	rec.Testbed.CatchUp = &run.CatchUpData{Replicas: []run.ReplicaCatchUp{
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
		got := AssessReplication(recordOfTwoReplicas(t, tt.positions, tt.outcome), faults)
		judgetest.AssertEqual(t, tt.positions+" "+string(tt.outcome), got.Verdict+": "+got.Why, tt.want)
	}
}

func TestReplicasWithoutPositionsAreNotChecked(t *testing.T) {
	all := func(outcome run.ReplicaOutcome, count int) func(*record.Record) {
		return func(rec *record.Record) {
			rec.Testbed.CatchUp.Replicas = nil
			for i := range count {
				replica := run.ReplicaCatchUp{Node: fmt.Sprint("n", i+1), Outcome: outcome, Why: "is silent"}
				rec.Testbed.CatchUp.Replicas = append(rec.Testbed.CatchUp.Replicas, replica)
			}
		}
	}
	for want, change := range map[string]func(*record.Record){
		"set target.position to see if one stays behind": func(rec *record.Record) {
			rec.Plan.Target.Program = &plan.Program{}
		},
		"the run did not record their final positions": func(rec *record.Record) { rec.Testbed.CatchUp = nil },
		"no two nodes follow the same log":             all(run.ReplicaExempt, 2),
		"n1 is silent (also n2, n3 and n4)":            all(run.ReplicaNotChecked, 4),
		"n1 is silent (also 4 others)":                 all(run.ReplicaNotChecked, 5),
	} {
		rec := recordOfTwoReplicas(t, "", run.ReplicaCaughtUp)
		change(rec)
		got := AssessReplication(rec, nil)
		judgetest.AssertEqual(t, "line", got.Verdict+": "+got.Why, "not_checked: "+want)
	}

	single := &record.Record{Nodes: replicasNamed("n1")}
	judgetest.AssertEqual(t, "one replica", AssessReplication(single, nil), nil)
}

func TestReplicationLineAdmitsRareReadings(t *testing.T) {
	for gap, want := range map[float64]string{1e9: "", 3e9: ", with up to 3s between readings"} {
		samples := append(positionsEachSecond("n1", "1/1"), positionsEachSecond("n2", "1/1 2/2")...)
		samples[0].Values[run.ReplicationUnobserved] = gap
		rec := recordOfTwoReplicas(t, "", run.ReplicaCaughtUp)
		rec.Fsys = judgetest.TelemetryOf(t, samples...)
		judgetest.AssertEqual(t, "line", AssessReplication(rec, nil).Why, "2 kept up, at most 0 entries behind"+want)
	}
}
