package client

import (
	"slices"
	"time"

	"brownout/internal/workload"
)

// avoidDuration is how long a client that does not follow the leader avoids a node that failed to reply. The client
// then tries the node again, because only requests can reveal that a node returns wrong results after a restart.
const avoidFor = time.Second

// nextEndpoint returns the endpoint index for the next request of a client that does not follow the leader. That is the
// home endpoint, or the first one after it that has not failed recently. If all have failed recently, it returns the
// one with the oldest failure.
func (c *Client) next() int {
	if c.failed == nil || c.fixed {
		return c.home
	}
	best := c.home
	for step := range len(c.endpoints) {
		i := (c.home + step) % len(c.endpoints)
		switch {
		case !c.roster.has(i):
		case time.Since(c.failed[i]) >= avoidFor:
			return i
		case c.failed[i].Before(c.failed[best]):
			best = i
		}
	}
	return best
}

// updateNonLeaderRouting updates the routing state of a client that does not follow the leader with the result of an
// attempt at addr.
func (c *Client) learnNode(addr string, a Attempt) {
	if !a.Broken && !c.rotates {
		return
	}
	at := slices.IndexFunc(c.endpoints, func(e workload.Endpoint) bool { return e.Addr == addr })
	if at < 0 {
		return
	}
	if a.Broken {
		if c.failed == nil {
			c.failed = make([]time.Time, len(c.endpoints))
		}
		c.failed[at] = time.Now()
	}
	if c.rotates && !c.redirected { // An attempt that followed a redirect does not advance the rotation.
		c.home = (at + 1) % len(c.endpoints)
	}
	c.redirected = a.Result == Moved
}
