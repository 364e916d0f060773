package link

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// RemoveAddress undoes [Conn.AddAddress] and [Conn.SetLocalCongestionControl].
func (c *Conn) RemoveAddress(index int, p netip.Prefix) error {
	ip := p.Addr().AsSlice()
	a := &netlink.Addr{LinkIndex: index, IPNet: &net.IPNet{IP: ip, Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}}
	if err := c.handle.AddrDel(nil, a); err != nil {
		return fmt.Errorf("remove address %s: %w", p, err)
	}
	_ = c.handle.RouteDel(newLocalRoute(index, p.Addr())) // the kernel has already removed the route if it had created it
	return nil
}

// AddRouteFromUnlistedAddress is like [Conn.AddHostRoute], but uses from as the IPv4 source address. It makes from a
// local address by adding a local route, so that from does not appear among the device's addresses.
func (c *Conn) AddRouteFromUnlistedAddress(index int, from, to netip.Addr, congestion string) error {
	out := &netlink.Route{
		LinkIndex: index, Dst: netlink.NewIPNet(to.AsSlice()), Src: from.AsSlice(), Scope: netlink.SCOPE_LINK,
		Congctl: congestion,
	}
	for _, r := range []*netlink.Route{newLocalRoute(index, from), out} {
		if err := c.handle.RouteReplace(r); err != nil {
			return fmt.Errorf("add route from %s to %s: %w", from, to, err)
		}
	}
	return nil
}

func newLocalRoute(index int, a netip.Addr) *netlink.Route {
	return &netlink.Route{
		LinkIndex: index, Dst: netlink.NewIPNet(a.AsSlice()), Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL,
		Scope: netlink.SCOPE_HOST,
	}
}
