package workload

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"brownout/internal/history"
)

// send passes an attempt to its client and waits for the reply. If a write could hide the loss of its key's value, and
// has got no substitute, send first reads the key (an audit read). A successful audit read does not use up the write's
// timeout, but the attempt takes at most two timeouts in total.
func (c *caller) send(a *attempt) {
	if a.req.Kind.IsRead() {
		c.end(a, c.doWithTimeout(c.clients[a.slot], a.call, a.req))
		return
	}
	until := a.call + c.spec.Load.Timeout
	var readTime time.Duration
	for {
		if !a.alreadySent {
			a.auditEpoch = c.audit.epoch.Load()
		}
		if !a.alreadySent && c.audit.needsRead(a.req.Kind, a.req.Key) {
			began := c.clock.Now()
			if rep, ok := c.auditKey(a, until); !ok {
				err := fmt.Errorf("not sent: the audit read failed: %w", cmp.Or(rep.Err, ErrNoResponse))
				c.end(a, history.Reply{Outcome: history.Fail, Node: rep.Node, Err: err})
				return
			}
			readTime += c.clock.Now() - began
			until = a.call + c.spec.Load.Timeout + min(readTime, c.spec.Load.Timeout)
		}
		a.alreadySent = false
		ctx := &deadlineContext{deadline: c.clock.Time(until), audit: c.audit, write: a}
		rep := c.clients[a.slot].Do(ctx, a.req)
		ctx.stop()
		if !errors.Is(rep.Err, errAuditFirst) {
			c.end(a, rep)
			break
		}
	}
	// Exclude the audit read from the write's service time by moving the call time later. Move it by at most the
	// write's own duration: any further time that the read took was an outage, which would have delayed the write too.
	// The new call time is still before the write was sent.
	shift := min(readTime, a.ret-a.call-readTime)
	if c.spec.Load.Closed && a.due == a.call {
		a.due += shift
	}
	a.call += shift
}

// auditKey reads a write's key before the write can replace its value. It reports whether the write may be sent. If
// not, the write must fail with the error in the returned reply.
//
// If reads of the key return a stale value, auditKey redirects the write to a spare key outside the load's key range.
func (c *caller) auditKey(a *attempt, until time.Duration) (history.Reply, bool) {
	key := a.req.Key
	v := c.audit.versions
	if v.rereadDue(key, c.clock.Now()) {
		rep := c.readBeforeWrite(a.slot, key, until)
		if errors.Is(rep.Err, ErrNotConnected) {
			return rep, false
		}
		if rep.Outcome != history.OK && !v.isStale(key) {
			if c.audit.recentlyFaulty() {
				return rep, false
			}
			// Do not try to read this key again in this epoch: a store that fails its reads may still serve its writes.
			c.audit.auditedEpoch(key).Store(a.auditEpoch)
			return rep, c.clock.Now() < until
		}
	}
	if v.isStale(key) {
		v.noteOutcome(&history.Op{Key: key, Kind: a.req.Kind, Value: &a.row.Value, Outcome: history.Fail})
		a.req.Key = keyName(c.spec.Load.Keys + keyNumber(key))
		v.begin(a.req.Key, a.row.Value)
	}
	return history.Reply{}, true
}

// readBeforeWrite reads a key just before it is written (an audit read). It uses the write's own client, which is idle
// meanwhile and reaches the node that will get the write.
func (l *load) readBeforeWrite(slot int, key string, until time.Duration) history.Reply {
	r := &l.audit.slots[slot].reader
	r.Client = l.clients[slot]
	return l.readKey(r, key, until)
}

// readKey sends an audit read, and records it. If the read must bypass a proxy, a reader of the pool replaces r. A read
// that may be stale proves no loss, and the key is read again.
func (l *load) readKey(r *reader, key string, until time.Duration) history.Reply {
	if l.bypassProxy {
		r = <-l.readers
		defer func() { l.readers <- r }()
	}

	epoch := l.audit.epoch.Load()
	req := l.workload.FinalRead(key)
	op := history.Op{Key: key, Kind: req.Kind, Phase: history.Audit, Call: int64(l.clock.Now())}
	ctx := &deadlineContext{deadline: l.clock.Time(until), audit: l.audit}
	defer ctx.stop()
	l.extraReads.Add(1)
	rep := r.Do(ctx, req)
	op.Due = op.Call
	op.Return = int64(l.clock.Now())
	l.applyReply(&op, req, &rep, new(string))
	if l.audit.StaleReads {
		op.Data = "" // Drop the reply's payload, because a replica's revision may be old even if the value is current.
	}

	if op.Outcome == history.OK && l.audit.versions.isCurrent(&op) {
		if isFirst := l.audit.auditedEpoch(key).Swap(epoch) < epoch; isFirst && !l.audit.writesWait {
			l.audit.substitutes.add(key, l.leaders.shardOf(key), epoch)
		}
		l.recordRead(&r.untimedLog, &op, history.AuditIDBase, true)
		return rep
	}
	if op.Outcome != history.OK {
		l.audit.substitutes.forget(l.leaders.shardOf(key))
	}

	op.Phase = history.Background
	goesWhereLoadReads := !l.bypassProxy && l.spec.Load.HasGets()
	l.recordRead(&r.untimedLog, &op, history.LeaderReadIDBase, l.audit.ClaimsLeaderReads && goesWhereLoadReads)
	return rep
}
