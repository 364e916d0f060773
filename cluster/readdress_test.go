package cluster

import (
	"net/netip"
	"testing"

	"brownout/cluster/network"
)

func TestReservedAddressesAreUniqueAndStayInTheirSubnets(t *testing.T) {
	for _, tt := range []struct {
		name   string
		nodes  int
		static string // static address of n1; "" for none
		want   int    // number of addresses that are reserved for n1
	}{
		{"a small cluster", 3, "", maxReservedAddresses},
		{"the largest cluster", MaxNodes, "", 8},
		{"static address near the end of its subnet", 2, "172.28.0.6/29", 4},
		{"subnet without a free address", 2, "172.28.0.2/30", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nodes := NewNodes(".", groupsFromShorthand(tt.nodes, nil, false))
			if tt.static != "" {
				nodes[0].instance.Addresses = []netip.Prefix{netip.MustParsePrefix(tt.static)}
			}
			reserveAddresses(nodes, 63)
			if got := len(nodes[0].reservedAddrs); got != tt.want {
				t.Errorf("n1 can get %d addresses, want %d", got, tt.want)
			}
			owners := map[netip.Addr]string{network.IP4(tt.nodes): ClientName}
			for _, n := range nodes {
				for _, addr := range n.ReservedAddrs() {
					if owners[addr] != "" {
						t.Errorf("%s belongs to %s and %s", addr, owners[addr], n.name)
					}
					owners[addr] = n.name
				}
				for _, set := range n.reservedAddrs {
					if !n.prefixes()[0].Contains(set[0].Addr()) {
						t.Errorf("%s is outside %s", set[0], n.prefixes()[0])
					}
				}
			}
		})
	}
}
