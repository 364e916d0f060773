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
type keyUser struct {
	*transaction
	writes bool
}

// markOverlaps marks the committed transactions that accessed key k concurrently with another transaction, where at
// least one of the two appended.
func (a *analysis) markOverlaps(k *key) {
	users := a.users[:0]
	for own := range k.byTransaction {
		if t := &a.txns[own[0].txn]; t.ok && !t.final {
			users = append(users, keyUser{t, slices.ContainsFunc(own, isWrite)})
		}
	}
	a.users = users
	slices.SortFunc(users, func(x, y keyUser) int { return cmp.Compare(x.call, y.call) })
	var lastEnd, lastWriteEnd int64 = math.MinInt64, math.MinInt64
	for _, u := range users {
		u.overlaps = u.overlaps || u.call < lastWriteEnd || (u.writes && u.call < lastEnd)
		lastEnd = max(lastEnd, u.ret)
		if u.writes {
			lastWriteEnd = max(lastWriteEnd, u.ret)
		}
	}
	var nextStart, nextWriteStart int64 = math.MaxInt64, math.MaxInt64
	for _, u := range slices.Backward(users) {
		u.overlaps = u.overlaps || nextWriteStart < u.ret || (u.writes && nextStart < u.ret)
		nextStart = u.call
		if u.writes {
			nextWriteStart = u.call
		}
	}
}

// An isolationEvidence counts the transactions that could have been part of an anomaly.
type evidence struct {
	checker.Evidence
	text    string
	missing string // the reason to report if the count is 0
}

func (a *analysis) evidence() (e evidence) {
	var committed, dependent, concurrent int
	for i := range a.txns {
		t := &a.txns[i]
		if !t.ok || t.final {
			continue
		}
		committed++
		if t.hasDependency {
			dependent++
		}
		if t.hasDependency && t.overlaps {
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
		e.missing = "no transaction committed" + anomaly.LastError(a.lastError)
	case dependent == 0:
		e.missing = "no transactions conflicted: none read a key that another appended to"
	default:
		e.missing = fmt.Sprintf("none of %d committed transactions conflicted with a concurrent one; "+
			"use more clients, a higher rate or fewer keys", committed)
	}
	return e
}
