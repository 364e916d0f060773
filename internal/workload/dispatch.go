package workload

import (
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// maxQueueSize limits the operations that wait for a free client. It is large because a full queue turns the open loop
// into a closed one: 64 Ki operations cover a stall of half a minute at 2000/s.
const maxQueueSize = 64 << 10

// A plannedOp is an operation from the plan that has not been sent yet.
type plannedOp struct {
	row           plan.Row
	due           time.Duration
	dispatchDelay time.Duration // how long after its due time the operation was dispatched
	clientWasFree bool          // a client was free when the operation was dispatched
	handedBack    bool          // an earlier client had the operation, but no connection
	paddedValue   string        // the value as it is sent; "" if it is not padded yet
	resumed       *attempt      // if set, an attempt to continue; the other fields are unused
}

// A dispatcher gives each due operation of an open loop to a free client, or queues it. The pool's base clients take
// turns. If all are busy, the extra client that worked last is next, so that the others become idle and can be closed.
// If the pool can grow, each shard may use at most maxPerShard clients, so that a dead shard does not delay the others.
//
// mu guards the fields below it. No operation waits while a client is idle, unless its shard has reached that limit.
// busyClients is the number of clients that are not free, and can be read without the lock.
type dispatcher struct {
	busyClients  atomic.Int64  // number of busy clients
	clientNeeded chan struct{} // signals that an operation was queued for lack of a client
	sizes        poolSizes

	mu           sync.Mutex
	freeSlots    []int        // the free base clients, longest idle first
	freeExtras   []idleClient // the free extra clients, longest idle first
	retiredSlots []int        // clients that have left the pool and are not closed yet
	vacantSlots  []int        // slots without a client, in descending order
	limit        sizeLimit
	lastQueuedAt time.Duration
	size         int // current number of clients
	maxPerShard  int // maximum number of clients that one shard may occupy
	shards       []shardQueue
	shardOf      []int // the shard of each client's operation, indexed by slot
	queuedOps    int   // number of operations in all queues
	// dropped counts the operations that found their queue full. maxQueued is the highest value of queuedOps.
	dropped, maxQueued int64
	usage              poolUsage
}

type idleClient struct {
	slot  int
	since time.Duration
}

// A shardQueue is the state of one shard in a [dispatcher].
type shardQueue struct {
	busyClients int // number of clients that are busy with this shard's operations
	queue       []plannedOp

	// handedBack holds the operations that retired clients have returned, by due time. They are older than those in
	// queue, and inserting each of them there would move the whole backlog.
	handedBack []plannedOp
}

// front returns the list that begins with the oldest waiting operation. It is empty if none is waiting.
func (s *shardQueue) front() *[]plannedOp {
	if len(s.handedBack) > 0 {
		return &s.handedBack
	}
	return &s.queue
}

func (s *shardQueue) oldestDue() time.Duration { return (*s.front())[0].due }

// newDispatcher returns a dispatcher with sizes.start free clients.
func newDispatcher(sizes poolSizes, shards int) *dispatcher {
	d := &dispatcher{
		clientNeeded: make(chan struct{}, 1), sizes: sizes, size: sizes.start,
		shards: make([]shardQueue, shards), shardOf: make([]int, sizes.max),
		usage: poolUsage{PoolData: run.PoolData{IntervalNS: int64(initialUsageInterval)}},
	}
	for slot := range sizes.start {
		d.markFree(slot, 0)
	}
	for slot := sizes.max - 1; slot >= sizes.start; slot-- {
		d.vacantSlots = append(d.vacantSlots, slot)
	}
	d.setLimit(sizes.max, sizes.maxReason, 0)
	return d
}

// offer returns the slot of a free client for an operation. If no client is available, it queues or drops the operation
// and free is false.
func (d *dispatcher) offer(it plannedOp, shard int, now time.Duration) (slot int, free bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &d.shards[shard]
	shardIsFull := s.busyClients >= d.maxPerShard
	free = d.freeClients() > 0 && !shardIsFull
	if !free && (shardIsFull || d.size >= d.limit.clients) {
		d.noteBound()
	}

	switch {
	case free:
		slot = d.takeFree()
		d.assign(slot, shard)
	case len(s.queue) < maxQueueSize/len(d.shards):
		it.paddedValue = "" // saves memory: a full queue of padded values would be large
		s.queue = append(s.queue, it)
		d.queuedOps++
		d.maxQueued = max(d.maxQueued, int64(d.queuedOps))
		d.signalClientNeeded()
	default:
		d.dropped++
	}
	d.recordUsage(now)
	return slot, free
}

func (d *dispatcher) signalClientNeeded() {
	select {
	case d.clientNeeded <- struct{}{}:
	default:
	}
}

func (d *dispatcher) freeClients() int { return len(d.freeSlots) + len(d.freeExtras) }

func (d *dispatcher) takeFree() (slot int) {
	if len(d.freeSlots) > 0 {
		slot = d.freeSlots[0]
		d.freeSlots = d.freeSlots[1:]
		return slot
	}
	last := len(d.freeExtras) - 1
	slot = d.freeExtras[last].slot
	d.freeExtras = d.freeExtras[:last]
	return slot
}

func (d *dispatcher) markFree(slot int, now time.Duration) {
	if slot < d.sizes.base {
		d.freeSlots = append(d.freeSlots, slot)
	} else {
		d.freeExtras = append(d.freeExtras, idleClient{slot, now})
	}
}

func (d *dispatcher) assign(slot, shard int) {
	d.shards[shard].busyClients++
	d.shardOf[slot] = shard
}

// release is called when a client has finished an operation. It returns the client's next operation from the queue, or
// marks the client as free.
func (d *dispatcher) release(slot int, now time.Duration) (it plannedOp, queued bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.shards[d.shardOf[slot]].busyClients--
	return d.dequeueFor(slot, now)
}

// takeJob pairs a queued operation with a free client. There are both only after [dispatcher.retireBusy], or after
// the limit was raised.
func (d *dispatcher) takeJob(now time.Duration) (j job, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for !ok && d.freeClients() > 0 && d.nextShard() >= 0 {
		j.slot = d.takeFree()
		j.plannedOp, ok = d.dequeueFor(j.slot, now)
	}
	return j, ok
}

// startableJobs yields the results of [dispatcher.takeJob] until there are no more.
func (d *dispatcher) startableJobs(now time.Duration) iter.Seq[job] {
	return func(yield func(job) bool) {
		for {
			if j, ok := d.takeJob(now); !ok || !yield(j) {
				return
			}
		}
	}
}

// dequeueFor takes the next queued operation for a client, or marks the client as free. The caller must hold d.mu.
func (d *dispatcher) dequeueFor(slot int, now time.Duration) (it plannedOp, queued bool) {
	defer d.recordUsage(now)
	if slot >= d.sizes.base && d.size > d.limit.clients {
		d.retire(slot)
		return it, false
	}

	shard := d.nextShard()
	if shard < 0 {
		d.markFree(slot, now)
		return it, false
	}

	s := &d.shards[shard]
	waiting := s.front()
	it = (*waiting)[0]
	*waiting = (*waiting)[1:]
	d.assign(slot, shard)
	d.queuedOps--
	return it, true
}

// nextShard returns the shard with the oldest queued operation, or -1 if there is none. It considers only shards that
// occupy fewer than maxPerShard clients.
func (d *dispatcher) nextShard() int {
	next := -1
	for i := 0; i < len(d.shards) && d.queuedOps > 0; i++ {
		s := &d.shards[i]
		if len(*s.front()) > 0 && s.busyClients < d.maxPerShard &&
			(next < 0 || s.oldestDue() < d.shards[next].oldestDue()) {
			next = i
		}
	}
	return next
}

func (d *dispatcher) recordUsage(now time.Duration) {
	if d.queuedOps > 0 {
		d.lastQueuedAt = now
	}
	busy := int64(d.size - d.freeClients())
	d.busyClients.Store(busy)
	d.usage.set(now, busy, int64(d.queuedOps))
}

func (d *dispatcher) queueLength() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return int64(d.queuedOps)
}

