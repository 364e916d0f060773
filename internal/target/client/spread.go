package client

import (
	"slices"
	"time"

	"brownout/internal/workload"
)

// avoidFor is how long a client that does not follow the leader avoids a node that did not reply. It then tries the
// node again: only requests can show that a node is wrong after a restart.
const avoidFor = time.Second

// next returns the endpoint for such a client's next request: its home, or the first one after it that has not failed
// lately. If all have, it returns the one that failed first.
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

// learnNode updates the routing of such a client with the result of an attempt at addr.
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
	if c.rotates && !c.redirected { // the target of a redirect has not had its turn
		c.home = (at + 1) % len(c.endpoints)
	}
	c.redirected = a.Result == Moved
}
