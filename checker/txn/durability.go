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
	sightings  map[int32]sighting
	unreadKeys int // the number of keys with appends that no final read covers

	// These fields describe the earliest loss. key is nil if there is no loss.
	key         *key
	write, read access
	at          int64
}

// An observedAppend is an append to a key, together with a read that returned it.
type sighting struct {
	key         *key
	write, read access
}

// recordObservedAppends finds the transactions with an unknown outcome whose appends to key k were read. At read
// uncommitted, an ordinary read may return an append that is rolled back later, so only final reads count at that
// level.
func (a *analysis) recordSightings(k *key) {
	dirty := !slices.ContainsFunc(a.opt.Levels, func(l Level) bool { return l != ReadUncommitted })
	for _, read := range k.accesses {
		if read.write || !dirty || !a.txns[read.txn].final {
			continue
		}
		for v := range k.backwards(read.version) {
			a.recordSighting(k, v, read)
		}
	}
	for at := 1; at < len(k.versions) && !dirty; at++ {
		a.recordSighting(k, &k.versions[at], k.accesses[k.versions[at].reader])
	}
}

// recordObservedAppend records that read returned the last value of version v, if the transaction that appended the
// value has an unknown outcome.
func (a *analysis) recordSighting(k *key, v *version, read access) {
	if v.write == none {
		return
	}
	write := k.accesses[v.write]
	if t := &a.txns[write.txn]; !t.ok && !t.failed {
		a.losses.sightings[write.txn] = sighting{k, write, read}
	}
}

// A commitStatus is the worst result that the final reads show for any append of a commit.
type commitStatus uint8

const (
	commitKept commitStatus = iota + 1
	commitNotReadBack
	commitLost
)

// checkFinalReads checks that the final reads of a key contain all committed appends. If there are several final reads,
// it is enough that one of them contains the value.
func (a *analysis) checkFinalReads(k *key) {
	l := &a.losses
	found := a.zeros(len(k.accesses))
	var final *access
	for i, s := range k.accesses {
		if s.write || !a.txns[s.txn].final {
			continue
		}
		if final == nil || a.txns[s.txn].call > a.txns[final.txn].call {
			final = &k.accesses[i]
		}
		for v := range k.backwards(s.version) {
			if v.write != none {
				found[v.write] = 1
			}
		}
	}
	var worst commitStatus
	for i, w := range k.accesses {
		if _, seen := l.sightings[w.txn]; !w.write || (!a.txns[w.txn].ok && !seen) {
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
		l.unreadKeys++
	}
}

// recordLoss keeps a loss if it is the earliest so far. The time of a loss is the return of the first later commit that
// the final read does contain, or else of the final read. That time is needed to look for the cause.
func (a *analysis) recordLoss(k *key, write, final access) {
	at := a.txns[final.txn].ret
	for v := range k.backwards(final.version) {
		if v.write == none {
			continue
		}
		if t := &a.txns[k.accesses[v.write].txn]; t.ok && t.call > a.txns[write.txn].ret {
			at = min(at, t.ret)
		}
	}
	if l := &a.losses; l.key == nil || at < l.at {
		l.key = k
		l.write = write
		l.read = final
		l.at = at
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
		Why:      fmt.Sprintf("%d %s commits kept", n[commitKept], l.commitBasis()),
		Evidence: checker.Evidence{N: n[commitKept] + n[commitLost], Unit: "commits read back"},
	}
	switch {
	case n[commitLost] > 0:
		c := a.explainLoss()
		c.At = l.at
		c.Text = fmt.Sprintf("%d of %d %s commits lost: %s", n[commitLost], all, l.commitBasis(), c.Text)
		f.Verdict = checker.Illegal
		f.Why = c.Text
		f.Conflicts = []checker.Conflict{c}
	case n[commitNotReadBack] > 0:
		f.Verdict = checker.Unknown
		f.Why = fmt.Sprintf("%d of %d %s commits were not read back: %d keys have no final read",
			n[commitNotReadBack], all, l.commitBasis(), l.unreadKeys)
	}
	return f.RequireEvidence("no transaction with an append committed")
}

// explainLoss describes the earliest loss.
func (a *analysis) explainLoss() checker.Conflict {
	l := &a.losses
	seen, unknown := l.sightings[l.write.txn]
	if !unknown {
		c := a.explainSteps(l.key, "%s and committed, but at the end %s without it", []access{l.write, l.read})
		c.Label = "lost commit"
		return c
	}
	c := a.explainSteps(seen.key, "%s without a reply, and %s", []access{seen.write, seen.read})
	missing := a.explainSteps(l.key, "%s, but at the end %s without it", []access{l.write, l.read})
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
func (l *lossCheck) commitBasis() string {
	if len(l.sightings) > 0 {
		return "acknowledged or observed"
	}
	return "acknowledged"
}
