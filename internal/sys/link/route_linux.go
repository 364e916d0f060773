package link

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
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
