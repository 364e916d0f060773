package client

import (
	"slices"

	"brownout/internal/workload"
)

// A membership tracks which endpoints are currently members of the store. If a run changes the membership, its
// endpoints include nodes that have not joined yet or have been removed.
type roster struct {
	nodes   func() []workload.Node // returns the current members; nil if every endpoint is a member
	seen    []workload.Node
	members []int // indexes of the endpoints that are members
	place   int   // sequence number that assigns an "any" or "round_robin" client to a member; -1 for other clients
}

// isMember reports whether the endpoint with the given index is a member.
func (r *roster) has(endpoint int) bool {
	return r.members == nil || slices.Contains(r.members, endpoint)
}

// update refreshes the list of members and reports whether it has changed.
func (r *roster) update(endpoints []workload.Endpoint) bool {
	now := r.nodes()
	if len(now) == 0 || len(now) == len(r.seen) && &now[0] == &r.seen[0] {
		return false
	}
	var members []int
	for i, e := range endpoints {
		if slices.ContainsFunc(now, func(n workload.Node) bool { return n.Name == e.Node }) {
			members = append(members, i)
		}
	}
	changed := !slices.Equal(members, r.members)
	r.seen = now
	r.members = members
	return changed
}

// followMembers moves the client off a node that is not a member. After each membership change, "any" clients are
// redistributed over the members, so that a new member gets its share of the load.
func (c *Client) followMembers() {
	r := &c.roster
	if r.nodes == nil {
		return
	}
	first := r.seen == nil
	changed := r.update(c.endpoints)
	if len(r.members) == 0 || first && len(r.members) == len(c.endpoints) {
		return
	}
	if changed && r.place >= 0 {
		c.home = r.members[r.place%len(r.members)]
	}
	if i, found := slices.BinarySearch(r.members, c.home); !found {
		c.home = r.members[i%len(r.members)]
	}
	for shard, addr := range c.leaders {
		if changed && !slices.ContainsFunc(r.members, func(i int) bool { return c.endpoints[i].Addr == addr }) {
			c.leaders[shard] = ""
		}
	}
}
