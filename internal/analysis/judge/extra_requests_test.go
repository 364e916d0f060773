package judge

import (
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/extras"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestAbsentKeyIsNoViolationIfTheCanariesMayHaveDisplacedIt(t *testing.T) {
	absent := missedWrite("k1", 1, 2, history.Final)
	invented := missedWrite("k2", 3, 4, history.Final)
	invented[1].Result = new("v9")

	for _, tt := range []struct {
		name  string
		ops   []history.Op
		drops *run.KeyDropsData
		want  checker.Verdict
	}{
		{"keeps its keys", absent, nil, checker.Illegal},
		{"only expires keys", absent, &run.KeyDropsData{Canaries: 1}, checker.Illegal},
		{"evicts keys", absent, &run.KeyDropsData{Canaries: 1, MayEvict: true}, checker.Unknown},
		{"also invents a value", append(absent, invented...), &run.KeyDropsData{MayEvict: true}, checker.Illegal},
	} {
		rec := &record.Record{}
		rec.Testbed.KeyDrops = tt.drops
		rec.Checker = checkers.NewKeyValueChecker(checkers.Input{Plan: &rec.Plan, Manifest: &rec.Manifest})
		for i, op := range tt.ops {
			op.Client = i
			rec.Checker.Add(&op)
		}

		found, err := rec.Checker.Findings(t.Context(), checker.Options{})
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range found[:2] {
			judgetest.AssertEqual(t, tt.name+": "+f.Name, extras.DoubtEvictedKeys(rec, f).Verdict, tt.want)
		}

		for _, other := range []checker.Finding{
			{Name: checker.Linearizable, Verdict: checker.OK},
			{Name: "revisions", Verdict: checker.Illegal},
		} {
			judgetest.AssertEqual(t, tt.name+": "+other.Name, extras.DoubtEvictedKeys(rec, other), other)
		}

		consistency, durability := extras.KeyValueResults(rec, rec.Checker.(checkers.RegisterChecker))
		judgetest.AssertEqual(t, tt.name+": consistency", consistency.Verdict, tt.want)
		judgetest.AssertEqual(t, tt.name+": lost", durability.Lost != nil, tt.want == checker.Illegal)
		rec.Checker.Close()
	}
}

func TestWritesThatTheCanariesCrowdedOutCountInNoMetric(t *testing.T) {
	rec := judgetest.NewBareRecord(t)
	rec.Testbed.Load = &run.LoadData{Extra: &run.ExtraRequests{StoreWasFull: true, CrowdedOut: []int64{2}}}
	for id := range int64(3) {
		rec.AddOp(&history.Op{ID: id, Kind: history.Put, Outcome: history.Unknown, Error: "507"})
	}

	judgetest.AssertEqual(t, "measured operations", rec.MeasuredOps.Len(), 2)
	if warnings := extras.CanaryWarnings(rec); len(warnings) != 1 || !strings.Contains(warnings[0], "1 refused write;") {
		t.Errorf("warnings %q, want one that counts the refused write", warnings)
	}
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
		})
	}

	lagging := compare(run.ReplicaReads{LacksWrites: true})
	judgetest.AssertEqual(t, "lack writes", lagging.LackWrites, []string{"n3"})
	if lagging.Verdict != "unknown" || !strings.HasPrefix(lagging.Why, "n3 lacks acknowledged writes") {
		t.Errorf("%s: %s", lagging.Verdict, lagging.Why)
	}
	judgetest.AssertEqual(t, "not compared", compare(run.ReplicaReads{}).NotCompared, []string{"n3"})

	unread := &run.ReplicaReadsData{Replicas: []run.ReplicaReads{{Node: "n1", HasNoPosition: true}}}
	judgetest.AssertEqual(t, "none was read", compareReadData(&record.Record{}, unread).NotCompared, nil)
}

func TestCanariesThatACacheDroppedAreNoDifferenceBetweenReplicas(t *testing.T) {
	for differingKeys, want := range map[int]string{2: "ok", 3: "diverged"} {
		rec := &record.Record{}
		rec.Testbed.KeyDrops = &run.KeyDropsData{Canaries: 2}
		got := compareReadData(rec, &run.ReplicaReadsData{
			DifferingKeys:     differingKeys,
			DifferingCanaries: 2,
			Replicas:          []run.ReplicaReads{{ComparedKeys: 9}, {ComparedKeys: 9}},
		})
		judgetest.AssertEqual(t, "verdict", got.Verdict, want)
	}
}
