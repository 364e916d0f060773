package cluster

import (
	"fmt"
	"net/netip"
	"strings"

	"brownout/cluster/network"
	"brownout/internal/sys/nameserver"
)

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
	if network.HasIP6() {
		lines = append(lines, nameserver.Host{Addr: ip6, Names: []string{"ip6-" + names[0]}})
	}
	return lines
}
