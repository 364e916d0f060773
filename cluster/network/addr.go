package network

import (
	"net/netip"
	"os"

	"brownout/internal/plan"
)

// IP4 returns the IPv4 address of switch port i. The network is private to the cluster's namespaces.
func IP4(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)}) }

// IP6 returns the IPv6 address of port i of the switch.
func IP6(i int) netip.Addr {
	a := netip.MustParseAddr("fd77::").As16()
	a[15] = byte(i + 1)
	return netip.AddrFrom16(a)
}

// PortPrefixes returns the addresses of a switch port with their subnet lengths: the main IPv4 address, the main IPv6
// address, and then any further static addresses.
func PortPrefixes(index int, static plan.Instance) []netip.Prefix {
	all := []netip.Prefix{netip.PrefixFrom(IP4(index), 24), netip.PrefixFrom(IP6(index), 64)}
	for _, p := range static.Addresses {
		if p.Addr() == static.IP4() {
			all[0] = p
		} else {
			all = append(all, p)
		}
	}
	return all
}

// HasIP6 reports whether this host's kernel has IPv6. Without it, nodes have IPv4
// addresses only.
func HasIP6() bool {
	_, err := os.Stat("/proc/sys/net/ipv6")
	return err == nil
}

// ProbeIP returns the address at which brownout's probes of network faults reach switch port i, in a cluster whose
// nodes can change their addresses. The address belongs to no device, so programs do not find it. The range is reserved
// for benchmarks (RFC 2544).
func ProbeIP(i int) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, 0, byte(i + 1)}) }
