package link

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// HostRoute routes one address directly over a device, with a TCP congestion control.
func (c *Conn) HostRoute(index int, to netip.Addr, congestion string) error {
	r := &netlink.Route{
		LinkIndex: index, Dst: netlink.NewIPNet(to.AsSlice()), Scope: netlink.SCOPE_LINK, Congctl: congestion,
	}
	if err := c.handle.RouteReplace(r); err != nil {
		return fmt.Errorf("add route to %s: %w", to, err)
	}
	return nil
}
