package payload

import (
	"time"

	"brownout/internal/history"
)

// A Drain decides whether the final dequeues of one queue prove that no message is left. Consumers and the checker use
// the same type, so that consumers keep dequeuing for as long as the checker's proof requires. The dequeues may be
// added in any order.
type Drain struct {
	quiet      bool  // some dequeue returned no messages, and the store did not report a non-empty queue
	first      int64 // call time of the first dequeue that returned no messages
	last       int64 // call time of the last dequeue that returned no messages
	stated     bool  // in that last dequeue, the store reported that the queue was empty
	busy       int64 // latest return time of a dequeue that returned, or may have returned, messages
	ackTimeout time.Duration
}

// Add records a dequeue of the drain. It reports whether op is the latest dequeue so far that returned no messages.
func (d *Drain) Add(op *history.Op) bool {
	timeout := Raw(op.Data).Field("request").Field("ack_timeout_ms").Number(0)
	d.ackTimeout = max(d.ackTimeout, time.Duration(timeout)*time.Millisecond)
	reply := Raw(op.Data).Field("reply")
	none := reply.Field("messages") == "[]" || reply.Field("messages") == "null"
	if op.Outcome == history.Fail {
		return false
	}
	if op.Outcome != history.OK || !none || reply.Field("empty") == "false" {
		d.busy = max(d.busy, op.Return)
		return false
	}
	if !d.quiet || op.Call < d.first {
		d.first = op.Call
	}
	d.quiet = true
	if op.Call < d.last {
		return false
	}
	d.last = op.Call
	d.stated = reply.Field("empty") == "true"
	return true
}

// Stated reports whether the store explicitly reported that the queue is empty, as opposed to only returning no
// messages.
func (d *Drain) Stated() bool { return d.stated }

// Wait returns how long dequeues must keep returning no messages. Even a store that reports an empty queue is given
// time to redeliver, because its message count may lag.
func (d *Drain) Wait() time.Duration {
	if d.stated {
		return d.ackTimeout * 3 / 2
	}
	return d.ackTimeout + StallAfter
}

// Covers reports whether the drain lasted long enough to receive every message that has been in the queue since the
// given time.
func (d *Drain) Covers(since int64) bool {
	return d.quiet && d.last-max(d.first, d.busy, since) >= int64(d.Wait())
}
