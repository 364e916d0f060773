package workload

import (
	"context"
	"strconv"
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
	c := &caller{load: l, slot: slot}
	if l.spec.Load.Closed {
		c.closedLoop(ctx)
		return
	}
	for it, more := <-l.queue.inbox[slot]; more; it, more = l.queue.next(slot, l.clock.Now()) {
		l.raise(it.row.Op)
		req, call := c.prepare(it.row), l.clock.Now()
		if ctx.Err() != nil {
			c.op.Due, c.op.Call, c.op.Return = int64(it.due), int64(call), int64(call)
			c.op.Outcome, c.op.Error = history.Fail, "not sent: the load ended before a client was free"
			l.unsent.Add(1)
			l.logs[slot].Add(&c.op)
			continue
		}
		l.lateBy(it, call)
		c.send(req, it.due, call)
		c.again(ctx, it.row)
	}
}

func (c *caller) closedLoop(ctx context.Context) {
	if sleepUntil(ctx, c.clock.Time(c.spec.Start)) != nil {
		return
	}
	for {
		c.rest(ctx, c.slot)
		row, more := c.take(ctx)
		if !more {
			return
		}
		c.raise(row.Op)
		req, call := c.prepare(row), c.clock.Now()
		c.send(req, call, call)
		c.again(ctx, row)
	}
}

// prepare makes an operation of a planned one.
func (c *caller) prepare(row plan.Row) history.Request {
	padding := c.spec.padding()
	c.op = history.Op{ID: row.Op, Client: c.names[c.slot], Key: row.Key, Kind: history.Kind(row.Kind)}
	req := history.Request{Kind: c.op.Kind, Key: c.op.Key, Data: history.Data(row.Data)}
	c.op.Data = history.Payload(req.Kind, req.Data, "")
	if row.Value != "" {
		c.value = row.Value
		c.op.Value, req.Value = &c.value, padding.OnWire(c.op.Kind, c.value)
	}
	if c.op.Kind == history.CAS {
		var there bool
		if req.Expect, there = c.seen.get(c.op.Key); !there {
			c.expect = c.initial(c.op.Key)
			req.Expect = padding.Pad(c.expect)
		} else {
			c.expect = padding.Short(req.Expect)
		}
		c.op.Expect = &c.expect
	}
	return req
}

// initial returns what a cas expects of a key that no client has seen a value of.
func (c *caller) initial(key string) string {
	n, err := strconv.ParseInt(key[1:], 10, 64)
	if !c.preloaded || err != nil {
		return neverWritten
	}
	return c.workload.Stream(history.Preloaded+n, history.Put, key).Value
}

func (c *caller) send(req history.Request, due, call time.Duration) {
	c.op.Due, c.op.Call = int64(due), int64(call)
	c.do(c.slot, &c.op, req, &c.result)
}

// again retries an operation that did not succeed, as far as the retry policy allows.
func (c *caller) again(ctx context.Context, row plan.Row) {
	c.retry.earn()
	due := time.Duration(c.op.Due)
	for retries := 0; retries < c.spec.Load.Retries && c.op.Outcome != history.OK; retries++ {
		now := c.clock.Now()
		if !c.retry.spend() {
			c.queue.deny(now)
			return
		}
		if sleepUntil(ctx, c.clock.Time(now+c.retry.pause(row.Op, retries))) != nil {
			return
		}
		if c.spec.Load.Closed && !c.offers(c.clock.Now()) {
			return
		}
		c.retries.Add(1)
		row = c.stream.retry(row, row.Op+history.Again)
		req := c.prepare(row)
		c.send(req, due, c.clock.Now())
	}
}
