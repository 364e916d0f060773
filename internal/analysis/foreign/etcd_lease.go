package foreign

import "brownout/internal/history"

// Revoking a lease deletes the keys whose last put had that lease. Leases are assumed never to expire: etcd's tests
// grant them for two hours, and etcd's own model makes the same assumption.

// An etcdWrite is a put of a key, or a delete if value is nil.
type etcdWrite struct {
	op    *etcdOp
	key   string
	value *string
}

// revisionAfter returns the store's revision after the write w, or 0 if that revision is unknown.
func (e *etcdReader) revision(w etcdWrite) int64 {
	switch {
	case w.op.answered():
		return w.op.Output.Revision
	case w.value != nil && e.puts[[2]string{w.key, *w.value}] == 1:
		return e.seenAt[[2]string{w.key, *w.value}]
	}
	return 0
}

// happenedBefore reports whether a certainly came before b, assuming that both took effect. revA and revB are the
// store's revisions after a and after b.
func before(a *etcdOp, revA int64, b *etcdOp, revB int64) bool {
	return a.answered() && *a.Return < *b.Call || revA > 0 && revA < revB
}

// revocationOps returns the effects of the lease revocation o on the keys of the lease.
func (e *etcdReader) revoke(o *etcdOp) (ops []keyOp) {
	const name = "lease revocation"
	lease := o.Input.LeaseRevoke.LeaseID
	for _, put := range e.leased[lease] {
		overwritten, certain := e.fate(put, o)
		if overwritten {
			continue
		}
		del := keyOp{history.Op{Kind: history.Delete, Key: put.key}, name}
		if certain {
			ops = append(ops, del)
			continue
		}
		del.Outcome = history.Unknown
		ops = append(ops, del)
		if o.answered() && e.puts[[2]string{put.key, *put.value}] == 1 && e.grants[lease] <= 1 {
			// whether the key was deleted or overwritten, the leased value is gone
			ops = append(ops, isNot(put.key, put.value, name))
		}
	}
	return ops
}

// revocationEffect determines how a revocation affected a put with the revoked lease. overwritten means that it had no
// effect, because the put had been replaced or came later. certain means that the key is absent after the revocation.
// If both are false, either may be the case.
func (e *etcdReader) fate(put etcdWrite, revoke *etcdOp) (overwritten, certain bool) {
	from, to := e.revision(put), int64(0)
	if revoke.answered() {
		to = revoke.Output.Revision
	}
	// A revocation that deletes nothing has the same revision as the preceding write.
	precedes := func(w etcdWrite, rev int64) bool { return before(w.op, rev, revoke, to+min(to, 1)) }
	if before(revoke, to, put.op, from) {
		return true, false
	}
	certain = revoke.answered() && precedes(put, from) && e.grants[revoke.Input.LeaseRevoke.LeaseID] <= 1
	for _, w := range e.writes[put.key] {
		rev := e.revision(w)
		switch {
		case w.op == put.op:
		case (rev > 0 || w.op.answered()) && before(put.op, from, w.op, rev) && precedes(w, rev):
			return true, false
		case w.value != nil && !before(w.op, rev, put.op, from) && !before(revoke, to, w.op, rev):
			certain = false // w may have come between the leased put and the revocation
		}
	}
	return false, certain
}
