package workload

import (
	"cmp"
	"slices"
	"time"

	"brownout/internal/run"
)

// This file has the part of the dispatcher that changes the number of clients.

const (
	// idleTimeout is how long an extra client stays connected without work.
	idleTimeout = 5 * time.Second
	// headroomDelay is the time without a refusal after which the pool's size is taken as the store's limit.
	headroomDelay = 200 * time.Millisecond
	// A lowered limit may have been due to a fault. The pool forgets it once no operation has been queued for
	// limitExpiry. While operations are queued, it tries a higher limit every limitRetryInterval.
	limitExpiry        = 2 * time.Second
	limitRetryInterval = 10 * time.Second
)

// poolSizes holds the bounds on a dispatcher's number of clients.
type poolSizes struct {
	base      int             // the slots below base hold the clients that are never retired
	start     int             // the initial size, including spare clients; idleness does not shrink the pool below it
	max       int             // the number of slots
	maxReason run.ClientLimit // why the pool cannot exceed max
}

// A sizeLimit is the current limit on a dispatcher's number of clients.
type sizeLimit struct {
	clients       int
	reason        run.ClientLimit
	setAt         time.Duration
	needsHeadroom bool // the store has refused a client, and the pool still holds all connections that it got
}

// needsClient reports whether the pool can grow and could then send a queued operation. wait is that operation's age.
func (d *dispatcher) needsClient(now time.Duration) (wait time.Duration, needed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lane := d.nextLane(func(node int) bool { return !d.hasFreeFor(node) })
	canGrow := d.size < d.limit.clients && len(d.vacantSlots) > 0
	if lane < 0 || !canGrow {
		return 0, false
	}
	return now - d.lanes[lane].oldestDue(), true
}

// takeVacantSlot returns the slot for a new client. There is one if [dispatcher.needsClient] has returned true.
func (d *dispatcher) takeVacantSlot() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := len(d.vacantSlots) - 1
	slot := d.vacantSlots[last]
	d.vacantSlots = d.vacantSlots[:last]
	return slot
}

// add registers a new client, and then behaves like [dispatcher.release].
func (d *dispatcher) add(slot int, now time.Duration) (it plannedOp, queued bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.size++
	return d.dequeueFor(slot, anyNode, now)
}

// stopGrowth limits the pool to its current size, because the host could not create another client.
func (d *dispatcher) stopGrowth(now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setLimit(d.size, run.LimitHost, now)
}

// noteSlowGrowth records that operations wait because the host cannot add clients fast enough.
func (d *dispatcher) noteSlowGrowth() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.usage.Bound != run.LimitConnections {
		d.usage.Bound = run.LimitHost
		d.usage.Clients = d.size
	}
}

// retireBusy takes the place of [dispatcher.release] for a client that leaves the pool. The client's operation, if one
// is given, returns to its queue.
func (d *dispatcher) retireBusy(slot int, it *plannedOp, now time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := &d.lanes[d.slots[slot].lane]
	d.unassign(slot, now)
	if it != nil {
		at, _ := slices.BinarySearchFunc(s.handedBack, it.due, func(q plannedOp, due time.Duration) int {
			return cmp.Compare(q.due, due)
		})
		s.handedBack = slices.Insert(s.handedBack, at, *it)
		d.queuedOps++
		d.usage.markAllBusy(it.due, now) // the store, not the pool's growth, caused this wait
		d.signalClientNeeded()
	}
	d.retire(slot)
	d.recordUsage(now)
}

// noteRefusal limits the pool to its other clients, because the store has refused one that is about to be retired.
// A timeout is weak evidence, since a store that accepts slowly causes it too. The pool then keeps its idle clients,
// and names the limit only once an operation waits for it.
func (d *dispatcher) noteRefusal(now time.Duration, timedOut bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	// Idle clients may have no connection, and would then make the store's limit appear higher than it is.
	for len(d.freeExtras) > 0 && !timedOut {
		d.retireLongestIdle()
	}

	d.setLimit(min(d.size-1, d.limit.clients), run.LimitConnections, now)
	d.limit.needsHeadroom = true
	if d.freeClients() == 0 || !timedOut {
		d.noteBound()
	}
}

// takeSurplus returns the slots of the clients that have left the pool. The caller closes each client, and then calls
// [dispatcher.vacate].
func (d *dispatcher) takeSurplus(now time.Duration) (slots []int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reviseLimit(now)
	for len(d.freeExtras) > 0 && d.size > d.limit.clients {
		d.retireLongestIdle()
	}

	d.evictForBlockedClients(now)

	// Unused clients leave one at a time, because hundreds of disconnects at once would stall the store.
	hasUnused := len(d.freeExtras) > 0 && now-d.freeExtras[0].since >= idleTimeout
	if hasUnused && d.size > d.sizes.start {
		d.retireLongestIdle()
	}

	slots = d.retiredSlots
	d.retiredSlots = nil
	return slots
}

// vacate makes the slot of a closed client available to a new one.
func (d *dispatcher) vacate(slot int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	at, _ := slices.BinarySearchFunc(d.vacantSlots, slot, func(a, b int) int { return b - a })
	d.vacantSlots = slices.Insert(d.vacantSlots, at, slot)
}

// reviseLimit applies the changes to a lowered limit that become due with time.
func (d *dispatcher) reviseLimit(now time.Duration) {
	if d.limit.clients == d.sizes.max {
		return
	}
	switch age := now - d.limit.setAt; {
	case d.limit.needsHeadroom && age >= headroomDelay:
		d.setLimit(withHeadroom(d.limit.clients), d.limit.reason, now)
	case min(age, now-d.lastQueuedAt) >= limitExpiry:
		d.setLimit(d.sizes.max, d.sizes.maxReason, now)
	case age >= limitRetryInterval:
		d.setLimit(2*d.limit.clients, d.limit.reason, now)
	}
}

func (d *dispatcher) setLimit(clients int, reason run.ClientLimit, now time.Duration) {
	if clients >= d.sizes.max {
		clients = d.sizes.max
		reason = d.sizes.maxReason
	}
	d.limit = sizeLimit{clients: max(clients, d.sizes.base), reason: reason, setAt: now}
	d.maxPerLane = max(d.limit.clients/len(d.lanes), 1)
	d.recordUsage(now)
	d.usage.clients = int64(d.limit.clients)
}

// noteBound records that the current limit has made an operation wait.
func (d *dispatcher) noteBound() {
	d.usage.Bound = d.limit.reason
	d.usage.Clients = d.limit.clients
}

func (d *dispatcher) retireLongestIdle() {
	d.retire(d.freeExtras[0].slot)
	d.freeExtras = d.freeExtras[1:]
}

func (d *dispatcher) retire(slot int) {
	d.size--
	d.retiredSlots = append(d.retiredSlots, slot)
}
