package judge

import (
	"fmt"
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// A run lists its checks before the load. A listed check that cannot be made at the end forbids a pass, because the
// damage that it should find may be the reason. Where the store is certainly the cause, as with a replica that left its
// leader, the run has recorded a failure instead.

// reviewChecklist returns the run's checklist, with the reason for each check that could not be made.
func (j *judgement) reviewChecklist() run.Checklist {
	list := run.Checklist{Checks: slices.Clone(j.rec.Testbed.Checklist.Checks)}
	for i, c := range list.Checks {
		list.Checks[i].Missed = j.whyMissed(c)
	}
	return list
}

func (j *judgement) whyMissed(c run.ListedCheck) string {
	switch {
	case c.Nodes == nil:
		return j.whyUndecided(c.Name)
	case j.rec.Testbed.CatchUp == nil:
		return "the run did not reach its final wait for the replicas"
	case c.Name == run.CheckCatchUp:
		return whyCatchUpIsUnknown(j.rec, c.Nodes)
	case c.Name == run.CheckReplicaReads && j.rec.Testbed.ReplicaReads == nil:
		return "the run did not read the replicas after the load"
	case c.Name == run.CheckReplicaReads:
		return describeUnreadReplica(j.rec.Testbed.ReplicaReads)
	case j.res.Replicas.Verdict == findings.Unknown:
		return j.res.Replicas.Why
	}
	return ""
}

// whyUndecided returns why a check of the workload or a check command has no verdict, or "".
func (j *judgement) whyUndecided(name string) string {
	for _, c := range slices.Concat(j.checks, j.commandChecks) {
		if c.Name == name && (c.Verdict == run.NotChecked || c.Verdict == run.Inconclusive) {
			return c.Why
		}
	}
	return ""
}

func whyCatchUpIsUnknown(rec *record.Record, nodes []string) string {
	for _, node := range nodes {
		switch final := nodemetrics.CatchUpOf(rec, node); {
		case final.Outcome == run.ReplicaUnknown, final.Outcome == run.ReplicaCatchingUp:
			return node + " " + final.Why
		case final.NeverMoved && wroteToSetOf(rec, node):
			return node + " " + final.Why + ", although writes were acknowledged; correct target.position"
		}
	}
	return ""
}

// wroteToSetOf reports whether the load has certainly changed the data of a node's replica set.
func wroteToSetOf(rec *record.Record, node string) bool {
	sets := map[string]string{}
	for _, n := range rec.Nodes {
		sets[n.Name] = n.Set
	}

	load := rec.Plan.Load
	changedSet := func(o *history.Op) bool {
		isWrite := load.Source().Keyed || (load.HTTP.ReadsBack() && load.HTTP.Request(string(o.Kind)).Verify != nil)
		return isWrite && record.IsAcknowledgedWrite(o) && sets[o.Node] == sets[node]
	}
	return rec.FindOp(record.AllTime, changedSet) != nil
}

// describeUnreadReplica returns why the final reads leave a replica unchecked, or "".
func describeUnreadReplica(reads *run.ReplicaReadsData) string {
	if reads.StillConverging {
		return "the replicas' data was still converging: " + reads.Example
	}
	if reads.MayBeCached {
		return reads.Example + ", but a follower may have cached the load's reads; set workload.endpoints: leader"
	}
	for _, r := range reads.Replicas {
		if r.Error != "" {
			return fmt.Sprintf("%s served reads before the load, but not after it: %s", r.Node, r.Error)
		}
		if r.LacksWrites {
			return r.Node + " lacks acknowledged writes after the recovery timeout, so its data was not compared; " +
				"read its log, or set target.position if it lags on purpose"
		}
	}
	return ""
}

// markUnchecked marks the parts of res as not checked for which the run has no data, so that they do not appear as ok.
func markUnchecked(rec *record.Record, res *run.Result) {
	if r := &res.Replicas; r.Verdict == findings.OK && rec.Plan.Target.Nodes == 1 {
		r.Verdict = run.NotChecked
		r.Why = "there is only one replica"
	}
	if rec.History.NumOps > 0 {
		return
	}
	const why = "no operation was recorded"
	res.Load.Verdict = run.NotChecked
	res.Load.Why = why
	res.Diagnosis = run.UncheckedDiagnosis(why)
	if res.Replicas.Verdict != findings.Diverged {
		res.Replicas.Verdict = run.NotChecked
		res.Replicas.Why = why
	}
	if len(rec.Testbed.HostPhases) == 0 {
		res.Host.Noise = findings.Unknown
		res.Host.Why = "the run ended before the host was measured"
	}
}
