package historyformat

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
func (e *etcdReader) revisionAfter(w etcdWrite) int64 {
	switch {
	case w.op.hasResponse():
		return w.op.Output.Revision
	case w.value != nil && e.putCounts[[2]string{w.key, *w.value}] == 1:
		return e.readRevisions[[2]string{w.key, *w.value}]
	}
	return 0
}

// happenedBefore reports whether a certainly came before b, assuming that both took effect. revA and revB are the
// store's revisions after a and after b.
func happenedBefore(a *etcdOp, revA int64, b *etcdOp, revB int64) bool {
	return (a.hasResponse() && *a.Return < *b.Call) || (revA > 0 && revA < revB)
}

// revocationOps returns the effects of the lease revocation o on the keys of the lease.
func (e *etcdReader) revocationOps(o *etcdOp) (ops []keyOp) {
	const name = "lease revocation"
	lease := o.Input.LeaseRevoke.LeaseID
	for _, put := range e.putsByLease[lease] {
		overwritten, certain := e.revocationEffect(put, o)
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
		if o.hasResponse() && e.putCounts[[2]string{put.key, *put.value}] == 1 && e.grantCounts[lease] <= 1 {
			// whether the key was deleted or overwritten, the leased value is gone
			ops = append(ops, observeNotEqual(put.key, put.value, name))
		}
	}
	return ops
}

// revocationEffect determines how a revocation affected a put with the revoked lease. overwritten means that it had no
// effect, because the put had been replaced or came later. certain means that the key is absent after the revocation.
// If both are false, either may be the case.
func (e *etcdReader) revocationEffect(put etcdWrite, revoke *etcdOp) (overwritten, certain bool) {
	from, to := e.revisionAfter(put), int64(0)
	if revoke.hasResponse() {
		to = revoke.Output.Revision
	}
	// A revocation that deletes nothing has the same revision as the preceding write.
	precedes := func(w etcdWrite, rev int64) bool { return happenedBefore(w.op, rev, revoke, to+min(to, 1)) }
	if happenedBefore(revoke, to, put.op, from) {
		return true, false
	}
	certain = revoke.hasResponse() && precedes(put, from) && e.grantCounts[revoke.Input.LeaseRevoke.LeaseID] <= 1
	for _, w := range e.writes[put.key] {
		rev := e.revisionAfter(w)
		switch {
		case w.op == put.op:
		case (rev > 0 || w.op.hasResponse()) && happenedBefore(put.op, from, w.op, rev) && precedes(w, rev):
			return true, false
		case w.value != nil && !happenedBefore(w.op, rev, put.op, from) && !happenedBefore(revoke, to, w.op, rev):
			certain = false // w may have come between the leased put and the revocation
		}
	}
	return false, certain
}
