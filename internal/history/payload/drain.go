package payload

import (
	"time"

	"brownout/internal/history"
)

// A Drain decides whether the dequeues that follow the load prove that a queue has no message left. Consumers and the
// checker use the same type, so that consumers keep dequeuing for as long as the checker's proof requires. The dequeues
// may be added in any order.
type Drain struct {
	sawEmpty       bool  // some dequeue returned no messages, and the store did not report a non-empty queue
	firstEmptyCall int64 // call time of the first dequeue that returned no messages
	lastEmptyCall  int64 // call time of the last dequeue that returned no messages
	reportedEmpty  bool  // in that last dequeue, the store reported that the queue was empty
	lastBusyReturn int64 // latest return time of a dequeue that returned, or may have returned, messages
	ackTimeout     time.Duration
}

// Add records a dequeue that was made after the load ended. It reports whether op is the latest dequeue so far that
// returned no messages.
func (d *Drain) Add(op *history.Op) bool {
	timeout := Raw(op.Data).Field("request").Field("ack_timeout_ms").Number(0)
	d.ackTimeout = max(d.ackTimeout, time.Duration(timeout)*time.Millisecond)
	reply := Raw(op.Data).Field("reply")
	noMessages := reply.Field("messages") == "[]" || reply.Field("messages") == "null"
	if op.Outcome == history.Fail {
		return false
	}
	if op.Outcome != history.OK || !noMessages || reply.Field("empty") == "false" {
		d.lastBusyReturn = max(d.lastBusyReturn, op.Return)
		return false
	}
	if !d.sawEmpty || op.Call < d.firstEmptyCall {
		d.firstEmptyCall = op.Call
	}
	d.sawEmpty = true
	if op.Call < d.lastEmptyCall {
		return false
	}
	d.lastEmptyCall = op.Call
	d.reportedEmpty = reply.Field("empty") == "true"
	return true
}

// ReportedEmpty reports whether the store explicitly reported that the queue is empty, as opposed to only returning no
// messages.
func (d *Drain) ReportedEmpty() bool { return d.reportedEmpty }

// Wait returns how long dequeues must keep returning no messages. Even a store that reports an empty queue is given
// time to redeliver, because its message count may lag.
func (d *Drain) Wait() time.Duration {
	if d.reportedEmpty {
		return d.ackTimeout * 3 / 2
	}
	return d.ackTimeout + StallTimeout
}

// Covers reports whether the drain lasted long enough to receive every message that has been in the queue since the
// given time.
func (d *Drain) Covers(since int64) bool {
	return d.sawEmpty && d.lastEmptyCall-max(d.firstEmptyCall, d.lastBusyReturn, since) >= int64(d.Wait())
}
