package workload

import (
	"context"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// A caller is a client at work.
type caller struct {
	*load
	slot                  int
	op                    history.Op // the latest, which points to the texts below
	value, expect, result string
}

// work is one client. It begins nothing after ctx's end.
func (l *load) work(ctx context.Context, slot int) {
	if l.spec.Load.Closed && sleepUntil(ctx, l.clock.Time(l.spec.Start)) != nil {
		return
	}
	c := &caller{load: l, slot: slot}
	for {
		if l.spec.Load.Closed {
			l.rest(ctx, slot)
		}
		it, more := l.take(ctx)
		if !more {
			return
		}
		l.raise(it.row.Op)
		req, call := c.prepare(it.row), l.clock.Now()
		due := it.due
		if l.spec.Load.Closed {
			due = call
		} else if ctx.Err() != nil {
			c.op.Due, c.op.Call, c.op.Return = int64(due), int64(call), int64(call)
			c.op.Outcome, c.op.Error = history.Fail, "not sent: the load ended before a client was free"
			l.unsent.Add(1)
			l.logs[slot].Add(&c.op)
			continue
		} else {
			l.lateBy(it, call)
		}
		c.send(req, due, call)
		c.again(ctx, it.row)
	}
}

// prepare makes an operation of a planned one.
func (c *caller) prepare(row plan.Row) history.Request {
	padding := c.spec.padding()
	c.op = history.Op{ID: row.Op, Client: int(c.names[c.slot]), Key: row.Key, Kind: history.Kind(row.Kind)}
	req := history.Request{Kind: c.op.Kind, Key: c.op.Key, Data: history.Data(row.Data)}
	c.op.Data = history.Payload(req.Kind, req.Data, "")
	if row.Value != "" {
		c.value = row.Value
		c.op.Value, req.Value = &c.value, padding.OnWire(c.op.Kind, c.value)
	}
	if c.op.Kind == history.CAS {
		var there bool
		if req.Expect, there = c.seen.get(c.op.Key); !there {
			req.Expect = padding.Pad(neverWritten)
			c.expect = neverWritten
		} else {
			c.expect = padding.Short(req.Expect)
		}
		c.op.Expect = &c.expect
	}
	return req
}

func (c *caller) send(req history.Request, due, call time.Duration) {
	c.op.Due, c.op.Call = int64(due), int64(call)
	c.do(c.slot, &c.op, req, &c.result)
}

// again repeats an operation that did not succeed, as often as the scenario has clients do.
func (c *caller) again(ctx context.Context, row plan.Row) {
	due, pause := time.Duration(c.op.Due), c.spec.Load.Backoff
	for range c.spec.Load.Retries {
		if c.op.Outcome == history.OK || sleepUntil(ctx, c.clock.Time(c.clock.Now()+pause)) != nil {
			return
		}
		if c.spec.Load.Closed && !c.offers(c.clock.Now()) {
			return
		}
		pause *= 2
		row = c.stream.row(row.Op+history.Again, row.Kind, row.Key)
		req := c.prepare(row)
		c.send(req, due, c.clock.Now())
	}
}
