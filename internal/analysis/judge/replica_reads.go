package judge

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/nodemetrics"
	"brownout/internal/analysis/judge/internal/progress"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// describeReplicasTo gives a key-value checker the evidence by which it names a violation.
func describeReplicasTo(c checker.Checker, rec *record.Record) {
	keyValue, isKeyValue := c.(checkers.RegisterChecker)
	if !isKeyValue {
		return
	}

	isCorrupt := func(read history.Op) bool { return read.MayBeCorrupt() }
	replicas := checker.Replicas{
		Count:       rec.Plan.Target.Nodes,
		Reads:       slices.DeleteFunc(slices.Clone(rec.History.SetAside.Reads), isCorrupt),
		RivalWrites: findRivalWrites(rec),
	}

	compared := compareReplicas(rec, false)
	showsOwnCopies := len(compared.States) > 0 || !record.ValueOrZero(rec.Testbed.ReplicaReads).MayBeForwarded
	replicas.Differ = compared.Verdict == findings.Diverged && showsOwnCopies
	if replicas.Differ {
		replicas.Odd = progress.OddNodes(compared.States)
	}

	for _, e := range rec.Events {
		switch e.Type {
		case run.NodeStarted, run.LeaderChanged, run.FaultFired, run.FaultHealed, run.ActionStarted, run.ActionEnded:
			replicas.Changes = append(replicas.Changes, e.T)
		default:
		}
	}
	keyValue.SetReplicas(replicas)
}

// addReplicaReads adds to res what the replicas' digests, and the untimed reads of each replica, have shown.
func addReplicaReads(rec *record.Record, res *run.Result, setAside setAsideReplies) {
	if res.Consistency.Verdict != string(checker.Illegal) {
		res.Consistency.FollowerReads = countFollowerReads(rec, setAside.wrong)
	}
	res.Replicas = compareReplicas(rec, setAside.isCache())

	// A write that only other replicas hold is not lost, but it is just as wrong once the store has recovered.
	keyValue, isKeyValue := rec.Checker.(checkers.RegisterChecker)
	if !isKeyValue || rec.Testbed.StoreFailure != nil || res.Replicas.Verdict == findings.Diverged {
		return
	}
	if held := keyValue.Durability().HeldExample; held.IsLacking {
		res.Replicas.Verdict = findings.Diverged
		res.Replicas.Why = fmt.Sprintf("replicas differ: %s lacks an acknowledged write of %s, which %s returns",
			held.MissedBy, held.Key, held.HeldBy)
	}
}

// compareReplicas compares the replicas that had caught up: by their digests, or else by their answers.
func compareReplicas(rec *record.Record, isCache bool) run.Replicas {
	byDigests := progress.CompareReplicas(rec)
	hasStateHashes := rec.Testbed.Checklist.NodesOf(run.CheckStateHash) != nil // These cover more than the reads do.
	reads := rec.Testbed.ReplicaReads
	if reads == nil || hasStateHashes || byDigests.Verdict != findings.Unknown || rec.Testbed.StoreFailure != nil {
		return byDigests
	}
	return compareReadData(rec, reads, isCache)
}

// compareReadData returns whether the replicas that had caught up returned the same data.
func compareReadData(rec *record.Record, reads *run.ReplicaReadsData, isCache bool) run.Replicas {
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
	areOnlyDropped := isCache && reads.DifferingCanaries == reads.DifferingKeys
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

// countFollowerReads counts the answers of followers and old leaders that no claim covers, of which the given ones are
// wrong. It returns nil if there are none.
func countFollowerReads(rec *record.Record, wrong []history.Op) *run.FollowerReads {
	var out run.FollowerReads
	if stored := rec.Testbed.ReplicaReads; stored != nil && !stored.InHistory {
		out.OldLeader = stored.OldLeader
		for _, r := range stored.Replicas {
			out.Answered += r.Answered
			out.Stale += r.Stale
		}
	}

	count := func(reads []history.Op, ofFollowers, ofOldLeaders *int) {
		for _, read := range reads {
			if read.IsReplicaRead() {
				*ofFollowers++
			} else if read.IsOldLeaderRead() {
				*ofOldLeaders++
			}
		}
	}
	count(rec.History.SetAside.Reads, &out.Answered, &out.OldLeader.Sent)
	count(wrong, &out.Stale, &out.OldLeader.Stale)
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
		return "expect linearizable"
	case isBuiltIn:
		return "set workload.endpoints: any, and expect linearizable"
	case load.IsSpread():
		return declare
	}
	return declare + ", and no workload.endpoints"
}
