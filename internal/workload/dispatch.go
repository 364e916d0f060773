package workload

import (
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// queueSize bounds the operations that wait for a free client. It is large
// because a full queue turns the open loop into a closed one: 64 Ki operations
// are half a minute of standstill at 2000/s.
const queueSize = 64 << 10

// An item is a planned operation on its way to a client.
type item struct {
	row    plan.Row
	due    time.Duration
	queued time.Duration // lateness when it was queued
	idle   bool          // a client was free then
	wire   string        // the padded value; "" if it is not padded yet
	audit  bool          // only the audit read of the key
	begun  *attempt      // in place of the other fields: an attempt to continue
}

// A dispatcher gives each due operation of an open loop to the client that has been free longest, or queues it.
//
// mu guards the fields below it. At most one of free and queue has elements, so no operation waits while a client is
// idle. busy mirrors the number of clients that are not in free, for readers without the lock.
type dispatcher struct {
	busy atomic.Int64 // clients

	mu                 sync.Mutex
	free               []int
	queue              []item
	dropped, maxQueued int64
	usage              usage
}

func newDispatcher(clients int) *dispatcher {
	d := &dispatcher{usage: usage{clients: int64(clients), PoolData: run.PoolData{Step: int64(usageStep)}}}
	for slot := range clients {
		d.free = append(d.free, slot)
	}
	return d
}

// offer returns the client that shall do an operation now. If none is free, the operation is queued or dropped.
func (d *dispatcher) offer(it item, now time.Duration) (slot int, free bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	free = len(d.free) > 0
	switch {
	case free:
		slot = d.free[0]
		d.free = d.free[1:]
	case len(d.queue) < queueSize:
		it.wire = "" // a full queue of padded values would be large
		d.queue = append(d.queue, it)
		d.maxQueued = max(d.maxQueued, int64(len(d.queue)))
	default:
		d.dropped++
	}
	d.record(now)
	return slot, free
}

// borrow returns a client for an audit read if more than half of them are free.
func (d *dispatcher) borrow(now time.Duration) (slot int, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if 2*int64(len(d.free)-1) < d.usage.clients {
		return 0, false
	}
	slot = d.free[0]
	d.free = d.free[1:]
	d.record(now)
	return slot, true
}

// release returns a queued operation for a client that has finished one, or else notes that the client is free.
func (d *dispatcher) release(slot int, now time.Duration) (it item, queued bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	queued = len(d.queue) > 0
	if queued {
		it = d.queue[0]
		d.queue = d.queue[1:]
	} else {
		d.free = append(d.free, slot)
	}
	d.record(now)
	return it, queued
}

func (d *dispatcher) record(now time.Duration) {
	busy := d.usage.clients - int64(len(d.free))
	d.busy.Store(busy)
	d.usage.set(now, busy, int64(len(d.queue)))
}

func (d *dispatcher) queued() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int64(len(d.queue))
}

// deny counts a retry that the budget denied.
func (d *dispatcher) deny(now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.usage.Denied++
	d.usage.DeniedIn[d.usage.advance(now)]++
}

// Resolution of [run.PoolData]. The step doubles when the series are full, so their size is bounded.
const (
	usageStep  = 100 * time.Millisecond
	usageSteps = 4096
)

// A usage accumulates [run.PoolData].
type usage struct {
	run.PoolData
	clients          int64
	at, busy, queued int64 // the latest state
}

// set records the state that begins now.
func (u *usage) set(now time.Duration, busy, queued int64) {
	i := u.advance(now)
	u.busy = busy
	u.queued = queued
	u.Busy[i] = max(u.Busy[i], busy)
	u.Queued[i] = max(u.Queued[i], queued)
}

// advance extends the latest state until now, and returns the current step.
func (u *usage) advance(now time.Duration) int {
	for {
		i := int(u.at / u.Step)
		if i == usageSteps {
			u.coarsen()
			continue
		}
		if i == len(u.Busy) {
			u.Busy = append(u.Busy, u.busy)
			u.Queued = append(u.Queued, u.queued)
			u.FullFor = append(u.FullFor, 0)
			u.DeniedIn = append(u.DeniedIn, 0)
		}
		if u.at >= int64(now) {
			return i
		}
		until := min(int64(now), int64(i+1)*u.Step)
		if u.busy == u.clients {
			u.Full += until - u.at
			u.FullFor[i] += until - u.at
		}
		u.at = until
	}
}

// coarsen doubles the step.
func (u *usage) coarsen() {
	const n = usageSteps / 2
	for i := range n {
		a, b := 2*i, 2*i+1
		u.Busy[i] = max(u.Busy[a], u.Busy[b])
		u.Queued[i] = max(u.Queued[a], u.Queued[b])
		u.FullFor[i] = u.FullFor[a] + u.FullFor[b]
		u.DeniedIn[i] = u.DeniedIn[a] + u.DeniedIn[b]
	}
	u.Busy = u.Busy[:n]
	u.Queued = u.Queued[:n]
	u.FullFor = u.FullFor[:n]
	u.DeniedIn = u.DeniedIn[:n]
	u.Step *= 2
}
