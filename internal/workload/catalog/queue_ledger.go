package catalog

import (
	"strings"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A QueueLedger tracks the acknowledged messages that each queue has yet to deliver, so that the consumers can stop
// reading after the load as soon as all messages have arrived. No verdict depends on it. The producers and consumers of
// a load share one ledger; the zero value is empty.
type QueueLedger struct {
	mu     sync.Mutex // guards queues and the fields of its values
	queues map[string]*queueState
}

// A queueState is the part of a [QueueLedger] that belongs to one queue.
type queueState struct {
	// outstanding holds the values whose enqueue was confirmed but that are not consumed yet. consumedEarly holds the
	// values that were consumed before their producer got the confirmation. No value is in both sets.
	outstanding, consumedEarly map[string]bool
	// drain tracks whether the dequeues after the load prove that the queue is empty.
	drain        payload.Drain
	lastProgress time.Duration // when an outstanding message was last consumed
}

// withQueue calls f with a queue's state while it holds the lock.
func (l *QueueLedger) withQueue(key string, f func(*queueState)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queues == nil {
		l.queues = map[string]*queueState{}
	}
	if l.queues[key] == nil {
		l.queues[key] = &queueState{outstanding: map[string]bool{}, consumedEarly: map[string]bool{}}
	}
	f(l.queues[key])
}

// ConfirmEnqueue adds the message of a successful enqueue to the ledger. It ignores other operations.
func (l *QueueLedger) ConfirmEnqueue(op *history.Op) {
	if op.Kind != history.Enqueue {
		return
	}
	l.withQueue(op.Key, func(a *queueState) {
		if !a.consumedEarly[*op.Value] {
			a.outstanding[*op.Value] = true
		}
		delete(a.consumedEarly, *op.Value)
	})
}

// markConsumed records that the given messages of a queue were consumed.
func (l *QueueLedger) markConsumed(key string, items []payload.Raw, now time.Duration) {
	l.withQueue(key, func(a *queueState) {
		for _, item := range items {
			value := item.Field("value").Text()
			if a.outstanding[value] {
				delete(a.outstanding, value)
				a.lastProgress = now
			} else {
				a.consumedEarly[strings.Clone(value)] = true
			}
		}
	})
}
