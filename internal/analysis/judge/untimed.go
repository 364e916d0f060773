package judge

import (
	"cmp"
	"slices"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/judge/internal/checkers"
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
	"brownout/internal/run"
)

// brownout sends untimed requests beside a key-value load. If only those show a violation, the user's own clients may
// never meet it, so the result says which request it was and which setting makes it count.

const onlyCanariesNote = "only brownout's canary keys show this, which the load never overwrites (workload.canaries)"

// withUntimedRequestNote adds a note to a violation that rests on untimed requests alone.
func withUntimedRequestNote(rec *record.Record, f checker.Finding) checker.Finding {
	keyValue, isKeyValue := rec.Checker.(checkers.RegisterChecker)
	if !isKeyValue || f.Verdict != checker.Illegal {
		return f
	}

	var note string
	isOfLoad := func(w checker.LostWrite) bool { return !history.IsCanaryWrite(w.Op) }
	if f.Name == checker.Linearizable {
		note = describeUntimedConflicts(rec, f.Conflicts)
	} else if f.Name == checker.Durable && !slices.ContainsFunc(keyValue.Durability().Lost, isOfLoad) {
		note = onlyCanariesNote
	}
	if note == onlyCanariesNote && rec.Plan.Target.ReplicaProgram() != nil && !claimsDurability(rec) {
		note += "; if the store is a cache, set target.guarantees.durability: none"
	}

	f.Why = findings.JoinReasons(f.Why, note)
	f.Hint = findings.JoinReasons(f.Hint, note)
	return f
}

// describeUntimedConflicts describes the untimed request of the first conflict. It returns "" if any conflict has none.
func describeUntimedConflicts(rec *record.Record, conflicts []checker.Conflict) (first string) {
	for _, conflict := range conflicts {
		var note string
		for _, op := range slices.Backward(conflict.Core) {
			note = cmp.Or(note, describeUntimedRequest(rec, &op))
		}
		if note == "" {
			return ""
		}
		first = cmp.Or(first, note)
	}
	return first
}

func describeUntimedRequest(rec *record.Record, op *history.Op) string {
	const onlyExtraRead = "only brownout's extra read of "
	guarantees := rec.Manifest.Target.Guarantees
	isPromised := guarantees != nil && guarantees.Consistency.Promised == run.PromisedYes
	isBuiltIn := rec.Plan.Target.Program == nil

	why := "to allow stale reads, set target.guarantees.consistency: stale_reads"
	switch {
	case isPromised && isBuiltIn:
		why = "it counts because the store is linearizable with this target.config"
	case op.IsReplicaRead():
		why = "if followers may be stale, set workload.endpoints: leader"
	case isPromised:
		why = "it counts because target.guarantees.consistency is linearizable"
	case expects(rec, expect.Linearizable):
		why = "it counts because expect has linearizable"
	}

	switch {
	case op.IsOldLeaderRead():
		return onlyExtraRead + "the old leader " + op.Node + " shows this; " + why
	case op.IsReplicaRead():
		return onlyExtraRead + "the replica " + op.Node + " shows this; " + why
	case history.IsCanaryWrite(op.ID):
		return onlyCanariesNote
	}
	return ""
}
