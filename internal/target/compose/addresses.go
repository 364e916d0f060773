package compose

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"brownout/cluster/network"
	"brownout/internal/plan"
)

// assignInstances gives each node its container name, its static addresses, and an address in every other IPv4 subnet
// that its networks declare. Those addresses are needed because access rules and bind addresses refer to the subnets.
func (p *project) assignInstances() {
	taken := map[netip.Addr]string{network.IP4(0): "brownout's clients"}
	for _, s := range p.services {
		s.container.Instances = make([]plan.Instance, s.nodeCount)
		for _, name := range slices.Sorted(maps.Keys(s.Networks)) {
			if n := s.Networks[name]; n != nil {
				p.assignStaticAddress(s, name, "ipv4_address", n.Ipv4Address, taken)
				p.assignStaticAddress(s, name, "ipv6_address", n.Ipv6Address, taken)
			}
		}
	}
	port := 0 // the node's port on the cluster's switch; port 0 belongs to the clients
	for _, s := range p.services {
		for k := range s.container.Instances {
			port++
			node := &s.container.Instances[k]
			if s.nodeCount > 1 {
				node.Name = fmt.Sprintf("%s-%s-%d", p.Name, s.Name, k+1)
			}
			p.assignDynamicAddresses(s, node, taken)
			defaultIP := network.IP4(port)
			if node.IP4().IsValid() {
				continue
			}
			if taken[defaultIP] != "" {
				p.addError(s.Name, "networks", "use another subnet", "service %s gets %s, the address of %s",
					s.Name, defaultIP, taken[defaultIP])
			}
			taken[defaultIP] = "service " + s.Name
		}
		if s.nodeCount == 1 && s.container.Instances[0].Addresses == nil {
			s.container.Instances = nil
		}
	}
}

// assignStaticAddress parses text as an IP address and assigns it to the first node of a service. It does nothing if
// text is empty.
func (p *project) assignStaticAddress(s *service, network, key, text string, taken map[netip.Addr]string) {
	if text == "" {
		return
	}
	at := "networks." + network + "." + key
	ip, err := netip.ParseAddr(text)
	if err != nil || !ip.IsGlobalUnicast() || ip.Is4() != (key == "ipv4_address") || ip.Is4In6() {
		p.addError(s.Name, at, "use an address of the network's subnet", "service %s: %q is no valid %s", s.Name, text, key)
		return
	}
	if taken[ip] != "" {
		p.addError(s.Name, at, "use another address", "service %s: %s is also the address of %s", s.Name, ip, taken[ip])
		return
	}
	taken[ip] = "service " + s.Name
	bits := 64 // Use a default prefix length, because the file declares no subnet for an external network.
	if ip.Is4() {
		bits = 24
	}
	for _, pool := range p.ipamPools(network) {
		if subnet, err := netip.ParsePrefix(pool.Subnet); err == nil && subnet.Contains(ip) {
			bits = subnet.Bits()
		}
	}
	first := &s.container.Instances[0]
	first.Addresses = append(first.Addresses, netip.PrefixFrom(ip, bits))
}

// ipamPools returns the address pools that the compose file declares for a network.
func (p *project) ipamPools(network string) []*types.IPAMPool {
	return slices.DeleteFunc(slices.Clone(p.Networks[network].Ipam.Config), func(pool *types.IPAMPool) bool {
		return pool == nil
	})
}

// assignDynamicAddresses gives a node the lowest free address of each subnet in which it has none, as Docker does.
func (p *project) assignDynamicAddresses(s *service, node *plan.Instance, taken map[netip.Addr]string) {
	for _, network := range slices.Sorted(maps.Keys(s.Networks)) {
		for _, pool := range p.ipamPools(network) {
			subnet, err := netip.ParsePrefix(pool.Subnet)
			if err != nil || !subnet.Addr().Is4() || slices.ContainsFunc(node.Addresses, subnet.Overlaps) {
				continue
			}
			ip, ok := lowestFreeAddress(subnet.Masked(), pool, taken)
			if !ok {
				p.addError(s.Name, "networks", "use a larger private subnet", "service %s: %s has no free address",
					s.Name, cmp.Or(pool.IPRange, pool.Subnet))
				return
			}
			taken[ip] = "service " + s.Name
			node.Addresses = append(node.Addresses, netip.PrefixFrom(ip, subnet.Bits()))
		}
	}
}

// lowestFreeAddress returns the lowest address of a pool that is not taken and is not the network, gateway or broadcast
// address. It reports whether a usable address was found.
func lowestFreeAddress(subnet netip.Prefix, pool *types.IPAMPool, taken map[netip.Addr]string) (netip.Addr, bool) {
	from, err := netip.ParsePrefix(pool.IPRange)
	if err != nil {
		from = subnet
	}
	gateway := cmp.Or(pool.Gateway, subnet.Addr().Next().String())
	for ip := from.Masked().Addr(); from.Contains(ip) && subnet.Contains(ip.Next()); ip = ip.Next() {
		if ip != subnet.Addr() && ip.String() != gateway && taken[ip] == "" {
			return ip, ip.IsGlobalUnicast()
		}
	}
	return netip.Addr{}, false
}
