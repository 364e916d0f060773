package cluster

import (
	"fmt"
	"net/netip"
	"os"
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

// HostsFile returns a hosts(5) file for nodes. A target must listen on every address in it: programs connect to the
// first one, often IPv6, and lose a round trip or give up if it refuses.
func HostsFile(nodes []*Node) []byte {
	b := []byte("127.0.0.1 localhost\n::1 localhost ip6-localhost\n")
	for _, n := range nodes {
		b = appendHost(b, n.name, n.index)
	}
	return b
}

func appendHost(b []byte, name string, index int) []byte {
	b = fmt.Appendf(b, "%s %s\n", IP4(index), name)
	if HasIP6() {
		b = fmt.Appendf(b, "%s %s\n", IP6(index), name)
	}
	return b
}
