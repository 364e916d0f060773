package workload

import (
	"context"
	"errors"
	"time"

	"brownout/internal/history"
)

// send has the client do an attempt that has begun. A write first waits for the audit of its key. A read that
// succeeds does not use up the write's timeout, but the attempt takes at most two timeouts.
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
	// The read is no part of the write's service time. What it took beyond the time of the write is an outage, which
	// the write would have waited for. The call stays before the moment at which the write was sent.
	own := min(reading, a.ret-a.call-reading)
	if c.spec.Load.Closed && a.due == a.call {
		a.due += own
	}
	a.call += own
}

// clear audits the key of a write, and reports whether the write may be sent. If not, the write fails as the read did.
func (c *caller) clear(a *attempt, until time.Duration) (history.Reply, bool) {
	key := a.req.Key
	v := c.audit.versions
	if v.rereadDue(key, c.clock.Now()) {
		if rep := c.readBeforeWrite(a.slot, key, until); rep.Outcome != history.OK && !v.behind(key) {
			if c.audit.unsettled() {
				return rep, false
			}
			c.audit.stamp(key).Store(a.epoch) // a store that serves no read of the key may still serve writes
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

// readBeforeWrite sends the audit read that a write waits for. The write's client is idle meanwhile, and reaches the
// node that will get the write, so it sends the read unless that must bypass a proxy.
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

// readKey sends an audit read, and records it if it is evidence.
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

// Bounds of the operations that a [readAhead] looks at.
const (
	leastAhead = 16
	mostAhead  = 1024
)

// A readAhead has the readers audit the keys of an open loop's next writes, so that these need not wait.
type readAhead struct {
	driver
	load    *load
	goRead  func(func()) // starts a goroutine that the load waits for
	planned []item       // taken from the driver, and not yet due
	looked  int          // how many of them were considered in the epoch
	epoch   uint32
	reading map[string]bool // the keys of planned whose read was started in the epoch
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

// read starts at most n audit reads. It adds nothing to an outage.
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
