package client

import (
	"slices"

	"brownout/internal/workload"
)

// A roster tracks which endpoints are members of the store. The endpoints of a run that changes the membership include
// nodes that are not yet, or no longer, members.
type roster struct {
	nodes   func() []workload.Node // the members; nil if all endpoints are
	seen    []workload.Node
	members []int // indexes of endpoints
	place   int   // of an "any" client among the members
}

// has reports whether an endpoint is a member.
func (r *roster) has(endpoint int) bool {
	return r.members == nil || slices.Contains(r.members, endpoint)
}

// update reports whether the members have changed.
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

// followMembers moves the client off a node that is not a member. After each change, "any" clients spread over the
// members again, so that a new member gets its share.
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
