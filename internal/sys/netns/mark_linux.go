package netns

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ProbeMark is the SO_MARK of the sockets with which brownout probes a link. It distinguishes them from a node's own
// sockets: setting a mark needs CAP_NET_ADMIN, which no program under test has.
const ProbeMark = 0x626f

// DialMark is the SO_MARK of the connections that [Dial] opens. It distinguishes brownout's own connections from those
// of an external load generator.
const DialMark = 0x626e

// ProbeTTL is the IPv4 TTL of link probes. The switch recognizes probes by their TTL, since a socket mark does not
// leave its namespace.
const ProbeTTL = 211

// DialTTL is the IPv4 TTL of the connections that [Dial] opens.
const DialTTL = 212

// CraftedProbeTTL is the TTL of hand-built probe packets, whose destination address does not exist. It is 1, so that no
// namespace forwards them.
const CraftedProbeTTL = 1

// ProxyAddr is where the proxy for faults on requests listens inside a node. Callers never dial it: an eBPF program
// hands their connections to it.
var ProxyAddr = netip.MustParseAddrPort("127.0.0.12:1")

// MarkProbe gives a socket the [ProbeMark], the [ProbeTTL] and the [ProbeTOS]. It can be used as the Control function
// of a [net.Dialer] or [net.ListenConfig].
func MarkProbe(_, _ string, c syscall.RawConn) error {
	return cmp.Or(setTTL(c, ProbeTTL), setMark(c, ProbeMark), setTOS(c, ProbeTOS))
}

func setTTL(c syscall.RawConn, ttl int) error {
	var setErr error
	err := c.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TTL, ttl) })
	return cmp.Or(err, setErr)
}

// SetTOS sets the TOS of the packets that a connection sends from now on.
func SetTOS(conn syscall.Conn, tos TOS) error {
	c, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	return setTOS(c, tos)
}

func setTOS(c syscall.RawConn, tos TOS) error {
	var setErr error
	err := c.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TOS, int(tos)) })
	return cmp.Or(err, setErr)
}

func setDialMark(_, _ string, c syscall.RawConn) error {
	_ = setTTL(c, DialTTL) // a Unix socket has none
	return setMark(c, DialMark)
}

func setMark(c syscall.RawConn, mark int) error {
	var setErr error
	err := c.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, mark) })
	return cmp.Or(err, setErr)
}

// ListenProbe is like [Listen], but sets the [ProbeMark] on the socket. Accepted connections inherit the mark.
func ListenProbe(ctx context.Context, ns *os.File, network, address string) (l net.Listener, err error) {
	err = Do(ns, func() error {
		lc := net.ListenConfig{Control: MarkProbe}
		lc.SetMultipathTCP(false) // MPTCP subflows do not inherit the mark on all kernels
		l, err = lc.Listen(ctx, network, address)
		return err
	})
	return l, err
}

// DialProbe is like [Dial], but sets the [ProbeMark] on the socket.
func DialProbe(ctx context.Context, ns *os.File, network, address string) (net.Conn, error) {
	return dialWith(ctx, ns, network, address, MarkProbe)
}

// DialProbeFrom is like [DialProbe], but connects by TCP over IPv4 from the given local port, even if a server listens
// on that port. The server is not affected, and can bind the port again with SO_REUSEADDR. Port 0 means any port.
func DialProbeFrom(ctx context.Context, ns *os.File, port uint16, address string) (net.Conn, error) {
	if port == 0 {
		return DialProbe(ctx, ns, "tcp4", address)
	}
	return dialWith(ctx, ns, "tcp4", address, func(_, _ string, c syscall.RawConn) error {
		var bindErr error
		err := c.Control(func(socket uintptr) {
			fd := int(socket)
			bindErr = cmp.Or(
				unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1), // bind ignores conflicts in this mode
				unix.Bind(fd, &unix.SockaddrInet4{Port: int(port)}),
				unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 0),
				unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
				// close with a reset, to avoid TIME_WAIT
				unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}),
			)
		})
		return cmp.Or(err, bindErr, MarkProbe("", "", c))
	})
}

// DialAnnounced is like [Dial] for TCP over IPv4, but passes the local port to announce before it connects. The
// connection has the [ProbeTOS].
func DialAnnounced(ctx context.Context, ns *os.File, address string, announce func(port uint16)) (net.Conn, error) {
	return dialWith(ctx, ns, "tcp4", address, func(_, _ string, c syscall.RawConn) error {
		var bindErr error
		err := c.Control(func(fd uintptr) {
			var local unix.Sockaddr
			if bindErr = unix.Bind(int(fd), &unix.SockaddrInet4{}); bindErr == nil {
				local, bindErr = unix.Getsockname(int(fd))
			}
			if bindErr == nil {
				announce(uint16(local.(*unix.SockaddrInet4).Port))
			}
		})
		return cmp.Or(err, bindErr, setMark(c, DialMark), setTOS(c, ProbeTOS))
	})
}

func dialWith(
	ctx context.Context, ns *os.File, network, address string, control func(_, _ string, c syscall.RawConn) error,
) (c net.Conn, err error) {
	err = Do(ns, func() error {
		d := net.Dialer{FallbackDelay: -1, Control: control}
		c, err = d.DialContext(ctx, network, address)
		return err
	})
	return c, err
}
