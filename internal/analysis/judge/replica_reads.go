package judge

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// addReplicaReads adds to res what the untimed reads of each replica have shown.
func addReplicaReads(rec *record.Record, res *run.Result) {
	reads := rec.Testbed.ReplicaReads
	if reads == nil {
		return
	}

	hasStateHashes := rec.Testbed.Checklist.NodesOf(run.CheckStateHash) != nil // These cover more than the reads do.
	if !hasStateHashes && res.Replicas.Verdict == findings.Unknown && rec.Testbed.StoreFailure == nil {
		res.Replicas = compareReadData(rec, reads)
	}
	if !reads.InHistory && res.Consistency.Verdict == findings.OK {
		res.Consistency.FollowerReads = countFollowerReads(rec, reads)
	}
}

// compareReadData returns whether the replicas that had caught up returned the same data.
func compareReadData(rec *record.Record, reads *run.ReplicaReadsData) run.Replicas {
	out := run.Replicas{Verdict: findings.Unknown, States: []run.Replica{}}
	anyCompared := slices.ContainsFunc(reads.Replicas, func(r run.ReplicaReads) bool { return r.ComparedKeys > 0 })
	mostKeys := 0
	for _, r := range reads.Replicas {
		mostKeys = max(mostKeys, r.ComparedKeys)
		hasCaughtUp := nodemetrics.CatchUpOf(rec, r.Node).Outcome == run.ReplicaCaughtUp
		if r.ComparedKeys > 0 {
			out.ComparedKeys = min(cmp.Or(out.ComparedKeys, r.ComparedKeys), r.ComparedKeys)
		} else if r.LacksWrites {
			out.LackWrites = append(out.LackWrites, r.Node)
		} else if hasCaughtUp || (r.HasNoPosition && anyCompared) {
			out.NotCompared = append(out.NotCompared, r.Node)
		}
	}

	out.Why = describeUnreadReplica(reads)
	areOnlyDropped := rec.Testbed.KeyDrops != nil && reads.DifferingCanaries == reads.DifferingKeys
	if reads.DifferingKeys > 0 && !areOnlyDropped && !reads.StillConverging && !reads.MayBeCached {
		out.Verdict = findings.Diverged
		out.Why = fmt.Sprintf("replicas differ on %d of %s, %s after they had caught up: %s",
			reads.DifferingKeys, quantity.Plural(mostKeys, "key"), quantity.Time(reads.Waited), reads.Example)
		if reads.DifferingCanaries == reads.DifferingKeys {
			out.Why += "; " + onlyCanariesNote
		}
	} else if out.Why == "" && out.ComparedKeys > 0 {
		out.Verdict = findings.OK
		if reads.MayBeForwarded {
			out.Verdict = run.NotChecked
			out.Why = fmt.Sprintf("same answers on %s, but followers may forward reads",
				quantity.Plural(out.ComparedKeys, "key"))
		}
	}
	return out
}

// countFollowerReads returns nil if no follower answered a read, and no old leader was asked.
func countFollowerReads(rec *record.Record, reads *run.ReplicaReadsData) *run.FollowerReads {
	out := run.FollowerReads{OldLeader: reads.OldLeader}
	for _, r := range reads.Replicas {
		out.Answered += r.Answered
		out.Stale += r.Stale
	}
	if out.Answered+out.OldLeader.Sent == 0 {
		return nil
	}

	if load := rec.Plan.Load; !load.IsSpread() {
		routings := map[string]string{selector.Leader: "the leader", "nearest": "the nearest node"}
		out.Through = cmp.Or(routings[load.Endpoints], load.Endpoints)
	}
	if out.Stale > 0 {
		out.Remedy = howToFailStaleReads(rec)
	}
	return &out
}

func howToFailStaleReads(rec *record.Record) string {
	const declare = "set target.guarantees.consistency: linearizable"
	load := rec.Plan.Load
	isBuiltIn := rec.Plan.Target.Program == nil

	switch {
	case load.LimitsGuarantee:
		return "remove workload.endpoints"
	case isBuiltIn && load.IsSpread():
		return "use fewer keys, so that the load reads them too"
	case isBuiltIn:
		return "set workload.endpoints: any"
	case load.IsSpread():
		return declare
	}
	return declare + ", and no workload.endpoints"
}
