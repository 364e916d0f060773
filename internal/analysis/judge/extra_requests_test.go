package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestWritesThatTheCanariesCrowdedOutCountInNoMetric(t *testing.T) {
	rec := judgetest.NewBareRecord(t)
	rec.Testbed.Load = &run.LoadData{Extra: &run.ExtraRequests{CrowdedOut: []int64{2}}}
	for id := range int64(3) {
		rec.AddOp(&history.Op{ID: id, Kind: history.Put, Outcome: history.Unknown, Error: "507"})
	}

	judgetest.AssertEqual(t, "measured operations", rec.MeasuredOps.Len(), 2)
}

// The load has 10 operations a second, and 4 clients for 20 s.
func TestThroughputThatAuditReadsCanExplainIsNotMissed(t *testing.T) {
	for auditTime, wantExcuse := range map[int64]bool{0: false, 15 * s: false, 17 * s: true} {
		j, expectation := newTwoPhaseJudgement(t, "throughput in run > 12.5/s", nil)
		j.rec.Plan.Load.Closed = true
		j.rec.AddOp(&history.Op{ID: history.AuditIDBase, Kind: history.Get, Phase: history.Audit, Return: auditTime})

		why := j.findAuditPauses(expectation, run.Fail).Why
		if strings.Contains(why, "workload.extra_reads") != wantExcuse {
			t.Errorf("%d ns of audit reads: excuse %q", auditTime, why)
		}
	}
}

func TestReplicaThatWasNotComparedIsNamed(t *testing.T) {
	compare := func(n3 run.ReplicaReads) run.Replicas {
		n3.Node = "n3"
		n3.HasNoPosition = true
		return compareReadData(&record.Record{}, &run.ReplicaReadsData{
			MayBeForwarded: true,
			Replicas:       []run.ReplicaReads{{ComparedKeys: 9}, {ComparedKeys: 9}, n3},
		}, false)
	}

	lagging := compare(run.ReplicaReads{LacksWrites: true})
	judgetest.AssertEqual(t, "lack writes", lagging.LackWrites, []string{"n3"})
	if lagging.Verdict != "unknown" || !strings.HasPrefix(lagging.Why, "n3 lacks acknowledged writes") {
		t.Errorf("%s: %s", lagging.Verdict, lagging.Why)
	}
	judgetest.AssertEqual(t, "not compared", compare(run.ReplicaReads{}).NotCompared, []string{"n3"})

	unread := &run.ReplicaReadsData{Replicas: []run.ReplicaReads{{Node: "n1", HasNoPosition: true}}}
	judgetest.AssertEqual(t, "none was read", compareReadData(&record.Record{}, unread, false).NotCompared, nil)
}

func TestCanariesThatACacheDroppedAreNoDifferenceBetweenReplicas(t *testing.T) {
	for differingKeys, want := range map[int]string{2: "ok", 3: "diverged"} {
		got := compareReadData(&record.Record{}, &run.ReplicaReadsData{
			DifferingKeys:     differingKeys,
			DifferingCanaries: 2,
			Replicas:          []run.ReplicaReads{{ComparedKeys: 9}, {ComparedKeys: 9}},
		}, true)
		judgetest.AssertEqual(t, "verdict", got.Verdict, want)
	}
}