// countDeniedRetry counts a retry that the retry budget did not allow.
func (d *dispatcher) countDeniedRetry(now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.usage.RetriesDenied++
	d.usage.RetriesDeniedPerInterval[d.usage.advance(now)]++
}

// Time resolution of the series in [run.PoolData]. The interval doubles whenever the series reach maxUsageIntervals
// entries, so their size is bounded.
const (
	initialUsageInterval = 100 * time.Millisecond
	maxUsageIntervals    = 4096
)

// A poolUsage accumulates the time series of [run.PoolData].
type poolUsage struct {
	run.PoolData
	clients int64
	// recordedUntil is the time in ns up to which usage is recorded. busy and queued are the numbers of busy clients
	// and queued operations at that time.
	recordedUntil, busy, queued int64
}

// set records the numbers of busy clients and queued operations from now on.
func (u *poolUsage) set(now time.Duration, busy, queued int64) {
	i := u.advance(now)
	u.busy = busy
	u.queued = queued
	u.Busy[i] = max(u.Busy[i], busy)
	u.Queued[i] = max(u.Queued[i], queued)
}

// markAllBusy records that no client was available in the intervals that ended between since and now.
func (u *poolUsage) markAllBusy(since, now time.Duration) {
	current := u.advance(now)
	for i := int(max(int64(since), 0) / u.IntervalNS); i < current; i++ {
		u.AllBusyNS += u.IntervalNS - u.AllBusyNSPerInterval[i]
		u.AllBusyNSPerInterval[i] = u.IntervalNS
	}
}

