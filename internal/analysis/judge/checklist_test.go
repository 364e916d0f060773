package judge

import (
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestListedCheckThatWasNotMadeForbidsAPass(t *testing.T) {
	type events = []run.Event
	catchUp := func(n1 run.ReplicaCatchUp) run.Event {
		n1.Node = "n1"
		return run.Event{Type: run.CatchUpEnded, Data: run.Pack(run.CatchUpData{Replicas: []run.ReplicaCatchUp{n1}})}
	}
	caughtUp := catchUp(run.ReplicaCatchUp{Outcome: run.ReplicaCaughtUp})
	constant := catchUp(run.ReplicaCatchUp{Outcome: run.ReplicaNotChecked, NeverMoved: true})
	reads := func(d run.ReplicaReadsData) events {
		return events{caughtUp, {Type: run.ReplicasRead, Data: run.Pack(d)}}
	}
	noHash := run.Event{Type: run.ReplicaState, Node: "n2", Text: "timeout"}

	for _, tt := range []struct {
		name, listed string
		events       events
		want         run.Reason
	}{
		{"caught up", run.CheckCatchUp, events{caughtUp}, run.AllChecksPassed},
		{"no wait", run.CheckCatchUp, nil, run.CheckMissed},
		{"constant position", run.CheckCatchUp, events{constant}, run.CheckMissed},
		{"no hash", run.CheckStateHash, events{caughtUp, noHash}, run.CheckMissed},
		{"no hash, and never had one", run.CheckCatchUp, events{caughtUp, noHash}, run.AllChecksPassed},
		{"read", run.CheckReplicaReads, reads(run.ReplicaReadsData{}), run.AllChecksPassed},
		{"no reply", run.CheckReplicaReads, reads(run.ReplicaReadsData{Replicas: []run.ReplicaReads{{Error: "EOF"}}}), run.CheckMissed},
		{"not read", run.CheckReplicaReads, events{caughtUp}, run.CheckMissed},
		{"converging", run.CheckReplicaReads, reads(run.ReplicaReadsData{DifferingKeys: 1, StillConverging: true}), run.CheckMissed},
		{"different", run.CheckReplicaReads, reads(run.ReplicaReadsData{DifferingKeys: 1}), run.ReplicasDiffer},
		{"a worker crashed", "", events{{Type: run.Note, Kind: run.WorkerCrashNote, Node: "n1"}}, run.NodeEnded},
	} {
		st := newHealthyRun()
		list := run.Checklist{Checks: []run.ListedCheck{{Name: "durable"}, {Name: tt.listed, Nodes: []string{"n1", "n2"}}}}
		for _, e := range append(tt.events, run.Event{Type: run.ChecksListed, Data: run.Pack(list)}) {
			e.T = 27 * s
			st.addEvent(e)
		}
		judgetest.AssertEqual(t, tt.name, mustJudge(t, st.files(t)).Reason, tt.want)
	}
}

func TestListedCheckOfTheWorkloadNeedsEvidence(t *testing.T) {
	j := judgement{rec: &record.Record{}, checks: []run.Check{
		{Name: "expires", Verdict: run.NotChecked, Why: "not listed"},
		{Name: "durable", Verdict: run.NotChecked, Why: "no evidence"},
	}}
	j.rec.Testbed.Checklist.Checks = []run.ListedCheck{{Name: "durable"}}
	judgetest.AssertEqual(t, "reason", j.reviewChecklist().DescribeMissed(),
		"durable could not be checked: no evidence")
}

func TestStaleFollowerReadsAreReportedWithTheirRemedy(t *testing.T) {
	const counted = "; 1 of 5 follower reads were stale or wrong; to fail on them, "
	const declare = "set target.guarantees.consistency: linearizable"
	reads := &run.ReplicaReadsData{Replicas: []run.ReplicaReads{{Answered: 2, Stale: 1}, {Answered: 3}}}
	for _, tt := range []struct {
		program *plan.Program
		load    plan.Load
		want    string
	}{
		{nil, plan.Load{Endpoints: "leader"}, ", through the leader" + counted +
			"set workload.endpoints: any, and expect linearizable"},
		{&plan.Program{}, plan.Load{Endpoints: "any"}, counted + declare},
		{&plan.Program{}, plan.Load{Endpoints: "n1", LimitsGuarantee: true}, ", through n1" + counted + "remove workload.endpoints"},
	} {
		rec := record.Record{Plan: plan.Plan{Target: plan.Target{Program: tt.program}, Load: tt.load}}
		rec.Testbed.ReplicaReads = reads
		judgetest.AssertEqual(t, "line", countFollowerReads(&rec, nil).Suffix(), tt.want)
	}
}
