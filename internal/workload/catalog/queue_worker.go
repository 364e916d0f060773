package catalog

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/seed"
)

// A worker is one of the competing consumers. It records each delivery before it acknowledges it.
type worker struct {
	Session
	ledger  *Ledger
	pull    payload.Pull
	timeout time.Duration
	nack    float64 // share of deliveries
	rng     *rand.Rand

	holds []hold // oldest first
	held  int    // messages in holds

	crashAt time.Duration // from then on, the worker abandons what it holds
}

// A hold is the part of a batch that a worker will return. Until then the store must keep it, through any fault, which
// tests a queue that is otherwise nearly empty.
type hold struct {
	key   string
	items []payload.Raw
	until time.Duration
}

// When a worker crashes. The workers take turns, so that the others can receive what one has abandoned.
const (
	firstCrash    = time.Second
	crashInterval = 5 // ack timeouts
)

func workers(l plan.Load, seedOf uint64) (actors []Actor) {
	settings := Settings(l.Settings)
	consumers := settings.Count("consumers")
	count := max(consumers, 1)
	for i := range count {
		var live []string
		if consumers > 0 {
			live = queuesOf(i, count, max(l.Keys-settings.Count("backlogs"), 1))
		}
		// A worker drains its own queues too, because its client may hold prefetched messages of theirs.
		all := slices.Concat(live, queuesOf(i, count, l.Keys))
		slices.Sort(all)
		all = slices.Compact(all)
		actors = append(actors, func(ctx context.Context, s Session) {
			w := &worker{
				Session: s, ledger: s.Ledger(), pull: pullFor(l), timeout: l.Timeout, nack: settings.Share("nack"),
				rng: seed.Stream(seedOf, "nack"+strconv.Itoa(i)),
			}
			w.crashAt = s.Now() + firstCrash + time.Duration(i)*w.ackTimeout()
			w.consume(ctx, live)
			w.drain(ctx, all)
		})
	}
	return actors
}

// queuesOf returns the share of worker i. Each queue has a worker, and each worker a queue.
func queuesOf(i, workers, queues int) (keys []string) {
	for n := i; n < max(workers, queues); n += workers {
		keys = append(keys, "k"+strconv.Itoa(n%queues))
	}
	return keys
}

// consume takes messages until the drain begins.
func (w *worker) consume(ctx context.Context, keys []string) {
	if len(keys) > 1 { // an empty queue must not delay the others
		w.pull.WaitMS = 1
	}
	for w.Stage() != Draining && ctx.Err() == nil {
		next := w.Now() + fetchEvery
		for _, key := range keys {
			if w.Stage() != Draining && w.take(ctx, key) >= w.pull.Max {
				next = 0
			}
		}
		w.crash(ctx)
		w.Sleep(ctx, next-w.Now())
	}
}

// crash drops the connection without an ack or a nack for the held messages, if that is due. The store must deliver
// them again by itself, which is what acknowledgements are for.
func (w *worker) crash(ctx context.Context) {
	if len(w.holds) == 0 || w.Now() < w.crashAt || w.Stage() != Loading || w.Reconnect(ctx) != nil {
		return
	}
	w.holds = nil
	w.held = 0
	w.crashAt = w.Now() + crashInterval*w.ackTimeout()
}

// drain takes messages from each queue until it owes none, is proven empty, or has stalled.
func (w *worker) drain(ctx context.Context, keys []string) {
	w.pull.Drain = true
	w.pull.WaitMS = min(w.pull.WaitMS, fetchEvery.Milliseconds())
	w.timeout = max(w.timeout, 2*time.Second)
	w.nack = 0
	began := w.Now()
	// A late redelivery restarts the proof, so the patience allows for two ack timeouts.
	patience := payload.StallAfter + 2*w.ackTimeout() + briefWait
	for len(keys) > 0 && ctx.Err() == nil {
		next := w.Now() + 2*fetchEvery
		keys = slices.DeleteFunc(keys, func(key string) (done bool) {
			taken := w.take(ctx, key)
			if taken > 0 {
				next = 0
			}
			w.ledger.with(key, func(a *account) {
				idle := w.Now() - max(began, a.advanced)
				// What follows the last owed message may be a phantom, so the worker reads on for a moment.
				settled := len(a.owed) == 0 && (taken == 0 || idle > time.Second)
				done = settled || a.drain.Covers(0) || idle > patience
			})
			return done
		})
		w.Sleep(ctx, next-w.Now())
	}
}

// take dequeues a batch, acknowledges or holds each message, and returns their number.
func (w *worker) take(ctx context.Context, key string) int {
	w.release(ctx)
	op, rep := w.do(ctx, history.Request{Kind: history.Dequeue, Key: key, Data: Encode(w.pull)})
	if w.pull.Drain {
		w.ledger.with(key, func(a *account) { a.drain.Add(&op) })
	}
	if op.Outcome != history.OK {
		return 0
	}
	held, removed := deliveriesOf(rep)
	w.ledger.settle(key, removed, w.Now())
	var acks, nacks []payload.Raw
	for _, item := range held {
		if w.rng.Float64() < w.nack {
			nacks = append(nacks, item)
		} else {
			acks = append(acks, item)
		}
	}
	if nacks != nil {
		w.holds = append(w.holds, hold{key, nacks, w.Now() + w.ackTimeout()/2})
		w.held += len(nacks)
	}
	if acks != nil {
		ack, _ := w.do(ctx, receiptRequest(history.Ack, key, acks))
		if ack.Outcome != history.Fail || w.pull.Drain {
			w.ledger.settle(key, acks, w.Now())
		}
	}
	return len(held) + len(removed)
}

// release returns the held messages that are due, and all in the drain. It leaves most of a client's prefetch free.
func (w *worker) release(ctx context.Context) {
	for len(w.holds) > 0 && (w.pull.Drain || w.holds[0].until <= w.Now() || w.held > w.pull.Max/4) {
		h := w.holds[0]
		w.holds = w.holds[1:]
		w.held -= len(h.items)
		w.do(ctx, receiptRequest(history.Nack, h.key, h.items))
	}
}

func (w *worker) ackTimeout() time.Duration {
	return time.Duration(w.pull.AckTimeoutMS) * time.Millisecond
}

func (w *worker) do(ctx context.Context, req history.Request) (history.Op, history.Reply) {
	op, rep := w.Send(ctx, req, w.timeout)
	if w.pull.Drain {
		op.Phase = history.Final
	}
	w.Record(&op)
	return op, rep
}
