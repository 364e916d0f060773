package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"brownout/internal/workload"
)

// A leader stays the leader until it refuses, or another node claims to lead. A slow leader also answers leader queries
// late. If the clients waited for those answers, the store's speed would change the load that it is offered.

// maxClaimWait is how long a leader query may go unanswered before the clients rely on the node's previous claim.
const maxClaimWait = 150 * time.Millisecond

// An incumbent is the node that last claimed to lead a shard, and has not refused since. The mutex of its
// [leaderDiscovery] guards it.
type incumbent struct {
	node *nodeStatus // nil if there is none

	// unconfirmed is set while clients use the node without a recent claim, and ends when the doubt is settled.
	unconfirmed context.Context
	settle      context.CancelFunc
}

// set records that node leads now. It is nil if no node is known to.
func (i *incumbent) set(node *nodeStatus) {
	if i.settle != nil {
		i.settle()
	}
	*i = incumbent{node: node}
}

// updateIncumbents applies the reply that v has just given to a leader query. d.mu must be held.
func (d *leaderDiscovery) updateIncumbents(v *nodeStatus) {
	isLate := v.repliedAt.Sub(v.queriedAt) >= maxClaimWait
	if isSilence(v.err) || (v.err != nil && isLate) {
		return
	}

	v.unansweredSince = time.Time{}
	for shard := range d.incumbents {
		current := &d.incumbents[shard]
		claims := v.reportedLeader(shard) == v.Addr
		isStillSlow := current.node == v && isLate
		if claims && !isStillSlow {
			current.set(v)
		} else if !claims && current.node == v {
			current.set(nil)
		}
	}
}

// noteRefusal records that the node at addr has rejected a request or a connection.
func (d *leaderDiscovery) noteRefusal(shard int, addr string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	node := d.statusOf(addr)
	node.refusedAt = time.Now()
	if current := &d.incumbents[shard]; current.node == node {
		current.set(nil)
	}
}

// timeUntilIncumbentIsUsed returns how much longer the clients wait for the incumbent's claim. ok is false if they must
// wait for a claim in any case. d.mu must be held.
func (d *leaderDiscovery) timeUntilIncumbentIsUsed(shard int) (wait time.Duration, ok bool) {
	node := d.incumbents[shard].node
	if node == nil {
		return 0, false
	}
	if node.unansweredSince.IsZero() {
		return maxClaimWait, true
	}
	return maxClaimWait - time.Since(node.unansweredSince), true
}

// useIncumbent returns the incumbent's address for a request. The nodes are polled until the request's deadline, so
// that a successor is noticed. d.mu must be held.
func (d *leaderDiscovery) useIncumbent(shard int, deadline time.Time) string {
	current := &d.incumbents[shard]
	if current.unconfirmed == nil {
		current.unconfirmed, current.settle = context.WithCancel(d.ctx)
	}
	if deadline.After(d.pollUntil) {
		d.pollUntil = deadline
	}
	return current.node.Addr
}

// awaitsConfirmation reports whether a request is on its way to an unconfirmed incumbent. d.mu must be held.
func (d *leaderDiscovery) awaitsConfirmation() bool {
	isUnconfirmed := func(i incumbent) bool { return i.unconfirmed != nil }
	return time.Now().Before(d.pollUntil) && slices.ContainsFunc(d.incumbents, isUnconfirmed)
}

// connectContext returns the context for connecting to the node at addr. If that is an unconfirmed incumbent, the
// context ends as soon as the leader is known. Nothing has been sent by then, so the request can go to that leader.
func (d *leaderDiscovery) connectContext(ctx context.Context, addr string) (context.Context, context.CancelFunc) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, current := range d.incumbents {
		if current.unconfirmed != nil && current.node.Addr == addr {
			ctx, cancel := context.WithCancel(ctx)
			stop := context.AfterFunc(current.unconfirmed, cancel)
			return ctx, func() {
				stop()
				cancel()
			}
		}
	}
	return ctx, func() {}
}

// isSilence reports whether an error only means that a node has not replied yet.
func isSilence(err error) bool {
	netErr, isNetErr := errors.AsType[net.Error](err)
	return (isNetErr && netErr.Timeout()) || errors.Is(err, context.Canceled) || errors.Is(err, workload.ErrNoResponse)
}
