package client

import (
	"slices"

	"brownout/internal/workload"
)

// A membership tracks which endpoints are currently members of the store. If a run changes the membership, its
// endpoints include nodes that have not joined yet or have been removed.
type membership struct {
	nodes     func() []workload.Node // returns the current members; nil if every endpoint is a member
	lastNodes []workload.Node
	members   []int // indexes of the endpoints that are members
	// clientIndex numbers the clients with "any" or "round_robin" routing, and determines which member this client is
	// assigned to. It is -1 for a client with any other routing.
	clientIndex int
}

// isMember reports whether the endpoint with the given index is a member.
func (m *membership) isMember(endpoint int) bool {
	return m.members == nil || slices.Contains(m.members, endpoint)
}

// update refreshes the list of members and reports whether it has changed.
func (m *membership) update(endpoints []workload.Endpoint) bool {
	current := m.nodes()
	if len(current) == 0 || (len(current) == len(m.lastNodes) && &current[0] == &m.lastNodes[0]) {
		return false
	}
	var members []int
	for i, e := range endpoints {
		if slices.ContainsFunc(current, func(n workload.Node) bool { return n.Name == e.Node }) {
			members = append(members, i)
		}
	}
	changed := !slices.Equal(members, m.members)
	m.lastNodes = current
	m.members = members
	return changed
}

// adaptToMembership moves the client off a node that is not a member. After each membership change, "any" clients are
// redistributed over the members, so that a new member gets its share of the load.
func (c *Client) adaptToMembership() {
	r := &c.membership
	if r.nodes == nil {
		return
	}
	first := r.lastNodes == nil
	changed := r.update(c.endpoints)
	if len(r.members) == 0 || (first && len(r.members) == len(c.endpoints)) {
		return
	}
	if changed && r.clientIndex >= 0 {
		c.homeIndex = r.members[r.clientIndex%len(r.members)]
	}
	if i, found := slices.BinarySearch(r.members, c.homeIndex); !found {
		c.homeIndex = r.members[i%len(r.members)]
	}
	for shard, addr := range c.leaders {
		if changed && !slices.ContainsFunc(r.members, func(i int) bool { return c.endpoints[i].Addr == addr }) {
			c.leaders[shard] = ""
		}
	}
}