// advance records the latest numbers of busy clients and queued operations up to the time now. It returns the index of
// the current interval.
func (u *poolUsage) advance(now time.Duration) int {
	for {
		i := int(u.recordedUntil / u.IntervalNS)
		if i == maxUsageIntervals {
			u.coarsen()
			continue
		}
		if i == len(u.Busy) {
			u.Busy = append(u.Busy, u.busy)
			u.Queued = append(u.Queued, u.queued)
			u.AllBusyNSPerInterval = append(u.AllBusyNSPerInterval, 0)
			u.RetriesDeniedPerInterval = append(u.RetriesDeniedPerInterval, 0)
		}
		if u.recordedUntil >= int64(now) {
			return i
		}
		until := min(int64(now), int64(i+1)*u.IntervalNS)
		if u.busy >= u.clients {
			u.AllBusyNS += until - u.recordedUntil
			u.AllBusyNSPerInterval[i] += until - u.recordedUntil
		}
		u.recordedUntil = until
	}
}

// coarsen doubles the length of the intervals by merging each pair of adjacent entries.
func (u *poolUsage) coarsen() {
	const n = maxUsageIntervals / 2
	for i := range n {
		a, b := 2*i, 2*i+1
		u.Busy[i] = max(u.Busy[a], u.Busy[b])
		u.Queued[i] = max(u.Queued[a], u.Queued[b])
		u.AllBusyNSPerInterval[i] = u.AllBusyNSPerInterval[a] + u.AllBusyNSPerInterval[b]
		u.RetriesDeniedPerInterval[i] = u.RetriesDeniedPerInterval[a] + u.RetriesDeniedPerInterval[b]
	}
	u.Busy = u.Busy[:n]
	u.Queued = u.Queued[:n]
	u.AllBusyNSPerInterval = u.AllBusyNSPerInterval[:n]
	u.RetriesDeniedPerInterval = u.RetriesDeniedPerInterval[:n]
	u.IntervalNS *= 2
}
