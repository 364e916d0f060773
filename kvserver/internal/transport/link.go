package transport

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A peerLink holds the connections to one peer, and measures the link's delay: the round trip of a small message that
// waits neither for a disk nor behind this node's own messages. A leader compares the latency of its entries with that
// delay, to learn whether more entries in flight would help.
//
// A probe sets the delay, and any faster reply lowers it. Nothing else raises it, or the queue at a bandwidth limit
// would pass for a long link, and the leader would answer it with still more messages.
type peerLink struct {
	control *peerClient // for heartbeats and votes, so that they do not wait behind entries
	entries *peerClient

	numReplies atomic.Uint64

	mu        sync.Mutex
	delay     time.Duration
	slowReply time.Duration // the longest of the recent round trips
	probedAt  time.Time
}

const (
	probeInterval = 250 * time.Millisecond

	// A request is overdue after overdueFactor times the longest recent round trip, plus overdueMargin.
	overdueFactor = 3
	overdueMargin = 2 * time.Millisecond
)

func newPeerLink(mux *Mux, addr string) *peerLink {
	link := &peerLink{}
	link.control = &peerClient{mux: mux, link: link, addr: addr}
	link.entries = &peerClient{mux: mux, link: link, addr: addr}
	return link
}

// LinkDelay returns the round trip to a peer without any queueing, or 0 if it has not been measured.
func (l *Mux) LinkDelay(addr raft.ServerAddress) time.Duration { return l.linkTo(addr).currentDelay() }

// LongestLinkDelay returns the longest [Mux.LinkDelay] of any peer that does not exceed limit.
func (l *Mux) LongestLinkDelay(limit time.Duration) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, link := range l.links {
		if delay := link.currentDelay(); delay <= limit {
			longest = max(longest, delay)
		}
	}
	return longest
}

func (k *peerLink) currentDelay() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.delay
}

func (k *peerLink) recordReply(roundTrip time.Duration, isProbe bool) {
	k.numReplies.Add(1)
	k.mu.Lock()
	defer k.mu.Unlock()

	k.slowReply = max(roundTrip, k.slowReply-k.slowReply/8)
	if isProbe || roundTrip < k.delay {
		k.delay = roundTrip
	}
}

// probeBeforeEntries sends a probe if one is due. The probe is a health request, whose reply needs no disk.
func (k *peerLink) probeBeforeEntries(group uint8) {
	if k.startProbe(k.entries, group) {
		probe := &pendingCall{resp: new(Health), isProbe: true, done: func(error) {}}
		_ = k.control.send(0, kindHealth, &HealthRequest{}, probe) // without a connection, the old delay stays
	}
}

// startProbe reports whether to measure the delay now, as a group is about to send a request with client.
//
// A regular probe needs a link without a queue. An overdue request is a reason to probe at once, because the link may
// have become longer, and waiting for it to drain would cost two more round trips.
func (k *peerLink) startProbe(client *peerClient, group uint8) bool {
	if k.control.mux.maxInFlight == 1 {
		return false
	}

	now := time.Now()
	oldest := client.oldestSendTime()
	k.mu.Lock()
	isOverdue := oldest.After(k.probedAt) && now.Sub(oldest) > overdueFactor*k.slowReply+overdueMargin
	isDue := now.Sub(k.probedAt) >= probeInterval
	k.mu.Unlock()

	if !isOverdue && !(isDue && k.isUnloaded(group)) {
		return false
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	k.probedAt = now
	return true
}

// isUnloaded reports whether a group has no entries on the link, and no group has several messages in flight. A read's
// heartbeat may be in flight together with Raft's own.
func (k *peerLink) isUnloaded(group uint8) bool {
	entries := k.entries.countPending(func(c *pendingCall) bool { return c.entryBytes > 0 })
	for other, n := range entries {
		if n > 1 || other == group {
			return false
		}
	}

	for _, n := range k.control.countPending(func(*pendingCall) bool { return true }) {
		if n > 2 {
			return false
		}
	}
	return true
}
