package netns

import (
	"context"
	"net"
	"os"
	"syscall"
)

// Listen opens a listener inside ns. Networks and addresses are those of [net.ListenConfig]. Unix sockets in the file
// system ignore network namespaces; abstract ones, whose name starts with @, belong to ns.
func Listen(ctx context.Context, ns *os.File, network, address string) (l net.Listener, err error) {
	err = Do(ns, func() error {
		var lc net.ListenConfig
		l, err = lc.Listen(ctx, network, address)
		return err
	})
	return l, err
}

// ListenPacket opens a packet socket inside ns, as [net.ListenConfig.ListenPacket] does. If control is not nil, it is
// called to set options before the socket is bound.
func ListenPacket(
	ctx context.Context, ns *os.File, network, address string, control func(network, address string, c syscall.RawConn) error,
) (p net.PacketConn, err error) {
	err = Do(ns, func() error {
		lc := net.ListenConfig{Control: control}
		p, err = lc.ListenPacket(ctx, network, address)
		return err
	})
	return p, err
}

// Dial connects from inside ns. The address must be a literal IP address or socket name, because name resolution and
// the race between two addresses would run on threads outside of ns.
//
// The thread waits for the connection, so on a slow link each dial occupies one thread until ctx ends.
func Dial(ctx context.Context, ns *os.File, network, address string) (c net.Conn, err error) {
	err = Do(ns, func() error {
		d := net.Dialer{FallbackDelay: -1, Control: setDialMark}
		c, err = d.DialContext(ctx, network, address)
		return err
	})
	return c, err
}
