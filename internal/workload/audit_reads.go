package workload

import (
	"context"
	"errors"
	"time"

	"brownout/internal/history"
)

// send passes an attempt to its client and waits for the reply. A write first waits for the audit read of its key, if
// one is needed. A successful audit read does not use up the write's timeout, but the attempt takes at most two
// timeouts in total.
func (c *caller) send(a *attempt) {
	if a.req.Kind.IsRead() {
		c.end(a, c.ask(c.clients[a.slot], a.call, a.req))
		return
	}
	until := a.call + c.spec.Load.Timeout
	var reading time.Duration
	for {
		if !a.onWire {
			a.epoch = c.audit.epoch.Load()
		}
		if !a.onWire && c.audit.needs(a.req.Kind, a.req.Key) {
			began := c.clock.Now()
			if rep, ok := c.clear(a, until); !ok {
				c.end(a, history.Reply{Outcome: history.Fail, Node: rep.Node, Err: rep.Err})
				return
			}
			reading += c.clock.Now() - began
			until = a.call + c.spec.Load.Timeout + min(reading, c.spec.Load.Timeout)
		}
		a.onWire = false
		ctx := &deadline{at: c.clock.Time(until), audit: c.audit, write: a}
		rep := c.clients[a.slot].Do(ctx, a.req)
		ctx.stop()
		if !errors.Is(rep.Err, errAuditFirst) {
			c.end(a, rep)
			break
		}
	}
	// Exclude the audit read from the write's service time by moving the call time forward. The shift is at most the
	// write's own duration: if the read took longer, the rest was an outage that the write would have waited for, too.
	// The call time stays before the moment at which the write was sent.
	own := min(reading, a.ret-a.call-reading)
	if c.spec.Load.Closed && a.due == a.call {
		a.due += own
	}
	a.call += own
}

// auditKey audits the key of a write, and reports whether the write may be sent. If not, the write must fail with the
// error of the returned reply. A write of a key whose reads are stale is redirected to the spare key.
func (c *caller) clear(a *attempt, until time.Duration) (history.Reply, bool) {
	key := a.req.Key
	v := c.audit.versions
	if v.rereadDue(key, c.clock.Now()) {
		if rep := c.readBeforeWrite(a.slot, key, until); rep.Outcome != history.OK && !v.behind(key) {
			if c.audit.unsettled() {
				return rep, false
			}
			// Give up the audit of this key: a store that fails its reads may still serve its writes.
			c.audit.stamp(key).Store(a.epoch)
			return rep, c.clock.Now() < until
		}
	}
	if v.behind(key) {
		v.ended(&history.Op{Key: key, Kind: a.req.Kind, Value: &a.row.Value, Outcome: history.Fail})
		a.req.Key = keyName(c.spec.Load.Keys + keyNumber(key))
		v.begin(a.req.Key, a.row.Value)
	}
	return history.Reply{}, true
}

// readBeforeWrite sends the audit read that a write waits for. It uses the write's own client, which is idle meanwhile
// and reaches the node that will get the write. If the read must bypass a proxy, it uses the reader pool instead.
func (l *load) readBeforeWrite(slot int, key string, until time.Duration) history.Reply {
	if l.bypassProxy {
		r := <-l.readers.idle
		defer func() { l.readers.idle <- r }()
		return l.readKey(r, key, until)
	}
	r := &l.audit.slots[slot].reader
	r.Client = l.clients[slot]
	return l.readKey(r, key, until)
}

// readKey sends an audit read. It records the read in the history if the read succeeded and is not known to be stale.
func (l *load) readKey(r *reader, key string, until time.Duration) history.Reply {
	epoch := l.audit.epoch.Load()
	req := l.workload.Final(key)
	op := history.Op{Key: key, Kind: req.Kind, Phase: history.Audit, Call: int64(l.clock.Now())}
	ctx := &deadline{at: l.clock.Time(until), audit: l.audit}
	defer ctx.stop()
	rep := r.Do(ctx, req)
	op.Due = op.Call
	op.Return = int64(l.clock.Now())
	l.fill(&op, req, &rep, new(string))
	l.audit.failing.Store(op.Outcome != history.OK)
	if op.Outcome != history.OK || !l.audit.versions.current(&op) {
		return rep
	}
	l.audit.stamp(key).Store(epoch)
	if r.log == nil {
		r.log = l.rec.Log()
		r.number = l.newNumber()
	}
	op.ID = history.AuditIDs + l.audit.ids.Add(1)
	op.Client = r.number
	if l.audit.Lagging {
		op.Data = "" // a replica's revision may be old even if the value is not
	}
	r.log.Add(&op)
	if l.watcher != nil {
		l.watcher.look(&op, l.clock.Now)
	}
	return rep
}

// Bounds on the number of planned operations that a [readAhead] scans.
const (
	leastAhead = 16
	mostAhead  = 1024
)

// A readAhead wraps the [driver] of an open loop. It sends audit reads for the keys of upcoming writes through the
// reader pool, so that these writes need not wait when they are due.
type readAhead struct {
	driver
	load    *load
	goRead  func(func()) // starts a goroutine that the load waits for
	planned []item       // operations taken from the driver that are not due yet
	looked  int          // how many of planned have been scanned in this epoch
	epoch   uint32
	reading map[string]bool // the keys in planned whose audit read was started in this epoch
}

func (r *readAhead) next() item {
	if len(r.planned) == 0 {
		return r.driver.next()
	}
	it := r.planned[0]
	r.planned = r.planned[1:]
	r.looked = max(r.looked-1, 0)
	delete(r.reading, it.row.Key)
	return it
}

// startReads starts at most n audit reads. It starts none while operations are failing, so that it adds no load during
// an outage.
func (r *readAhead) read(ctx context.Context, n int) {
	l := r.load
	epoch := l.audit.epoch.Load()
	if epoch == firstEpoch || l.audit.EveryWrite || l.audit.failing.Load() || l.spec.Load.Turns != nil {
		return
	}
	if epoch != r.epoch {
		r.epoch = epoch
		r.looked = 0
		r.reading = map[string]bool{}
	}
	ahead := min(max(leastAhead, int(l.spec.Rate*l.spec.Load.Timeout.Seconds())), mostAhead)
	for ; n > 0 && r.looked < ahead; r.looked++ {
		if r.looked == len(r.planned) {
			r.planned = append(r.planned, r.driver.next())
		}
		row := r.planned[r.looked].row
		if r.reading[row.Key] || !l.audit.needs(history.Kind(row.Kind), row.Key) || l.audit.versions.behind(row.Key) {
			continue
		}
		reader, ok := l.readers.tryAcquire(ctx, r.goRead)
		if !ok {
			return
		}
		r.reading[row.Key] = true
		l.readingAhead.Add(1)
		r.goRead(func() {
			defer l.readingAhead.Add(-1)
			l.readKey(reader, row.Key, l.clock.Now()+l.spec.Load.Timeout)
			l.readers.idle <- reader
		})
		n--
	}
}
