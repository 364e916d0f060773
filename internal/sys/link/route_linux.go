package link

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// AddHostRoute adds a route to a single address directly over a device. TCP connections on that route use the named
// congestion control algorithm.
func (c *Conn) AddHostRoute(index int, to netip.Addr, congestion string) error {
	r := &netlink.Route{
		LinkIndex: index, Dst: netlink.NewIPNet(to.AsSlice()), Scope: netlink.SCOPE_LINK, Congctl: congestion,
	}
	if err := c.handle.RouteReplace(r); err != nil {
		return fmt.Errorf("add route to %s: %w", to, err)
	}
	return nil
}

// DeliverLocally routes the IPv4 TCP packets that this namespace sends from one port to a range of ports back into the
// namespace, whatever their destination address. A transparent socket can then receive them.
func (c *Conn) DeliverLocally(fromPort, toLow, toHigh uint16) error {
	const table, loopbackIndex = 100, 1
	err := c.handle.RouteReplace(&netlink.Route{
		LinkIndex: loopbackIndex, Dst: &net.IPNet{IP: net.IPv4zero, Mask: net.CIDRMask(0, 32)},
		Table: table, Type: unix.RTN_LOCAL, Scope: netlink.SCOPE_HOST,
	})
	if err == nil {
		rule := netlink.NewRule()
		rule.Family = unix.AF_INET
		rule.Table = table
		rule.IifName = "lo" // selects the packets that the namespace itself sends
		rule.IPProto = unix.IPPROTO_TCP
		rule.Sport = netlink.NewRulePortRange(fromPort, fromPort)
		rule.Dport = netlink.NewRulePortRange(toLow, toHigh)
		err = c.handle.RuleAdd(rule)
	}
	if err != nil {
		return fmt.Errorf("route the replies from port %d locally (needs CONFIG_IP_MULTIPLE_TABLES): %w", fromPort, err)
	}
	return nil
}
