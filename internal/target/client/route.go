package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// recheckInterval is how often the load generator asks brownout's main process for the nodes' roles while operations
// succeed. A third-party store may demote its leader without returning any error to the clients.
const recheckInterval = 250 * time.Millisecond

// knownRoute returns the address to send an operation to, or "" if the leader must be found first. It uses opener to
// check that the connection to the leader is still open, and skips that check if opener is nil.
func (c *Client) knownRoute(shard int, req history.Request, opener Opener) string {
	addr := c.leaders[shard]
	d := c.discovery
	knowsNoLeader := addr == "" && c.suspectLeaders[shard].addr == ""
	switch {
	case !c.followsLeader:
		return c.endpoints[c.nextEndpoint()].Addr
	case d == nil:
		return c.guessLeader(shard, req)
	case c.followersRedirect && knowsNoLeader && !c.isExtra: // an extra client may start while its home node is down
		return c.endpoints[c.homeIndex].Addr
	}
	// Keep using the leader only while the connection is open, because a new connection may reach a node that has
	// restarted as a follower.
	stay := addr != "" && (opener == nil || opener.IsOpen(addr)) && !d.isDeposed(shard, addr)
	// If all clients have been idle, the known roles are out of date and the leader must be found again.
	if !stay || (c.recheckRoles && d.sinceLastQuery(addr) >= 2*recheckInterval) {
		return ""
	}
	if c.recheckRoles {
		d.refresh(recheckInterval)
	}
	return addr
}

// route returns the address of the node to send an operation to. With "endpoints: leader", it waits until there is a
// leader, and fails at the deadline.
func (c *Client) route(ctx context.Context, deadline time.Time, shard int, req history.Request) (string, error) {
	if addr := c.knownRoute(shard, req, c.opener); addr != "" {
		return addr, nil
	}
	d := c.discovery
	if c.recheckRoles {
		d.refresh(recheckInterval)
	}
	if c.isExtra { // keep the claims fresh, so that the next new clients need not wait for a reply
		d.refresh(maxClaimAge / 4)
	}
	if p, ok := c.caller.(Preconnector); ok {
		for _, addr := range d.candidates(shard) {
			p.Preconnect(addr)
		}
	}

	addr, err := d.findLeader(ctx, deadline, shard, c.suspectLeaders[shard])
	if errors.Is(err, ErrNoRoles) {
		c.discovery = nil
		return c.guessLeader(shard, req), nil
	}
	if failed := c.suspectLeaders[shard]; err == nil && failed.timedOut && addr != failed.addr {
		// The old leader may still claim to lead. If all clients switched to the new leader at once, no client would
		// observe the old leader's stale reads. So half of the clients keep using the old leader until their next
		// timeout.
		c.stayingWithOldLeader = c.mayStayWithOldLeader && !c.stayingWithOldLeader && d.stillLeads(ctx, shard, failed)
		if c.stayingWithOldLeader {
			addr = failed.addr
		}
	}
	if err == nil {
		c.leaders[shard] = addr
		c.suspectLeaders[shard] = suspectLeader{}
	}
	return addr, err
}

// guessLeader chooses a node if the store cannot be queried for its leader. Once the store has redirected any client,
// writes find the leader by following redirects, and reads go to the leader that the writes found.
func (c *Client) guessLeader(shard int, req history.Request) string {
	addr := c.leaders[shard]
	if req.Kind.IsRead() && len(c.leaders) == 1 && (addr == "" || addr != c.lastWriteAddr) {
		if named := c.shared.lastLeader(); named != "" {
			return named
		}
	}
	if addr != "" {
		return addr
	}
	return c.endpoints[c.homeIndex].Addr
}

// updateRouting updates the client's routing state with the result of an attempt at addr.
func (c *Client) updateRouting(shard int, addr string, sent time.Time, req history.Request, a Attempt) {
	if !c.followsLeader {
		c.updateNonLeaderRouting(addr, a)
		return
	}
	d := c.discovery
	if a.Result == Refused && !errors.Is(a.Err, history.ErrAborted) && d != nil && d.hasRival(shard, addr) {
		a.Result = NotApplied // The node may be a deposed leader that keeps its claim, so try the other one next.
	}

	switch {
	case a.Result == Answered:
		c.leaders[shard] = addr
		if d == nil && !req.Kind.IsRead() {
			c.lastWriteAddr = addr
			c.shared.recordLeader(addr, false)
		}
	case a.Result == Redirected:
		c.leaders[shard] = a.To
		c.shared.recordLeader(a.To, true)
	case a.Result == NotApplied || a.Broken:
		c.leaders[shard] = ""
		c.suspectLeaders[shard] = newSuspectLeader(addr, sent, a.Result == OutcomeUnknown)
		at := slices.IndexFunc(c.endpoints, func(e workload.Endpoint) bool { return e.Addr == addr })
		c.homeIndex = (at + 1) % len(c.endpoints)
	}

	gotNoReply := a.timedOut || isSilence(a.Err)
	wasRejected := a.Result == Redirected || ((a.Result == NotApplied || a.Broken) && !gotNoReply)
	if d != nil && wasRejected {
		d.noteRefusal(shard, addr)
	}
	if d != nil && a.Broken {
		d.markUnreachable(c.suspectLeaders[shard], a.Err)
	}
	if d != nil && (a.SawElection || a.Result == OutcomeUnknown || (a.Result == Redirected && !c.followersRedirect)) {
		d.refresh(queryInterval)
	}
}
