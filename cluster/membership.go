package cluster

import "slices"

// A Membership describes whether a replica node currently belongs to the store under test.
type Membership int32

// Values of [Membership].
const (
	Member  Membership = iota
	Spare              // the node has a sandbox but has never run; it can be added later (see [Group.Spares])
	Joining            // the node's addition was requested and is not yet verified
	Leaving            // the node's removal was requested and is not yet verified
	Removed            // the node was removed; it keeps its data, and its process may keep running
	// Down means that a fault left the node stopped, but the store still lists it as a member. Nodes that are not
	// replicas, such as proxies, can also be Down.
	Down
)

func (m Membership) String() string {
	return [...]string{"member", "spare", "joining", "leaving", "removed", "down"}[m]
}

// Membership returns the node's current relation to the store.
func (n *Node) Membership() Membership { return Membership(n.membership.Load()) }

// SetMembership records a change of the store's membership.
func (n *Node) SetMembership(m Membership) { n.membership.Store(int32(m)) }

// IsMember reports whether the node is currently a member of the store, so that clients, selectors and comparisons of
// replicas include it. A node that is leaving is still a member.
func (n *Node) IsMember() bool {
	m := n.Membership()
	return n.Serves() && (m == Member || m == Leaving)
}

// isInStoreConfig reports whether the store's configuration lists the node.
func (n *Node) isInStoreConfig() bool { return n.IsMember() || (n.Serves() && n.Membership() == Down) }

// Founder reports whether the node is one of the store's initial members and still has its data from the first start.
// Only such a node may bootstrap a cluster. Any other node is a spare, or was wiped in order to be added again.
func (n *Node) Founder() bool { return !n.addedLater.Load() }

// AllowExit sets whether the node's processes may exit on their own, for example after a removal or because the program
// rejects its settings. Such an exit is recorded as expected, and no [RestartPolicy] applies to it.
func (n *Node) AllowExit(allow bool) { n.mayExit.Store(allow) }

// Replicas returns all nodes that are, were or may become members of n's replica set, in order. If n is not a replica,
// it returns the nodes of all replica sets. Unlike the result of [Node.Peers], the result never changes.
func (n *Node) Replicas() []*Node {
	return slices.DeleteFunc(servingNodes(n.allNodes), func(o *Node) bool { return n.Serves() && o.Set() != n.Set() })
}

func currentMembers(all []*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *Node) bool { return !n.IsMember() })
}

func (n *Node) isSpare() bool { return n.Membership() == Spare }
