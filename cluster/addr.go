package cluster

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
)

// IP4 returns the IPv4 address of switch port i. The network is private to our namespaces.
func IP4(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 0, byte(i + 1)}) }

// IP6 returns the IPv6 address of port i of the switch.
func IP6(i int) netip.Addr {
	a := netip.MustParseAddr("fd77::").As16()
	a[15] = byte(i + 1)
	return netip.AddrFrom16(a)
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
		b = appendHost(b, n.index, n.hostNames()...)
	}
	return b
}

func appendHost(b []byte, index int, names ...string) []byte {
	b = fmt.Appendf(b, "%s %s\n", IP4(index), strings.Join(names, " "))
	if HasIP6() {
		b = fmt.Appendf(b, "%s ip6-%s\n", IP6(index), names[0])
	}
	return b
}
