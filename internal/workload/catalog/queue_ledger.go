package catalog

import (
	"strings"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// A Ledger tracks the acknowledged messages that each queue has yet to deliver, so that a drain can end as soon as all
// have arrived. No verdict depends on it. The producers and consumers of a load share one ledger; the zero value is
// empty.
type Ledger struct {
	mu     sync.Mutex // guards queues and the fields of its values
	queues map[string]*account
}

// A queueState is the part of a [Ledger] that belongs to one queue.
type account struct {
	// outstanding holds the values whose enqueue was confirmed but that are not consumed yet. consumedEarly holds the
	// values that were consumed before their producer got the confirmation. No value is in both sets.
	owed, early map[string]bool
	drain       payload.Drain
	advanced    time.Duration // when an outstanding message was last consumed
}

// withQueue calls f with a queue's state while it holds the lock.
func (l *Ledger) with(key string, f func(*account)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queues == nil {
		l.queues = map[string]*account{}
	}
	if l.queues[key] == nil {
		l.queues[key] = &account{owed: map[string]bool{}, early: map[string]bool{}}
	}
	f(l.queues[key])
}

// Confirm adds the message of a successful enqueue to the ledger. It ignores other operations.
func (l *Ledger) Confirm(op *history.Op) {
	if op.Kind != history.Enqueue {
		return
	}
	l.with(op.Key, func(a *account) {
		if !a.early[*op.Value] {
			a.owed[*op.Value] = true
		}
		delete(a.early, *op.Value)
	})
}

// markConsumed records that the given messages of a queue were consumed.
func (l *Ledger) settle(key string, items []payload.Raw, now time.Duration) {
	l.with(key, func(a *account) {
		for _, item := range items {
			value := item.Field("value").Text()
			if a.owed[value] {
				delete(a.owed, value)
				a.advanced = now
			} else {
				a.early[strings.Clone(value)] = true
			}
		}
	})
}
