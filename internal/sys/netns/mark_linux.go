package netns

import (
	"cmp"
	"context"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ProbeMark is the SO_MARK that distinguishes link probes from a node's own sockets. Setting a mark needs
// CAP_NET_ADMIN, which no target has.
const ProbeMark = 0x626f

// OwnMark is the SO_MARK of connections from [Dial]. It distinguishes them from those of a load tool.
const OwnMark = 0x626e

// MarkProbe gives a socket the [ProbeMark]. It is a Control function of package net.
func MarkProbe(_, _ string, c syscall.RawConn) error { return setMark(c, ProbeMark) }

func markOwn(_, _ string, c syscall.RawConn) error { return setMark(c, OwnMark) }

func setMark(c syscall.RawConn, mark int) error {
	var set error
	err := c.Control(func(fd uintptr) { set = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, mark) })
	return cmp.Or(err, set)
}

// ListenProbe is [Listen] with the [ProbeMark], which accepted connections inherit.
func ListenProbe(ctx context.Context, ns *os.File, network, address string) (l net.Listener, err error) {
	err = Do(ns, func() error {
		lc := net.ListenConfig{Control: MarkProbe}
		lc.SetMultipathTCP(false) // its subflows would not have the mark on all kernels
		l, err = lc.Listen(ctx, network, address)
		return err
	})
	return l, err
}

// DialProbe is [Dial] with the [ProbeMark].
func DialProbe(ctx context.Context, ns *os.File, network, address string) (c net.Conn, err error) {
	err = Do(ns, func() error {
		d := net.Dialer{FallbackDelay: -1, Control: MarkProbe}
		c, err = d.DialContext(ctx, network, address)
		return err
	})
	return c, err
}
