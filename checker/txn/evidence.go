package txn

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
)

// A keyAccessor is a committed transaction that accessed the key being analyzed.
type keyAccessor struct {
	*transaction
	hasAppend bool
}

// markOverlaps marks the committed transactions that accessed key k concurrently with another transaction, where at
// least one of the two appended.
func (a *analysis) markOverlaps(k *keyHistory) {
	users := a.accessors[:0]
	for own := range k.accessesByTransaction {
		if t := &a.txns[own[0].txn]; t.committed && !t.isFinalRead {
			users = append(users, keyAccessor{t, slices.ContainsFunc(own, isWrite)})
		}
	}
	a.accessors = users
	slices.SortFunc(users, func(x, y keyAccessor) int { return cmp.Compare(x.call, y.call) })
	var lastEnd, lastWriteEnd int64 = math.MinInt64, math.MinInt64
	for _, u := range users {
		u.overlapsConflict = u.overlapsConflict || u.call < lastWriteEnd || (u.hasAppend && u.call < lastEnd)
		lastEnd = max(lastEnd, u.ret)
		if u.hasAppend {
			lastWriteEnd = max(lastWriteEnd, u.ret)
		}
	}
	var nextStart, nextWriteStart int64 = math.MaxInt64, math.MaxInt64
	for _, u := range slices.Backward(users) {
		u.overlapsConflict = u.overlapsConflict || nextWriteStart < u.ret || (u.hasAppend && nextStart < u.ret)
		nextStart = u.call
		if u.hasAppend {
			nextWriteStart = u.call
		}
	}
}

// An isolationEvidence counts the transactions that could have been part of an anomaly.
type isolationEvidence struct {
	checker.Evidence
	text          string
	missingReason string // the reason to report if the count is 0
}

func (a *analysis) countEvidence() (e isolationEvidence) {
	var committed, dependent, concurrent int
	for i := range a.txns {
		t := &a.txns[i]
		if !t.committed || t.isFinalRead {
			continue
		}
		committed++
		if t.hasDependency {
			dependent++
		}
		if t.hasDependency && t.overlapsConflict {
			concurrent++
		}
	}
	e.Evidence = checker.Evidence{N: dependent, Unit: "conflicting transactions"}
	if a.opt.NeedOverlap {
		e.N = concurrent
	}
	e.text = fmt.Sprintf("%d of %d committed transactions conflicted", e.N, committed)
	if !a.opt.NeedOverlap && !a.opt.NoRealTime {
		e.text += fmt.Sprintf(", %d with a concurrent one", concurrent)
	}
	switch {
	case committed == 0:
		e.missingReason = "no transaction committed" + anomaly.LastErrorSuffix(a.lastError)
	case dependent == 0:
		e.missingReason = "no transactions conflicted: none read a key that another appended to"
	default:
		e.missingReason = fmt.Sprintf("none of %d committed transactions conflicted with a concurrent one; "+
			"use more clients, a higher rate or fewer keys", committed)
	}
	return e
}
