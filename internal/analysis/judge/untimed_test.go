package judge

import (
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// missedWrite returns a write, and a later read on n2 that finds its key absent.
func missedWrite(key string, writeID, readID int64, readPhase string) []history.Op {
	return []history.Op{
		{ID: writeID, Key: key, Kind: history.Put, Value: new("v1"), Outcome: history.OK, Call: 1, Return: 2},
		{ID: readID, Key: key, Kind: history.Get, Phase: readPhase, Node: "n2", Outcome: history.OK, Call: 3, Return: 4},
	}
}

func TestViolationThatOnlyUntimedRequestsShowNamesTheirSetting(t *testing.T) {
	follower := missedWrite("k1", 1, history.AuditIDBase+1, history.Background)
	oldLeader := missedWrite("k2", 2, history.OldLeaderIDBase+1, history.Background)
	canary := missedWrite("k3", history.CanaryIDBase+1, 3, history.Final)
	ofLoad := missedWrite("k4", 4, 5, history.Final)
	own, promise := &plan.Program{}, &run.Guarantees{Consistency: run.Claim{Promised: run.PromisedYes}}

	for _, tt := range []struct {
		ops                   []history.Op
		program               *plan.Program
		guarantees            *run.Guarantees
		linearizable, durable string // a part of each finding's note
	}{
		{follower, own, promise, "replica n2 shows this; if followers may be stale, set workload.endpoints", ""},
		{follower, nil, promise, "target.config", ""},
		{oldLeader, own, promise, "old leader n2 shows this; it counts because target.guarantees.consistency", ""},
		{oldLeader, own, nil, "to allow stale reads", ""},
		{canary, own, nil, "workload.canaries", "durability: none"},
		{append(canary, ofLoad...), own, nil, "", ""},
		{missedWrite("k5", 6, history.AuditIDBase+1, history.Audit), own, promise, "", ""},
	} {
		rec := &record.Record{}
		rec.Plan.Target.Program = tt.program
		rec.Manifest.Target.Guarantees = tt.guarantees
		rec.Checker = checkers.NewKeyValueChecker(checkers.Input{Plan: &rec.Plan, Manifest: &rec.Manifest})
		defer rec.Checker.Close()
		for i, op := range tt.ops {
			op.Client = i
			rec.Checker.Add(&op)
		}

		found, err := rec.Checker.Findings(t.Context(), checker.Options{})
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []string{tt.linearizable, tt.durable} {
			got := withUntimedRequestNote(rec, found[i])
			if (got.Hint == "") != (want == "") || !strings.Contains(got.Why, want) {
				t.Errorf("%s, want the note %q", got.Why, want)
			}
		}
	}
}

func TestReplicasAreEqualOnlyIfTheyAnsweredFromTheirOwnCopies(t *testing.T) {
	for _, tt := range []struct {
		reads           run.ReplicaReadsData
		verdict, ending string
	}{
		{run.ReplicaReadsData{}, "ok", ""},
		{run.ReplicaReadsData{MayBeForwarded: true}, run.NotChecked, "same answers on 9 keys, but followers may forward reads"},
		{run.ReplicaReadsData{MayBeForwarded: true, DifferingKeys: 2, DifferingCanaries: 1, Example: "k1"}, "diverged", "k1"},
		{run.ReplicaReadsData{DifferingKeys: 2, MayBeCached: true}, "unknown", "workload.endpoints: leader"},
		{run.ReplicaReadsData{DifferingKeys: 2, DifferingCanaries: 2}, "diverged", "(workload.canaries)"},
	} {
		tt.reads.Replicas = []run.ReplicaReads{{ComparedKeys: 9}, {ComparedKeys: 9}}
		got := compareReadData(&record.Record{}, &tt.reads, false)
		if got.Verdict != tt.verdict || !strings.HasSuffix(got.Why, tt.ending) {
			t.Errorf("%s: %s; want %s: … %s", got.Verdict, got.Why, tt.verdict, tt.ending)
		}
	}
}

func TestStaleReadsOfAnOldLeaderAreCountedWithTheirRemedy(t *testing.T) {
	read := history.Op{ID: history.OldLeaderIDBase, Phase: history.Unchecked}
	rec := &record.Record{}
	rec.History.SetAside.Reads = []history.Op{read, read}
	judgetest.AssertEqual(t, "note", countFollowerReads(rec, []history.Op{read}).Note(),
		"1 of 2 reads of an old leader were stale or wrong; to fail on them, expect linearizable")
}

func TestFollowerReadsAreLeftOutIfNoneWasAnswered(t *testing.T) {
	judgetest.AssertEqual(t, "counts", countFollowerReads(&record.Record{}, nil), nil)
}
