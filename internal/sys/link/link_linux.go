package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

// A Conn is a netlink socket inside one network namespace. It is safe for concurrent use; the kernel handles its
// requests one at a time.
type Conn struct{ handle *netlink.Handle }

// OpenIn opens a Conn inside the network namespace ns. The Conn keeps the namespace alive until it is closed.
func OpenIn(ns *os.File) (*Conn, error) {
	// netlink.NewHandleAt would hide the errno of a setns that a container's policy has refused.
	var h *netlink.Handle
	err := netns.Do(ns, func() (err error) {
		h, err = netlink.NewHandle(unix.NETLINK_ROUTE)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open netlink socket: %w", err)
	}
	return &Conn{h}, nil
}

// Close closes the socket.
func (c *Conn) Close() { c.handle.Close() }

// AddBridge creates a learning bridge without spanning tree or multicast snooping, and brings it up.
func (c *Conn) AddBridge(name string, index, mtu int) error {
	no := false
	b := &netlink.Bridge{LinkAttrs: newLinkAttrs(name, index, mtu), MulticastSnooping: &no}
	b.Flags = net.FlagUp
	if err := c.handle.LinkAdd(b); err != nil {
		return fmt.Errorf("add bridge %s: %w", name, err)
	}
	return nil
}

// A Veth describes a veth pair. One end, the port, joins a bridge in the Conn's namespace. The other end, the peer, is
// in another namespace.
type Veth struct {
	Name        string // port name, in the Conn's namespace
	Index       int    // port's interface index, chosen by the caller
	BridgeIndex int    // index of the bridge that the port joins
	MTU         int    // MTU of both ends
	Peer        string // name of the peer
	PeerMAC     net.HardwareAddr
	PeerNS      *os.File // the peer's namespace
}

// AddVeth creates the pair, adds the port to its bridge and brings the port up. The peer is created directly in its
// namespace, because moving it there would cost an RCU grace period.
func (c *Conn) AddVeth(v Veth) error {
	l := netlink.NewVeth(newLinkAttrs(v.Name, v.Index, v.MTU))
	l.Flags = net.FlagUp
	l.MasterIndex = v.BridgeIndex
	l.PeerName = v.Peer
	l.PeerHardwareAddr = v.PeerMAC
	l.PeerNamespace = netlink.NsFd(v.PeerNS.Fd())
	if err := c.handle.LinkAdd(l); err != nil {
		return fmt.Errorf("add veth %s: %w", v.Name, err)
	}
	return nil
}

// AddLocalVethPair creates a veth pair with both ends in this namespace, and brings both up without addresses. It
// returns the index of the end named peerName.
func (c *Conn) AddLocalVethPair(name string, index, mtu int, peerName string) (int, error) {
	l := netlink.NewVeth(newLinkAttrs(name, index, mtu))
	l.PeerName = peerName
	if err := c.handle.LinkAdd(l); err != nil {
		return 0, fmt.Errorf("add veth %s: %w", name, err)
	}
	other, err := c.Index(peerName)
	for _, i := range []int{index, other} {
		if err == nil {
			err = errors.Join(c.DisableLinkLocal(i), c.SetUp(i))
		}
	}
	if err != nil {
		return 0, errors.Join(err, c.Delete(index))
	}
	return other, nil
}

// MaxGSOSegments returns a device's maximum number of GSO segments.
func (c *Conn) MaxGSOSegments(index int) (int, error) {
	l, err := c.handle.LinkByIndex(index)
	if err != nil {
		return 0, fmt.Errorf("find link %d: %w", index, err)
	}
	return int(l.Attrs().GSOMaxSegs), nil
}

// SetMaxGSOSegments sets a device's maximum number of GSO segments. With 1, the sender segments its packets itself,
// even on existing connections.
func (c *Conn) SetMaxGSOSegments(index, maxSegments int) error {
	if err := c.handle.LinkSetGSOMaxSegs(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}},
		maxSegments); err != nil {
		return fmt.Errorf("set GSO segments of link %d to %d: %w", index, maxSegments, err)
	}
	return nil
}

func newLinkAttrs(name string, index, mtu int) netlink.LinkAttrs {
	a := netlink.NewLinkAttrs()
	a.Name = name
	a.Index = index
	a.MTU = mtu
	return a
}

// Delete removes a device. A missing device is not an error.
func (c *Conn) Delete(index int) error {
	err := c.handle.LinkDel(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}})
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("delete link %d: %w", index, err)
	}
	return nil
}

// Delete is [Conn.Delete] in the caller's network namespace.
func Delete(index int) error { return (&Conn{new(netlink.Handle)}).Delete(index) }

// Index returns the index of a device.
func (c *Conn) Index(name string) (int, error) {
	l, err := c.handle.LinkByName(name)
	if err != nil {
		return 0, fmt.Errorf("find link %s: %w", name, err)
	}
	return l.Attrs().Index, nil
}

