package qdisc

import (
	"errors"
	"fmt"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/unsupported"
)

// A Conn is a netlink socket inside one network namespace.
type Conn struct{ socket *nl.SocketHandle }

// OpenIn opens a Conn inside ns.
func OpenIn(ns *os.File) (*Conn, error) {
	s, err := nl.GetNetlinkSocketAt(netns.NsHandle(ns.Fd()), netns.None(), unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open netlink socket: %w", err)
	}
	return &Conn{&nl.SocketHandle{Socket: s}}, nil
}

// Close closes the socket.
func (c *Conn) Close() { c.socket.Close() }

func (c *Conn) newRequest(verb, flags int, index int) *nl.NetlinkRequest {
	req := nl.NewNetlinkRequest(verb, flags)
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: c.socket}
	req.AddData(&nl.TcMsg{
		Family: nl.FAMILY_ALL, Ifindex: int32(index),
		Parent: netlink.HANDLE_ROOT, Handle: netlink.MakeHandle(1, 0),
	})
	return req
}

// Set makes n the device's root qdisc, or changes it in place, and reads it back. Queued packets keep their due times.
func (c *Conn) Set(index int, n Netem) error {
	opts, err := n.encodeOptions()
	if err != nil {
		return err
	}
	req := c.newRequest(unix.RTM_NEWQDISC, unix.NLM_F_CREATE|unix.NLM_F_REPLACE|unix.NLM_F_ACK, index)
	req.AddData(nl.NewRtAttr(nl.TCA_KIND, nl.ZeroTerminated("netem")))
	req.AddData(nl.NewRtAttr(nl.TCA_OPTIONS, opts))
	_, err = req.Execute(unix.NETLINK_ROUTE, 0)
	if errors.Is(err, unix.ENOENT) {
		return &unsupported.Error{
			What: "netem", Why: "the kernel has no sch_netem",
			Cure: "modprobe sch_netem, a kernel with CONFIG_NET_SCH_NETEM, or provider: wire",
		}
	}
	if err != nil {
		return fmt.Errorf("set netem of link %d: %w", index, err)
	}
	difference, err := c.Compare(index, n)
	if difference != "" {
		return fmt.Errorf("set netem of link %d: read back: %s", index, difference)
	}
	return err
}

// Compare reads a device's root qdisc, and describes how it differs from n. It returns "" if it does not.
func (c *Conn) Compare(index int, n Netem) (difference string, err error) {
	got, _, err := c.Get(index)
	if errors.Is(err, os.ErrNotExist) {
		return "netem was removed", nil
	}
	if err != nil {
		return "", err
	}
	return n.firstDifference(got), nil
}

// Get reads a device's root qdisc, or returns os.ErrNotExist if it is not netem. seeded reports whether the kernel
// supports a random seed.
func (c *Conn) Get(index int) (n Netem, seeded bool, err error) {
	attrs, err := c.readNetem(index)
	if err != nil {
		return n, false, err
	}
	return decodeOptions(attrs[nl.TCA_OPTIONS])
}

// Drops returns how many packets a device's netem has dropped, as a loss or because its queue was full.
func (c *Conn) Drops(index int) (int, error) {
	const offset = 12 // of the drops in struct tc_stats
	attrs, err := c.readNetem(index)
	if err != nil {
		return 0, err
	}

	stats := attrs[nl.TCA_STATS]
	if len(stats) < offset+4 {
		return 0, fmt.Errorf("read netem of link %d: the kernel sent no statistics", index)
	}
	return int(nativeEndian.Uint32(stats[offset:])), nil
}

// readNetem returns the attributes of a device's root qdisc by their type, or os.ErrNotExist if it is not netem.
func (c *Conn) readNetem(index int) (map[uint16][]byte, error) {
	msgs, err := c.newRequest(unix.RTM_GETQDISC, unix.NLM_F_DUMP, index).Execute(unix.NETLINK_ROUTE, unix.RTM_NEWQDISC)
	if err != nil {
		return nil, fmt.Errorf("read netem of link %d: %w", index, err)
	}

	for _, m := range msgs {
		msg := nl.DeserializeTcMsg(m)
		if int(msg.Ifindex) != index || msg.Parent != netlink.HANDLE_ROOT {
			continue
		}
		attrs, err := nl.ParseRouteAttr(m[msg.Len():])
		if err != nil {
			return nil, fmt.Errorf("read netem of link %d: %w", index, err)
		}

		byType := map[uint16][]byte{}
		for _, a := range attrs {
			byType[a.Attr.Type&^attrNestedFlag] = a.Value
		}
		if kind := byType[nl.TCA_KIND]; kind != nil && nl.BytesToString(kind) == "netem" {
			return byType, nil
		}
	}
	return nil, fmt.Errorf("read netem of link %d: %w", index, os.ErrNotExist)
}

// Probe checks for sch_netem on the loopback of a private namespace, and reports whether it supports a seed.
func Probe(ns *os.File) (seeded bool, err error) {
	c, err := OpenIn(ns)
	if err != nil {
		return false, err
	}
	defer c.Close()
	const loopback = 1
	if err := c.Set(loopback, Netem{Limit: 1, Seed: 1}); err != nil {
		return false, err
	}
	_, seeded, err = c.Get(loopback)
	return seeded, err
}
