package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// recheckInterval is how often the supervisor is asked for the nodes' roles while operations succeed. A third-party
// store may demote its leader without returning any error to the clients.
const recheckEvery = 250 * time.Millisecond

// knownRoute returns the node to send an operation to, or "" if the leader must be found first. opener may be nil if
// the caller checks the connection itself.
func (c *Client) knownRoute(shard int, req history.Request, opener Opener) string {
	addr := c.leaders[shard]
	d := c.discovery
	switch {
	case !c.sticky:
		return c.endpoints[c.next()].Addr
	case d == nil:
		return c.guess(shard, req)
	case c.redirects && addr == "" && c.suspects[shard].addr == "":
		return c.endpoints[c.home].Addr
	}
	// Stay only while the connection is open, because a new one may reach a node that has restarted as a follower.
	stay := addr != "" && (opener == nil || opener.IsOpen(addr)) && !d.deposed(shard, addr)
	// The roles are out of date if all clients have been idle.
	if !stay || c.recheck && d.sinceAsked(addr) >= 2*recheckEvery {
		return ""
	}
	if c.recheck {
		d.refresh(recheckEvery)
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
	if c.recheck {
		d.refresh(recheckEvery)
	}
	addr, err := d.find(ctx, deadline, shard, c.suspects[shard])
	if errors.Is(err, ErrNoRoles) {
		c.discovery = nil
		return c.guess(shard, req), nil
	}
	if failed := c.suspects[shard]; err == nil && failed.timedOut && addr != failed.addr {
		// Two nodes may claim to lead. If all clients left the old leader at the same instant, none would observe its
		// stale reads. Every second client therefore stays until its next timeout.
		c.lingering = c.lingers && !c.lingering && d.stillLeads(ctx, shard, failed)
		if c.lingering {
			addr = failed.addr
		}
	}
	if err == nil {
		c.leaders[shard] = addr
		c.suspects[shard] = suspect{}
	}
	return addr, err
}

// guessLeader chooses a node of a store that cannot be asked for its leader. Once the store has redirected a client, it
// is known to have followers. From then on, writes search for the leader, and reads go to the node that the writes
// found.
func (c *Client) guess(shard int, req history.Request) string {
	addr := c.leaders[shard]
	if req.Kind.IsRead() && len(c.leaders) == 1 && (addr == "" || addr != c.wrote) {
		if named := c.shared.lastLeader(); named != "" {
			return named
		}
	}
	if addr != "" {
		return addr
	}
	return c.endpoints[c.home].Addr
}

// updateRouting updates the client's routing state with the result of an attempt at addr.
func (c *Client) learn(shard int, addr string, sent time.Time, req history.Request, a Attempt) {
	if !c.sticky {
		c.learnNode(addr, a)
		return
	}
	d := c.discovery
	switch {
	case a.Result == Answered:
		c.leaders[shard] = addr
		if d == nil && !req.Kind.IsRead() {
			c.wrote = addr
			c.shared.sawLeader(addr, false)
		}
	case a.Result == Moved:
		c.leaders[shard] = a.To
		c.shared.sawLeader(a.To, true)
	case a.Result == Never || a.Broken:
		c.leaders[shard] = ""
		c.suspects[shard] = newSuspect(addr, sent, a.Result == Maybe)
		at := slices.IndexFunc(c.endpoints, func(e workload.Endpoint) bool { return e.Addr == addr })
		c.home = (at + 1) % len(c.endpoints)
	}
	if d != nil && a.Broken {
		d.unreachable(c.suspects[shard], a.Err)
	}
	if d != nil && (a.Elected || a.Result == Maybe || a.Result == Moved && !c.redirects) {
		d.refresh(askEvery)
	}
}