// SetUp brings a device up.
func (c *Conn) SetUp(index int) error {
	if err := c.handle.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}); err != nil {
		return fmt.Errorf("bring link %d up: %w", index, err)
	}
	return nil
}

// WaitUntilRunning waits until a device that was brought up can forward frames. A device drops frames for a moment
// after its peer comes up, because the kernel activates it from a work queue, and a bridge port starts forwarding even
// later.
func (c *Conn) WaitUntilRunning(ctx context.Context, index int) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		// Since Linux 5.17, querying the link makes the kernel finish its activation immediately.
		l, err := c.handle.LinkByIndex(index)
		if err != nil {
			return fmt.Errorf("find link %d: %w", index, err)
		}
		if l.Attrs().OperState == netlink.OperUp {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for link %d to run: %w", index, context.Cause(ctx))
		}
	}
}

// WaitForLocalRoute waits until the local route for ip exists. For an IPv6 address, the kernel adds that route
// asynchronously.
func (c *Conn) WaitForLocalRoute(ctx context.Context, ip netip.Addr) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		routes, err := c.handle.RouteGet(ip.AsSlice())
		if err == nil && len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for address %s: %w", ip, errors.Join(context.Cause(ctx), err))
		}
	}
}

// SetMTUAndQueueLength sets a device's MTU and the length of its transmit queue in packets. A queue of 0 leaves the
// length unchanged.
func (c *Conn) SetMTUAndQueueLength(index, mtu, queue int) error {
	l := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}
	if err := c.handle.LinkSetMTU(l, mtu); err != nil {
		return fmt.Errorf("set MTU of link %d to %d: %w", index, mtu, err)
	}
	if queue > 0 {
		if err := c.handle.LinkSetTxQLen(l, queue); err != nil {
			return fmt.Errorf("set queue of link %d to %d: %w", index, queue, err)
		}
	}
	return nil
}

// DisableQdisc makes a device transmit frames directly, without the host's default queueing discipline.
func (c *Conn) DisableQdisc(index int) error {
	err := c.handle.QdiscReplace(&netlink.GenericQdisc{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: index, Parent: netlink.HANDLE_ROOT},
		QdiscType:  "noqueue",
	})
	if err != nil {
		return fmt.Errorf("disable the qdisc of link %d: %w", index, err)
	}
	return nil
}

// DisableLinkLocal stops the kernel from generating a link-local IPv6 address for a device, and thus from sending
// router solicitations and multicast reports. Call it before Up. It does nothing on a kernel without IPv6.
func (c *Conn) DisableLinkLocal(index int) error {
	const none = 1 // IN6_ADDR_GEN_MODE_NONE
	err := c.handle.LinkSetIP6AddrGenMode(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}}, none)
	if err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("stop link-local address of link %d: %w", index, err)
	}
	return nil
}

// AddAddress adds an address with its prefix. IPv6 addresses are usable at once:
// duplicate address detection (RFC 4862) is skipped.
func (c *Conn) AddAddress(index int, p netip.Prefix) error {
	a := &netlink.Addr{
		LinkIndex: index,
		IPNet:     &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())},
	}
	if p.Addr().Is6() {
		a.Flags = unix.IFA_F_NODAD
	}
	if err := c.handle.AddrReplace(nil, a); err != nil {
		return fmt.Errorf("add address %s: %w", p, err)
	}
	return nil
}

// AddNeighbour adds a permanent neighbour entry, so that no ARP or NDP request is sent.
func (c *Conn) AddNeighbour(index int, ip netip.Addr, mac net.HardwareAddr) error {
	err := c.handle.NeighSet(&netlink.Neigh{
		LinkIndex: index, State: netlink.NUD_PERMANENT, IP: ip.AsSlice(),
		HardwareAddr: mac,
	})
	if err != nil {
		return fmt.Errorf("add neighbour %s: %w", ip, err)
	}
	return nil
}

// TxDropped returns how many frames a device dropped on transmit. A TAP drops frames when its reader is too slow.
func (c *Conn) TxDropped(index int) (uint64, error) {
	l, err := c.handle.LinkByIndex(index)
	if err != nil {
		return 0, fmt.Errorf("read statistics of link %d: %w", index, err)
	}
	if s := l.Attrs().Statistics; s != nil {
		return s.TxDropped, nil
	}
	return 0, nil
}

// RxPackets returns how many frames a device has received.
func (c *Conn) RxPackets(index int) (uint64, error) {
	l, err := c.handle.LinkByIndex(index)
	if err != nil {
		return 0, fmt.Errorf("read statistics of link %d: %w", index, err)
	}
	if s := l.Attrs().Statistics; s != nil {
		return s.RxPackets, nil
	}
	return 0, nil
}

