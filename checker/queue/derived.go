package queue

import (
	"maps"
	"slices"

	"brownout/internal/history"
)

// Derived implements [checker.Deriver].
func (c *queueChecker) Derived(yield func(*history.Op) bool) {
	for _, key := range slices.Sorted(maps.Keys(c.queues)) {
		if c.malformedReason != "" || !c.queues[key].yieldLatencies(yield) {
			return
		}
	}
}

// yieldLatencies yields the time from each enqueue to its first delivery, and then the redeliveries. For a confirmed
// message that never arrived, it yields the message's age at the last dequeue, with an unknown outcome. It yields no
// latencies if the queue had no consumer until the end of the run.
func (q *queueLog) yieldLatencies(yield func(*history.Op) bool) bool {
	var op history.Op
	emit := func(kind history.Kind, from int64, d *delivery, outcome history.Outcome) bool {
		op = history.Op{
			ID: d.message.ID, Client: d.client, Key: q.key, Kind: kind, Phase: history.Background, Node: d.Node.Value(),
			Outcome: outcome, Due: from, Call: from, Return: d.Returned,
		}
		return from > d.Returned || yield(&op)
	}
	for _, m := range q.messages {
		more := true
		switch {
		case !q.hadConsumer, m.preloaded:
		case m.firstDelivery != nil:
			more = emit(history.Delivery, m.Sent, m.firstDelivery, history.OK)
		case m.outcome == history.OK:
			more = emit(history.Delivery, m.Sent, &delivery{OpRef: q.lastDequeue.OpRef, message: m}, history.Unknown)
		}
		if !more {
			return false
		}
	}
	for _, d := range q.deliveries {
		if d.isRedelivery && !emit(history.Redelivery, d.Returned, d, history.OK) {
			return false
		}
	}
	return true
}
