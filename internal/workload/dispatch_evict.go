package workload

import (
	"slices"
	"time"
)

// A server at its connection limit may leave further connections in its listen queue. After a stall, the pool's idle
// clients would then keep the requests of its newest clients waiting. So each blocked client evicts an idle one.

const (
	// A new client counts as blocked once it has waited for minBlockedTime, and blockedRatio times as long as any
	// established one. The ratio allows for a connect and a handshake.
	minBlockedTime = 20 * time.Millisecond
	blockedRatio   = roundTripsOfNewClient + 1
	// evictionInterval is the time after which a client that is still blocked evicts another one.
	evictionInterval = 100 * time.Millisecond
)

// evictForBlockedClients retires an idle extra client for each new client that its node does not seem to accept.
func (d *dispatcher) evictForBlockedClients(now time.Duration) {
	if len(d.freeExtras) == 0 || d.newClientsBusy == 0 {
		return
	}

	waitingByNode := map[int][]*clientState{}
	for i := range d.slots {
		c := &d.slots[i]
		if c.isBusy && c.isNew && now >= c.mayEvictAt {
			waitingByNode[c.node] = append(waitingByNode[c.node], c)
		}
	}

	for node, waiting := range waitingByNode {
		slices.SortFunc(waiting, func(a, b *clientState) int { return int(a.began - b.began) })
		slowest, isServing := d.slowestEstablished(node, waiting[0].began, now)
		for _, c := range waiting {
			isBlocked := isServing && now-c.began > blockedRatio*slowest
			if !isBlocked || !d.evictIdleClientOf(node) {
				break
			}
			c.mayEvictAt = now + evictionInterval
			d.refusals.noteEviction()
		}
	}
}

// slowestEstablished returns the longest wait among the latest operations of a node's established clients. It ignores
// those that began before since and have ended. isServing is set if one has begun and ended since then.
func (d *dispatcher) slowestEstablished(node int, since, now time.Duration) (slowest time.Duration, isServing bool) {
	for i := range d.slots {
		switch c := &d.slots[i]; {
		case c.node != node || c.isNew:
		case c.isBusy:
			slowest = max(slowest, now-c.began)
		case c.began > since:
			slowest = max(slowest, c.ended-c.began)
			isServing = true
		}
	}
	return slowest, isServing
}

// evictIdleClientOf retires the extra client of a node that worked last, and reports whether one was idle. That client
// is the most likely to hold a connection.
func (d *dispatcher) evictIdleClientOf(node int) bool {
	slot, found := d.takeFreeExtra(node)
	if found {
		d.retire(slot)
	}
	return found
}
