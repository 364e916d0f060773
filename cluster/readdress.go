package cluster

import (
	"net/netip"
	"slices"

	"brownout/cluster/network"
)

// maxReservedAddresses is how many address changes a node can have before its first new address is reused.
const maxReservedAddresses = 16

// reserveAddresses reserves, for each node, the addresses that the node will get if its address changes. They are in
// the same subnets as its initial addresses, and no two nodes ever share one. ports is the number of switch ports,
// whose default addresses are never handed out.
func reserveAddresses(nodes []*Node, ports int) {
	taken := map[netip.Addr]bool{}
	for i := range ports {
		taken[network.IP4(i)] = true
		taken[network.IP6(i)] = true
	}
	for _, n := range nodes {
		n.probeIP = network.ProbeIP(n.index)
		for _, addr := range n.Addrs() {
			taken[addr] = true
		}
	}
	for range maxReservedAddresses {
		for _, n := range nodes {
			var set []netip.Prefix
			for _, first := range n.prefixesAfterChanges(0) {
				set = append(set, takeFreeAddress(first, taken))
			}
			if !slices.Contains(set, netip.Prefix{}) {
				n.reservedAddrs = append(n.reservedAddrs, set)
			}
		}
	}
}

// takeFreeAddress marks the next free address in p's subnet as taken and returns it, or the zero value if there is
// none. The subnet's first address, its conventional gateway and its last address are never free.
func takeFreeAddress(p netip.Prefix, taken map[netip.Addr]bool) netip.Prefix {
	for _, addr := range []netip.Addr{p.Addr(), p.Masked().Addr().Next().Next()} {
		for ; p.Contains(addr.Next()); addr = addr.Next() {
			if !taken[addr] {
				taken[addr] = true
				return netip.PrefixFrom(addr, p.Bits())
			}
		}
	}
	return netip.Prefix{}
}

// prefixesAfterChanges returns the addresses that the node has after the given number of address changes, in the order
// of [network.PortPrefixes].
func (n *Node) prefixesAfterChanges(changes int32) []netip.Prefix {
	if changes == 0 {
		return network.PortPrefixes(n.index, n.instance)
	}
	return n.reservedAddrs[int(changes-1)%len(n.reservedAddrs)]
}

// prefixes returns the node's current addresses with their subnet lengths.
func (n *Node) prefixes() []netip.Prefix { return n.prefixesAfterChanges(n.addrChanges.Load()) }

// FirstIP4 returns the IPv4 address that the node had when the cluster started.
func (n *Node) FirstIP4() netip.Addr { return n.prefixesAfterChanges(0)[0].Addr() }

// ReservedAddrs returns every address that the node has, had or may get; no other node ever gets one of them. The first
// is the address for link probes, which always reaches the node. Without [Config.NewAddresses] the result equals
// [Node.Addrs].
func (n *Node) ReservedAddrs() (all []netip.Addr) {
	if n.probeIP.IsValid() {
		all = append(all, n.probeIP)
	}
	for _, p := range append(n.prefixesAfterChanges(0), slices.Concat(n.reservedAddrs...)...) {
		all = append(all, p.Addr())
	}
	return all
}

// NextAddrs returns the subset of [Node.ReservedAddrs] that the node has now or gets within the given number of address
// changes.
func (n *Node) NextAddrs(changes int) (all []netip.Addr) {
	if n.probeIP.IsValid() {
		all = append(all, n.probeIP)
	}
	now := n.addrChanges.Load()
	for i := range int32(1 + min(changes, len(n.reservedAddrs))) {
		for _, p := range n.prefixesAfterChanges(now + i) {
			all = append(all, p.Addr())
		}
	}
	return all
}
