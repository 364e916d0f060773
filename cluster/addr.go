package cluster

import (
	"fmt"
	"net/netip"
	"os"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/sys/nameserver"
)

// IP4 returns the IPv4 address of switch port i. The network is private to the cluster's namespaces.
func IP4(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)}) }

// IP6 returns the IPv6 address of port i of the switch.
func IP6(i int) netip.Addr {
	a := netip.MustParseAddr("fd77::").As16()
	a[15] = byte(i + 1)
	return netip.AddrFrom16(a)
}

// portPrefixes returns the addresses of a switch port with their subnet lengths: the main IPv4 address, the main IPv6
// address, and then any further static addresses.
func portPrefixes(index int, static plan.Instance) []netip.Prefix {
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

// HostsFile returns a hosts(5) file for nodes. Names resolve to IPv4 only: resolvers sort IPv6 first, and many servers
// do not listen there. The IPv6 address of n1 is called ip6-n1.
func HostsFile(nodes []*Node) []byte {
	b := []byte("127.0.0.1 localhost\n::1 ip6-localhost ip6-loopback\n")
	for _, n := range nodes {
		b = appendHost(b, n.IP4(), n.IP6(), n.hostNames()...)
	}
	return b
}

// appendHost appends the hosts file lines for one machine to b.
func appendHost(b []byte, ip4, ip6 netip.Addr, names ...string) []byte {
	for _, h := range hostLines(ip4, ip6, names) {
		b = fmt.Appendf(b, "%s %s\n", h.Addr, strings.Join(h.Names, " "))
	}
	return b
}

// hostLines returns the hosts file entries for one machine. Its IPv6 address gets only the name "ip6-" + names[0].
func hostLines(ip4, ip6 netip.Addr, names []string) nameserver.Zone {
	lines := nameserver.Zone{{Addr: ip4, Names: names}}
	if HasIP6() {
		lines = append(lines, nameserver.Host{Addr: ip6, Names: []string{"ip6-" + names[0]}})
	}
	return lines
}
