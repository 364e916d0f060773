package cluster

import (
	"errors"
	"net/netip"
	"slices"
	"sync/atomic"

	"brownout/internal/plan"
	"brownout/internal/sys/access"
)

// ErrNotRunning means that a node's target is not running.
var ErrNotRunning = errors.New("not running")

// ClientName is the name of the load generator's switch port.
const ClientName = "client"

// A Node is a program in a sandbox with its own namespaces, cgroup, disk and address. Its name, group and paths are
// constant for the cluster's lifetime, and so are its addresses unless a fault changes them. Methods that can block
// take a context.
type Node struct {
	name             string
	index            int
	dir              string // host directory with the node's logs and data
	group            Group
	allNodes         []*Node // the nodes of all groups, including this one
	sandbox          sandboxState
	numDedicatedCPUs int

	instance Instance
	claim    claimAge

	// probeIP is the fixed address at which network faults are verified. It is set only with [Config.NewAddresses].
	probeIP netip.Addr
	// reservedAddrs holds the node's addresses after each address change. It is set only with [Config.NewAddresses].
	reservedAddrs [][]netip.Prefix
	addrChanges   atomic.Int32 // number of address changes so far
	// publishedAddrChanges is the value of addrChanges at the node's latest start. It selects the addresses to which
	// the node's names resolve.
	publishedAddrChanges atomic.Int32

	membership      atomic.Int32 // the node's [Membership]
	mayExit         atomic.Bool  // set if an exit of the node's processes is expected; see [Node.AllowExit]
	addedLater      atomic.Bool  // set if the node is not one of the store's initial members; see [Node.Founder]
	isReportingWait atomic.Bool  // set while a wait for the node's readiness emits progress events
}

// NodeName returns the name of node i, counted from 0: n1, n2, ...
func NodeName(i int) string { return plan.NodeName(i) }

// NewNode returns a Node without a sandbox, for use in tests of targets. It is the replica with the given index in a
// cluster that has the given number of nodes. See [NewNodes].
func NewNode(dir string, index, nodes int) *Node {
	return NewNodes(dir, groupsFromShorthand(nodes, nil, false))[index]
}

// OwnCPUs returns the number of CPUs that are dedicated to the node, or 0 if it shares the host's CPUs. See
// [Config.Place].
func (n *Node) OwnCPUs() int { return n.numDedicatedCPUs }

// GroupName returns the name of the node's [Group].
func (n *Node) GroupName() string { return n.group.Name }

// Set returns the name of the node's replica set; see [Group.Set].
func (n *Node) Set() string { return n.group.Set }

// Target returns the program that runs on the node. Callers check whether it implements optional interfaces such as
// [Pinger].
func (n *Node) Target() Target { return n.group.Target }

// Access returns the login and TLS settings for connections to the node. The result may be nil, and its methods accept
// a nil receiver.
func (n *Node) Access() *access.Access { return n.group.Access }

// Serves reports whether the node is a replica of the store under test, as opposed to an auxiliary node such as a
// proxy; see [Group.Serves].
func (n *Node) Serves() bool { return n.group.Serves }

// Members returns the nodes of the group called name, in order.
func (n *Node) Members(name string) []*Node {
	return slices.DeleteFunc(slices.Clone(n.allNodes), func(o *Node) bool { return o.group.Name != name })
}

// Name returns the node's host name, such as n1, which all nodes and the client can resolve.
func (n *Node) Name() string { return n.name }

// Index returns the node's switch port, which is 0 for n1. The numbered nodes come first, then the client, and then the
// nodes that have a [Group.Hostname].
func (n *Node) Index() int { return n.index }

// Peers returns the current members of n's replica set in order, including n. If n is not a replica, it returns the
// nodes of n's group.
func (n *Node) Peers() []*Node {
	if !n.Serves() {
		return n.Members(n.group.Name)
	}
	return slices.DeleteFunc(n.Replicas(), func(o *Node) bool { return o != n && !o.isInStoreConfig() })
}

// Rank returns the node's position in [Node.Peers].
func (n *Node) Rank() int { return slices.Index(n.Peers(), n) }

func servingNodes(all []*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *Node) bool { return !n.Serves() })
}

// IP4 returns the node's IPv4 address on the switch.
func (n *Node) IP4() netip.Addr { return n.prefixes()[0].Addr() }

// Addrs returns all addresses of the node: [Node.IP4], [Node.IP6], and any further static ones.
func (n *Node) Addrs() (all []netip.Addr) {
	for _, p := range n.prefixes() {
		all = append(all, p.Addr())
	}
	return all
}

// IP6 returns the node's IPv6 address on the switch.
func (n *Node) IP6() netip.Addr { return n.prefixes()[1].Addr() }

// Addr returns the node's IPv4 address with a port.
func (n *Node) Addr(port int) string { return netip.AddrPortFrom(n.IP4(), uint16(port)).String() }

// Dir returns the node's directory on the host. It holds the node's logs and, in the subdirectory data, the backing
// files of its disk. Writes there bypass the node's file system; see [Node.Data].
func (n *Node) Dir() string { return n.dir }
