package client

import (
	"slices"
	"time"

	"brownout/internal/workload"
)

// avoidDuration is how long a client that does not follow the leader avoids a node that failed to reply. The client
// then tries the node again, because only requests can reveal that a node returns wrong results after a restart.
const avoidDuration = time.Second

// Home implements [workload.Homed].
func (c *Client) Home() int { return c.homeIndex }

// SetHome implements [workload.Homed].
func (c *Client) SetHome(endpoint int) {
	c.homeIndex = endpoint
	c.membership.clientIndex = -1 // the load now decides which clients a new member gets
}

// nextEndpoint returns the endpoint index for the next request of a client that does not follow the leader. That is the
// home endpoint, or the first one after it that has not failed recently. If all have failed recently, it returns the
// one with the oldest failure.
func (c *Client) nextEndpoint() int {
	if c.failedAt == nil || c.pinned {
		return c.homeIndex
	}
	best := c.homeIndex
	for step := range len(c.endpoints) {
		i := (c.homeIndex + step) % len(c.endpoints)
		switch {
		case !c.membership.isMember(i):
		case time.Since(c.failedAt[i]) >= avoidDuration:
			return i
		case c.failedAt[i].Before(c.failedAt[best]):
			best = i
		}
	}
	return best
}

// updateNonLeaderRouting updates the routing state of a client that does not follow the leader with the result of an
// attempt at addr.
func (c *Client) updateNonLeaderRouting(addr string, a Attempt) {
	isMerelySlow := a.timedOut && c.keepsSlowNodes
	mustLeave := a.Broken && !isMerelySlow
	if !mustLeave && !c.roundRobin {
		return
	}
	at := slices.IndexFunc(c.endpoints, func(e workload.Endpoint) bool { return e.Addr == addr })
	if at < 0 {
		return
	}
	if mustLeave {
		if c.failedAt == nil {
			c.failedAt = make([]time.Time, len(c.endpoints))
		}
		c.failedAt[at] = time.Now()
	}
	if c.roundRobin && !c.redirected { // An attempt that followed a redirect does not advance the rotation.
		c.homeIndex = (at + 1) % len(c.endpoints)
	}
	c.redirected = a.Result == Redirected
}
