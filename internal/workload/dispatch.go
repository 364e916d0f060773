package workload

import (
	"iter"
	"slices"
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
// Each [lane] may use at most maxPerLane clients, so that a dead shard or a slow node does not delay the others.
//
// mu guards the fields below it. No operation waits while a client of its node is idle, unless its lane is full.
// busyClients is the number of clients that are not free, and can be read without the lock.
type dispatcher struct {
	busyClients  atomic.Int64  // number of busy clients
	clientNeeded chan struct{} // signals that an operation was queued for lack of a client
	sizes        poolSizes
	growsSlowly  bool             // a new client takes long to start
	refusals     *refusalDetector // knows which clients are established

	mu             sync.Mutex
	freeSlots      []int        // the free base clients, longest idle first
	freeExtras     []idleClient // the free extra clients, longest idle first
	retiredSlots   []int        // clients that have left the pool and are not closed yet
	vacantSlots    []int        // slots without a client, in descending order
	limit          sizeLimit
	lastQueuedAt   time.Duration
	size           int // current number of clients
	maxPerLane     int // maximum number of clients that one lane may occupy
	lanes          []lane
	slots          []clientState
	newClientsBusy int // number of busy clients that are not established
	queuedOps      int // number of operations in all queues
	// dropped counts the operations that found their queue full. maxQueued is the highest value of queuedOps.
	dropped, maxQueued int64
	usage              poolUsage
}

type idleClient struct {
	slot  int
	since time.Duration
}

// A clientState describes a client's current or latest operation.
type clientState struct {
	lane, node   int
	isBusy       bool
	isNew        bool // the client's previous operation did not succeed, so it may have to connect
	began, ended time.Duration
	mayEvictAt   time.Duration // see [dispatcher.evictForBlockedClients]
}

// anyNode stands for all nodes when a client or a lane is selected.
const anyNode = -1

// A lane holds the operations for one shard on one node. Its node is 0 if the clients choose the nodes.
type lane struct {
	node        int
	busyClients int // number of clients that are busy with this lane's operations
	queue       []plannedOp

	// handedBack holds the operations that retired clients have returned, by due time. They are older than those in
	// queue, and inserting each of them there would move the whole backlog.
	handedBack []plannedOp
}

// front returns the list that begins with the oldest waiting operation. It is empty if none is waiting.
func (s *lane) front() *[]plannedOp {
	if len(s.handedBack) > 0 {
		return &s.handedBack
	}
	return &s.queue
}

func (s *lane) oldestDue() time.Duration { return (*s.front())[0].due }

// newDispatcher returns a dispatcher with sizes.start free clients.
func newDispatcher(sizes poolSizes, shards int) *dispatcher {
	d := &dispatcher{
		clientNeeded: make(chan struct{}, 1), sizes: sizes, size: sizes.start,
		lanes: make([]lane, shards), slots: make([]clientState, sizes.max),
		refusals: &refusalDetector{established: make([]bool, sizes.max)},
		usage:    poolUsage{PoolData: run.PoolData{IntervalNS: int64(initialUsageInterval)}},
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
func (d *dispatcher) offer(it plannedOp, lane int, now time.Duration) (slot int, free bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &d.lanes[lane]
	laneIsFull := s.busyClients >= d.maxPerLane
	if !laneIsFull {
		slot, free = d.takeFreeFor(s.node)
	}
	if !free && (laneIsFull || d.size >= d.limit.clients) {
		d.noteBound()
	}

	switch {
	case free:
		d.assign(slot, lane, now)
	case len(s.queue) < maxQueueSize/len(d.lanes):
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

// takeFreeFor takes a free client for an operation on a node.
func (d *dispatcher) takeFreeFor(node int) (slot int, found bool) {
	slot, found = d.takeFree(node)
	if !found && d.mayMoveClients() {
		return d.takeFree(anyNode)
	}
	return slot, found
}

// hasFreeFor reports whether [dispatcher.takeFreeFor] would find a client.
func (d *dispatcher) hasFreeFor(node int) bool {
	if d.mayMoveClients() {
		node = anyNode
	}
	return slices.ContainsFunc(d.freeSlots, func(slot int) bool { return d.isOn(slot, node) }) ||
		slices.ContainsFunc(d.freeExtras, func(c idleClient) bool { return d.isOn(c.slot, node) })
}

func (d *dispatcher) isOn(slot, node int) bool { return node == anyNode || d.slots[slot].node == node }

func (d *dispatcher) takeFree(node int) (slot int, found bool) {
	for i, slot := range d.freeSlots {
		if d.isOn(slot, node) {
			copy(d.freeSlots[1:], d.freeSlots[:i]) // the client is near the front, so this moves few others
			d.freeSlots = d.freeSlots[1:]
			return slot, true
		}
	}
	return d.takeFreeExtra(node)
}

func (d *dispatcher) takeFreeExtra(node int) (slot int, found bool) {
	for i, c := range slices.Backward(d.freeExtras) {
		if d.isOn(c.slot, node) {
			d.freeExtras = slices.Delete(d.freeExtras, i, i+1)
			return c.slot, true
		}
	}
	return 0, false
}

func (d *dispatcher) markFree(slot int, now time.Duration) {
	if slot < d.sizes.base {
		d.freeSlots = append(d.freeSlots, slot)
	} else {
		d.freeExtras = append(d.freeExtras, idleClient{slot, now})
	}
}

func (d *dispatcher) assign(slot, lane int, now time.Duration) {
	d.lanes[lane].busyClients++
	d.slots[slot] = clientState{
		lane: lane, node: d.lanes[lane].node, isBusy: true, isNew: !d.refusals.established[slot],
		began: now, mayEvictAt: now + minBlockedTime,
	}
	if d.slots[slot].isNew {
		d.newClientsBusy++
	}
}

func (d *dispatcher) unassign(slot int, now time.Duration) {
	c := &d.slots[slot]
	c.isBusy, c.ended = false, now
	d.lanes[c.lane].busyClients--
	if c.isNew {
		d.newClientsBusy--
	}
}

// release is called when a client has finished an operation. It returns the client's next operation from the queue, or
// marks the client as free.
func (d *dispatcher) release(slot int, now time.Duration) (it plannedOp, queued bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unassign(slot, now)
	return d.dequeueFor(slot, d.slots[slot].node, now)
}

// takeJob pairs a queued operation with a free client. There are both only after [dispatcher.retireBusy], or after
// the limit was raised.
func (d *dispatcher) takeJob(now time.Duration) (j job, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for !ok {
		lane := d.nextLane(d.hasFreeFor)
		if lane < 0 {
			break
		}
		j.slot, _ = d.takeFreeFor(d.lanes[lane].node)
		j.plannedOp, ok = d.dequeueFor(j.slot, d.lanes[lane].node, now)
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

// dequeueFor gives a client the next queued operation, preferably of a node, or marks the client as free. The caller
// must hold d.mu.
func (d *dispatcher) dequeueFor(slot, node int, now time.Duration) (it plannedOp, queued bool) {
	defer d.recordUsage(now)
	if slot >= d.sizes.base && d.size > d.limit.clients {
		d.retire(slot)
		return it, false
	}

	mayMove := node == anyNode || d.mayMoveClients()
	lane := d.nextLane(func(n int) bool { return n == node || (mayMove && !d.hasFreeFor(n)) })
	if lane < 0 {
		d.markFree(slot, now)
		return it, false
	}

	s := &d.lanes[lane]
	waiting := s.front()
	it = (*waiting)[0]
	*waiting = (*waiting)[1:]
	d.assign(slot, lane, now)
	d.queuedOps--
	return it, true
}

// nextLane returns the lane with the oldest queued operation, or -1 if there is none. It considers only the lanes that
// are not full, and whose node is eligible.
func (d *dispatcher) nextLane(isEligible func(node int) bool) int {
	next := -1
	for i := 0; i < len(d.lanes) && d.queuedOps > 0; i++ {
		s := &d.lanes[i]
		canStart := len(*s.front()) > 0 && s.busyClients < d.maxPerLane && isEligible(s.node)
		if canStart && (next < 0 || s.oldestDue() < d.lanes[next].oldestDue()) {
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
	d.usage.isLaneFull = d.queuedOps > 0 && slices.ContainsFunc(d.lanes, func(s lane) bool {
		return s.busyClients >= d.maxPerLane && len(s.queue) > 0
	})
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
