package experiment

import (
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestSnapshotCountsOnlyIfANodeLogsOne(t *testing.T) {
	for line, want := range map[string]bool{
		"[INFO] snapshot: creating new snapshot: path=/data/1":       true,
		`{"level":"info","msg":"saved snapshot to disk"}`:            true,
		"Installed remote snapshot":                                  true,
		"Snapshotting: 0x100 to /data/snapshot.100":                  true,
		`{"msg":"starting","snapshot-count":10000}`:                  false,
		"[ERROR] error creating snapshot: disk full":                 false,
		"no snapshot found; restoring from a snapshot is not needed": false,
	} {
		logs := fstest.MapFS{"nodes/n1/stderr.log": {Data: []byte(line)}}
		if got := findLoggedSnapshot(logs); got != run.SightingOf(want) {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestDeletesAndChangesOfMembersCountOnlyIfTheySucceeded(t *testing.T) {
	for _, tt := range []struct {
		workload string
		deletes  run.Ops
		verified run.Bit
		want     run.RareWork
	}{
		{"", run.Ops{OK: 1}, run.EffectVerified, run.RareWork{Delete: run.Seen, MemberChange: run.Seen}},
		{"", run.Ops{Fail: 1}, run.EffectAbsent, run.RareWork{Delete: run.NotSeen, MemberChange: run.NotSeen}},
		{"lease", run.Ops{}, run.EffectVerified, run.RareWork{MemberChange: run.Seen}},
	} {
		rec := &record.Record{Fsys: fstest.MapFS{}, Plan: plan.Plan{Load: plan.Load{Kind: tt.workload}}}
		res := &run.Result{
			Phases:  []run.Phase{{Ops: map[string]run.Ops{"delete": tt.deletes}}},
			Actions: []run.Action{{Kind: plan.MemberAdd, Verified: tt.verified}},
		}
		if got := FindRareWork(rec, res); got != tt.want {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}
