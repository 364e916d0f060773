package txn

import (
	"fmt"
	"slices"

	"brownout/checker"
)

// A lossCheck compares the appends of committed transactions with the final reads. A transaction with an unknown
// outcome counts as committed once a read has returned one of its appends.
type lossCheck struct {
	statuses []commitStatus // for each transaction, whether the final reads contain its appends
	// observedAppends maps a transaction with an unknown outcome to a read of one of its appends.
	observedAppends map[int32]observedAppend
	numUnreadKeys   int // the number of keys with appends that no final read covers

	// These fields describe the earliest lost append, and the final read that lacks it. key is nil if nothing was lost.
	key         *keyHistory
	write, read keyAccess
	lossTime    int64
}

// An observedAppend is an append to a key, together with a read that returned it.
type observedAppend struct {
	key         *keyHistory
	write, read keyAccess
}

// recordObservedAppends finds the transactions with an unknown outcome whose appends to key k were read. At read
// uncommitted, an ordinary read may return an append that is rolled back later, so only final reads count at that
// level.
func (a *analysis) recordObservedAppends(k *keyHistory) {
	dirty := !slices.ContainsFunc(a.opt.Levels, func(l Level) bool { return l != ReadUncommitted })
	for _, read := range k.accesses {
		if read.isAppend || !dirty || !a.txns[read.txn].isFinalRead {
			continue
		}
		for v := range k.versionsBackward(read.version) {
			a.recordObservedAppend(k, v, read)
		}
	}
	for at := 1; at < len(k.versions) && !dirty; at++ {
		a.recordObservedAppend(k, &k.versions[at], k.accesses[k.versions[at].reader])
	}
}

// recordObservedAppend records that read returned the last value of version v, if the transaction that appended the
// value has an unknown outcome.
func (a *analysis) recordObservedAppend(k *keyHistory, v *listVersion, read keyAccess) {
	if v.write == noIndex {
		return
	}
	write := k.accesses[v.write]
	if t := &a.txns[write.txn]; !t.committed && !t.failed {
		a.losses.observedAppends[write.txn] = observedAppend{k, write, read}
	}
}

// A commitStatus records whether the final reads contain a committed transaction's appends. If the appends differ, the
// worst status counts.
type commitStatus uint8

const (
	commitKept commitStatus = iota + 1
	commitNotReadBack
	commitLost
)

// checkFinalReads checks that the final reads of a key contain all committed appends. If there are several final reads,
// it is enough that one of them contains the value.
func (a *analysis) checkFinalReads(k *keyHistory) {
	l := &a.losses
	found := a.zeroedScratch(len(k.accesses))
	var final *keyAccess
	for i, s := range k.accesses {
		if s.isAppend || !a.txns[s.txn].isFinalRead {
			continue
		}
		if final == nil || a.txns[s.txn].call > a.txns[final.txn].call {
			final = &k.accesses[i]
		}
		for v := range k.versionsBackward(s.version) {
			if v.write != noIndex {
				found[v.write] = 1
			}
		}
	}
	var worst commitStatus
	for i, w := range k.accesses {
		if _, seen := l.observedAppends[w.txn]; !w.isAppend || (!a.txns[w.txn].committed && !seen) {
			continue
		}
		f := commitLost
		switch {
		case found[i] == 1:
			f = commitKept
		case final == nil || a.txns[final.txn].call <= a.txns[w.txn].ret:
			f = commitNotReadBack
		case worst != commitLost:
			a.recordLoss(k, w, *final)
		}
		worst = max(worst, f)
		l.statuses[w.txn] = max(l.statuses[w.txn], f)
	}
	if worst == commitNotReadBack {
		l.numUnreadKeys++
	}
}

// recordLoss records a lost append if it is the earliest loss so far. The time of a loss helps to find its cause. It is
// the return time of the first later commit that the final read contains, or else the return time of the final read.
func (a *analysis) recordLoss(k *keyHistory, write, final keyAccess) {
	at := a.txns[final.txn].ret
	for v := range k.versionsBackward(final.version) {
		if v.write == noIndex {
			continue
		}
		if t := &a.txns[k.accesses[v.write].txn]; t.committed && t.call > a.txns[write.txn].ret {
			at = min(at, t.ret)
		}
	}
	if l := &a.losses; l.key == nil || at < l.lossTime {
		l.key = k
		l.write = write
		l.read = final
		l.lossTime = at
	}
}

func (a *analysis) durabilityFinding() checker.Finding {
	l := &a.losses
	var n [commitLost + 1]int
	for _, f := range l.statuses {
		n[f]++
	}
	all := n[commitKept] + n[commitNotReadBack] + n[commitLost]
	f := checker.Finding{
		Name: checker.Durable, Main: true, Verdict: checker.OK,
		Why:      fmt.Sprintf("%d %s commits kept", n[commitKept], l.describeCommitEvidence()),
		Evidence: checker.Evidence{N: n[commitKept] + n[commitLost], Unit: "commits read back"},
	}
	switch {
	case n[commitLost] > 0:
		c := a.explainLoss()
		c.At = l.lossTime
		c.Text = fmt.Sprintf("%d of %d %s commits lost: %s", n[commitLost], all, l.describeCommitEvidence(), c.Text)
		f.Verdict = checker.Illegal
		f.Why = c.Text
		f.Conflicts = []checker.Conflict{c}
	case n[commitNotReadBack] > 0:
		f.Verdict = checker.Unknown
		f.Why = fmt.Sprintf("%d of %d %s commits were not read back: %d keys have no final read",
			n[commitNotReadBack], all, l.describeCommitEvidence(), l.numUnreadKeys)
	}
	return f.RequireEvidence("no transaction with an append committed")
}

// explainLoss describes the earliest loss.
func (a *analysis) explainLoss() checker.Conflict {
	l := &a.losses
	seen, unknown := l.observedAppends[l.write.txn]
	if !unknown {
		c := a.explainSteps(l.key, "%s and committed, but at the end %s without it", []keyAccess{l.write, l.read})
		c.Label = "lost commit"
		return c
	}
	c := a.explainSteps(seen.key, "%s without a reply, and %s", []keyAccess{seen.write, seen.read})
	missing := a.explainSteps(l.key, "%s, but at the end %s without it", []keyAccess{l.write, l.read})
	c.Label = "lost commit"
	if seen.write != l.write {
		c.Label = "partial commit"
	}
	c.Text += "; " + missing.Text
	c.Steps = append(c.Steps, missing.Steps...)
	c.Ops = slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.Ops, missing.Ops))))
	return c
}

// describeCommitEvidence returns a phrase for messages about how the transactions are known to have committed.
func (l *lossCheck) describeCommitEvidence() string {
	if len(l.observedAppends) > 0 {
		return "acknowledged or observed"
	}
	return "acknowledged"
}