// AddClsact adds a clsact qdisc to a device, which provides the hooks for ingress and egress programs.
func (c *Conn) AddClsact(index int) error {
	err := c.handle.QdiscAdd(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT,
	}})
	if err != nil {
		return fmt.Errorf("add clsact to link %d: %w", index, err)
	}
	return nil
}

// The tc priorities and the handle of a device's programs. A program with a lower priority number sees a frame first.
const (
	firstFilterPriority   = 1
	defaultFilterPriority = 2
	filterHandle          = 1
)

// Program attaches a loaded eBPF program of type sched_cls to a device's ingress, where it runs on every received frame
// until the device is destroyed. The device must have the hook that [Conn.AddClsact] adds.
func (c *Conn) Program(index, fd int, name string) error {
	return c.attachIngressProgram(index, fd, name, defaultFilterPriority)
}

// ReplaceIngressProgram atomically replaces the ingress eBPF program that [Conn.Program] attached.
func (c *Conn) ReplaceIngressProgram(index, fd int, name string) error {
	f := &netlink.BpfFilter{
		FilterAttrs: ingressAttrs(index, defaultFilterPriority), Fd: fd, Name: name,
		DirectAction: true,
	}
	if err := c.handle.FilterReplace(f); err != nil {
		return fmt.Errorf("replace %s at ingress of link %d: %w", name, index, err)
	}
	return nil
}

// AttachFirstIngressProgram attaches a second ingress program, which runs before that of [Conn.Program] until
// [Conn.DetachFirstIngressProgram] is called. The program must return TC_ACT_UNSPEC to pass a frame on.
func (c *Conn) AttachFirstIngressProgram(index, fd int, name string) error {
	return c.attachIngressProgram(index, fd, name, firstFilterPriority)
}

// DetachFirstIngressProgram detaches the program that [Conn.AttachFirstIngressProgram] attached, if any.
func (c *Conn) DetachFirstIngressProgram(index int) error {
	err := c.handle.FilterDel(&netlink.BpfFilter{FilterAttrs: ingressAttrs(index, firstFilterPriority)})
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ENODEV) && !errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("detach the first program from ingress of link %d: %w", index, err)
	}
	return nil
}

func (c *Conn) attachIngressProgram(index, fd int, name string, priority uint16) error {
	err := c.handle.FilterAdd(&netlink.BpfFilter{
		FilterAttrs: ingressAttrs(index, priority), Fd: fd, Name: name,
		DirectAction: true,
	})
	if err != nil {
		return fmt.Errorf("attach %s to ingress of link %d: %w", name, index, err)
	}
	return nil
}

func ingressAttrs(index int, priority uint16) netlink.FilterAttrs {
	return netlink.FilterAttrs{
		LinkIndex: index, Parent: netlink.HANDLE_MIN_INGRESS, Handle: filterHandle, Protocol: unix.ETH_P_ALL,
		Priority: priority,
	}
}

// SetRouteCongestionControl sets the TCP congestion control algorithm on the route to a device's subnet. The host
// allows only a few algorithms as a namespace's default, but allows any algorithm on a route.
func (c *Conn) SetRouteCongestionControl(index int, p netip.Prefix, congestion string) error {
	r := &netlink.Route{
		LinkIndex: index, Dst: &net.IPNet{
			IP:   p.Masked().Addr().AsSlice(),
			Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen()),
		},
		Protocol: unix.RTPROT_KERNEL, Congctl: congestion,
	}
	if p.Addr().Is4() {
		r.Scope = netlink.SCOPE_LINK
		r.Src = p.Addr().AsSlice()
	} else {
		const kernelMetric = 256 // the metric of the route that the kernel added with the address
		r.Priority = kernelMetric
	}
	if err := c.handle.RouteReplace(r); err != nil {
		return fmt.Errorf("route to %s by %s: %w", p.Masked(), congestion, err)
	}
	return nil
}

// SetLocalCongestionControl is like [Conn.SetRouteCongestionControl], but for connections from a namespace to one of
// its own addresses.
func (c *Conn) SetLocalCongestionControl(index int, a netip.Addr, congestion string) error {
	r := &netlink.Route{
		LinkIndex: index, Dst: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())},
		Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL, Protocol: unix.RTPROT_KERNEL, Congctl: congestion,
	}
	if a.Is4() {
		r.Scope = netlink.SCOPE_HOST
		r.Src = a.AsSlice()
	} else {
		// the kernel's own route cannot be replaced, so add a static route and then delete the kernel's
		r.Protocol = unix.RTPROT_STATIC
	}
	err := c.handle.RouteReplace(r)
	if err == nil && a.Is6() {
		err = c.handle.RouteDel(&netlink.Route{
			LinkIndex: index, Dst: r.Dst, Table: r.Table, Type: r.Type,
			Protocol: unix.RTPROT_KERNEL,
		})
	}
	if err != nil {
		return fmt.Errorf("route to %s by %s: %w", a, congestion, err)
	}
	return nil
}
