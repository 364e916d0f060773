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

// A queueWorker is one of the consumers that compete for the messages of a queue. It records each delivery before it
// acknowledges the delivery.
type queueWorker struct {
	Session
	ledger *QueueLedger
	// pull is the payload of the worker's dequeue requests.
	pull      payload.Pull
	timeout   time.Duration
	nackShare float64 // fraction of the messages that the worker leaves unacknowledged for a while and then nacks
	rng       *rand.Rand

	heldBatches []heldBatch // batches that wait for their nack, oldest first
	heldCount   int         // total number of messages in heldBatches

	crashAt time.Duration // time of the next simulated crash, which abandons the held messages
}

// A heldBatch is a set of received messages that a worker leaves unacknowledged and will nack later. Until then the
// store must keep these messages through any fault. That tests the durability of a queue that is otherwise nearly
// empty.
type heldBatch struct {
	key    string
	items  []payload.Raw
	nackAt time.Duration
}

// Timing of the workers' simulated crashes. The crashes are staggered, so that other workers can receive the abandoned
// messages.
const (
	firstCrashDelay     = time.Second
	ackTimeoutsPerCrash = 5 // time between two crashes of a worker, in ack timeouts
)

func newQueueActors(l plan.Load, runSeed uint64) (actors []Actor) {
	settings := Settings(l.Settings)
	consumers := settings.Count("consumers")
	count := max(consumers, 1)
	for i := range count {
		var live []string
		if consumers > 0 {
			live = assignedQueues(i, count, max(l.Keys-settings.Count("backlogs"), 1))
		}
		// A worker also drains the queues that it consumed during the load, because its client may hold prefetched
		// messages from them.
		all := slices.Concat(live, assignedQueues(i, count, l.Keys))
		slices.Sort(all)
		all = slices.Compact(all)
		actors = append(actors, func(ctx context.Context, s Session) {
			w := &queueWorker{
				Session: s, ledger: s.Ledger(), pull: dequeuePayload(l), timeout: l.Timeout,
				nackShare: settings.Fraction("nack"),
				rng:       seed.Stream(runSeed, "nack"+strconv.Itoa(i)),
			}
			w.crashAt = s.Now() + firstCrashDelay + time.Duration(i)*w.ackTimeout()
			w.consume(ctx, live)
			w.drain(ctx, all)
		})
	}
	return actors
}

// assignedQueues returns the queues that are assigned to worker i. Each queue has at least one worker, and each worker
// has at least one queue.
func assignedQueues(i, workers, queues int) (keys []string) {
	for n := i; n < max(workers, queues); n += workers {
		keys = append(keys, "k"+strconv.Itoa(n%queues))
	}
	return keys
}

// consume takes messages from the given queues until the run reaches the [Draining] stage.
func (w *queueWorker) consume(ctx context.Context, keys []string) {
	if len(keys) > 1 { // Wait only briefly for messages, so that an empty queue does not delay the others.
		w.pull.WaitMS = 1
	}
	for w.Stage() != Draining && ctx.Err() == nil {
		next := w.Now() + fetchInterval
		for _, key := range keys {
			if w.Stage() != Draining && w.consumeBatch(ctx, key) >= w.pull.Max {
				next = 0
			}
		}
		w.crashIfDue(ctx)
		w.Sleep(ctx, next-w.Now())
	}
}

// crashIfDue simulates a crash: it drops the connection without an ack or a nack for the held messages. The store must
// then redeliver them by itself.
func (w *queueWorker) crashIfDue(ctx context.Context) {
	if len(w.heldBatches) == 0 || w.Now() < w.crashAt || w.Stage() != Loading || w.Reconnect(ctx) != nil {
		return
	}
	w.heldBatches = nil
	w.heldCount = 0
	w.crashAt = w.Now() + ackTimeoutsPerCrash*w.ackTimeout()
}

// drain consumes each queue until it has no outstanding message, is proven empty, or has stalled.
func (w *queueWorker) drain(ctx context.Context, keys []string) {
	w.pull.Drain = true
	w.pull.WaitMS = min(w.pull.WaitMS, fetchInterval.Milliseconds())
	w.timeout = max(w.timeout, 2*time.Second)
	w.nackShare = 0
	began := w.Now()
	// The timeout includes two ack timeouts, because a late redelivery restarts the wait for proof that the queue is
	// empty.
	idleTimeout := payload.StallTimeout + 2*w.ackTimeout() + shortStallTimeout
	for len(keys) > 0 && ctx.Err() == nil {
		next := w.Now() + 2*fetchInterval
		keys = slices.DeleteFunc(keys, func(key string) (done bool) {
			taken := w.consumeBatch(ctx, key)
			if taken > 0 {
				next = 0
			}
			w.ledger.withQueue(key, func(a *queueState) {
				idle := w.Now() - max(began, a.lastProgress)
				// Keep reading briefly after the last expected message, in case the store then delivers a message that
				// was never enqueued.
				settled := len(a.outstanding) == 0 && (taken == 0 || idle > time.Second)
				done = settled || a.drain.Covers(0) || idle > idleTimeout
			})
			return done
		})
		w.Sleep(ctx, next-w.Now())
	}
}

// consumeBatch dequeues a batch, acknowledges or holds each message, and returns the number of messages.
func (w *queueWorker) consumeBatch(ctx context.Context, key string) int {
	w.nackDueBatches(ctx)
	op, rep := w.do(ctx, history.Request{Kind: history.Dequeue, Key: key, Data: Encode(w.pull)})
	if w.pull.Drain {
		w.ledger.withQueue(key, func(a *queueState) { a.drain.Add(&op) })
	}
	if op.Outcome != history.OK {
		return 0
	}
	held, removed := splitDeliveries(rep)
	w.ledger.markConsumed(key, removed, w.Now())
	var acks, nacks []payload.Raw
	for _, item := range held {
		if w.rng.Float64() < w.nackShare {
			nacks = append(nacks, item)
		} else {
			acks = append(acks, item)
		}
	}
	if nacks != nil {
		w.heldBatches = append(w.heldBatches, heldBatch{key, nacks, w.Now() + w.ackTimeout()/2})
		w.heldCount += len(nacks)
	}
	if acks != nil {
		ack, _ := w.do(ctx, ackOrNackRequest(history.Ack, key, acks))
		if ack.Outcome != history.Fail || w.pull.Drain {
			w.ledger.markConsumed(key, acks, w.Now())
		}
	}
	return len(held) + len(removed)
}

// nackDueBatches nacks the unacknowledged messages whose time has come, or all of them after the load. It nacks
// messages early if they take up more than a quarter of the client's prefetch limit.
func (w *queueWorker) nackDueBatches(ctx context.Context) {
	for len(w.heldBatches) > 0 && (w.pull.Drain || w.heldBatches[0].nackAt <= w.Now() || w.heldCount > w.pull.Max/4) {
		h := w.heldBatches[0]
		w.heldBatches = w.heldBatches[1:]
		w.heldCount -= len(h.items)
		w.do(ctx, ackOrNackRequest(history.Nack, h.key, h.items))
	}
}

func (w *queueWorker) ackTimeout() time.Duration {
	return time.Duration(w.pull.AckTimeoutMS) * time.Millisecond
}

func (w *queueWorker) do(ctx context.Context, req history.Request) (history.Op, history.Reply) {
	op, rep := w.Send(ctx, req, w.timeout)
	if w.pull.Drain {
		op.Phase = history.Final
	}
	w.Record(&op)
	return op, rep
}
