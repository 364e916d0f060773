package link

import (
	"fmt"

	"github.com/vishvananda/netlink"
)

// AttachEgressProgram runs a loaded eBPF program of type sched_cls on every frame that leaves a device, until
// [Conn.DetachEgressProgram] is called. The device must have the hook that [Conn.AddClsact] adds.
func (c *Conn) AttachEgressProgram(index, fd int, name string) error {
	err := c.handle.FilterAdd(&netlink.BpfFilter{
		FilterAttrs: egressAttrs(index), Fd: fd, Name: name,
		DirectAction: true,
	})
	if err != nil {
		return fmt.Errorf("attach %s to egress of link %d: %w", name, index, err)
	}
	return nil
}

// DetachEgressProgram detaches the program that [Conn.AttachEgressProgram] attached.
func (c *Conn) DetachEgressProgram(index int) error {
	if err := c.handle.FilterDel(&netlink.BpfFilter{FilterAttrs: egressAttrs(index)}); err != nil {
		return fmt.Errorf("detach the program from egress of link %d: %w", index, err)
	}
	return nil
}

func egressAttrs(index int) netlink.FilterAttrs {
	a := ingressAttrs(index, firstFilterPriority)
	a.Parent = netlink.HANDLE_MIN_EGRESS
	return a
}

// SetBridge makes a device a port of a bridge, or detaches it from its bridge if bridge is 0.
func (c *Conn) SetBridge(index, bridge int) error {
	if err := c.handle.LinkSetMasterByIndex(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: index}},
		bridge); err != nil {
		return fmt.Errorf("set the bridge of link %d to %d: %w", index, bridge, err)
	}
	return nil
}
