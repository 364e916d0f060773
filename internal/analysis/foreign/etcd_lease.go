package foreign

import "brownout/internal/history"

// Revoking a lease deletes the keys whose last put had that lease. Leases do not expire: the tests
// grant them for two hours, and etcd's own model assumes the same.

// An etcdWrite is a put of a key, or a delete if it has no value.
type etcdWrite struct {
	op    *etcdOp
	key   string
	value *string
}

// revision returns that of the store after a write; 0 if it is unknown.
func (e *etcdReader) revision(w etcdWrite) int64 {
	switch {
	case w.op.answered():
		return w.op.Output.Revision
	case w.value != nil && e.puts[[2]string{w.key, *w.value}] == 1:
		return e.seenAt[[2]string{w.key, *w.value}]
	}
	return 0
}

// before reports whether a certainly came before b, if both took effect. The store has revision
// revA after a, and revB after b.
func before(a *etcdOp, revA int64, b *etcdOp, revB int64) bool {
	return a.answered() && *a.Return < *b.Call || revA > 0 && revA < revB
}

// revoke returns what the end of a lease did to its keys.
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
			ops = append(ops, isNot(put.key, put.value, name)) // deleted or overwritten: the value is gone
		}
	}
	return ops
}

// fate says what a revocation did to a put with its lease. overwritten: nothing, as the put had been
// replaced or came later. certain: the key is absent after the revocation. Else it may be either.
func (e *etcdReader) fate(put etcdWrite, revoke *etcdOp) (overwritten, certain bool) {
	from, to := e.revision(put), int64(0)
	if revoke.answered() {
		to = revoke.Output.Revision
	}
	// A revocation that deletes nothing has the revision of the write before it.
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
			certain = false // this put may have come between the two
		}
	}
	return false, certain
}
