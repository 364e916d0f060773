package link

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// IngressFilterNames returns the names of a device's ingress filters, in the order in which they run. For a filter that
// is not an eBPF program, it returns the filter's kind.
func (c *Conn) IngressFilterNames(index int) (names []string, err error) {
	all, err := c.handle.FilterList(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}},
		netlink.HANDLE_MIN_INGRESS)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) { // the device has no ingress hook
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list programs at ingress of link %d: %w", index, err)
	}
	slices.SortStableFunc(all,
		func(a, b netlink.Filter) int { return cmp.Compare(a.Attrs().Priority, b.Attrs().Priority) })
	for _, f := range all {
		name := f.Type()
		if p, ok := f.(*netlink.BpfFilter); ok {
			name = p.Name
		}
		names = append(names, name)
	}
	return names, nil
}

// IsRunning reports whether a device is up and has a carrier.
func (c *Conn) IsRunning(index int) (bool, error) {
	l, err := c.handle.LinkByIndex(index)
	if _, gone := errors.AsType[netlink.LinkNotFoundError](err); gone {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find link %d: %w", index, err)
	}
	const running = unix.IFF_UP | unix.IFF_RUNNING
	return l.Attrs().RawFlags&running == running, nil
}

// Direct reports whether the route to an address goes through the device with the given index, without a gateway.
func (c *Conn) Direct(index int, to netip.Addr) (bool, error) {
	routes, err := c.handle.RouteGet(to.AsSlice())
	if errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("find the route to %s: %w", to, err)
	}
	return len(routes) == 1 && routes[0].LinkIndex == index && len(routes[0].Gw) == 0 && routes[0].Via == nil, nil
}
