package tcpdiag

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
	"brownout/internal/sys/unsupported"
)

// A Socket is a sock_diag netlink socket that queries the TCP connections of one network namespace. It can be used from
// any thread.
type Socket struct {
	mu  sync.Mutex
	fd  int
	seq uint32
	buf []byte
}

// Open opens a socket in ns, or in this process's namespace if ns is nil.
func Open(ns *os.File) (*Socket, error) {
	s := &Socket{fd: -1, buf: make([]byte, 32<<10)}
	open := func() error {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
		if err != nil {
			return fmt.Errorf("open sock_diag: %w", err)
		}
		// The kernel replies before the send returns, so this timeout is only a safeguard.
		if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 1}); err != nil {
			unix.Close(fd)
			return fmt.Errorf("open sock_diag: %w", err)
		}
		s.fd = fd
		return nil
	}
	if ns == nil {
		return s, open()
	}
	return s, netns.Do(ns, open)
}

// Close closes the socket and releases the namespace.
func (s *Socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return os.ErrClosed
	}
	err := unix.Close(s.fd)
	s.fd = -1
	return err
}

// Conns returns the established connections. A connection within the namespace appears twice, once for each end.
func (s *Socket) Conns() ([]Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listConns(1 << stateEstablished)
}

// ListeningAddrs returns the addresses of listening sockets, except that of brownout's own proxy.
func (s *Socket) ListeningAddrs() (addrs []netip.AddrPort, err error) {
	listeners, err := s.listeners()
	for _, c := range listeners {
		addrs = append(addrs, c.Local)
	}
	return addrs, err
}

func (s *Socket) listeners() ([]Conn, error) {
	const listen = 10 // TCP_LISTEN
	s.mu.Lock()
	defer s.mu.Unlock()
	conns, err := s.listConns(1 << listen)
	return slices.DeleteFunc(conns, func(c Conn) bool { return c.Local == netns.ProxyAddr }), err
}

// WatchPort returns a function that reports whether a socket listens on a port. It first looks up the socket that it
// found last, because listing the sockets walks a table of the whole host.
func (s *Socket) WatchPort(port uint16) (isOpen func() bool) {
	var last *Conn
	return func() bool {
		if last != nil && s.exists(*last) {
			return true
		}

		last = nil
		listeners, _ := s.listeners() // After an error, no socket is known to listen.
		if i := slices.IndexFunc(listeners, func(c Conn) bool { return c.Local.Port() == port }); i >= 0 {
			last = &listeners[i]
		}
		return last != nil
	}
}

// exists reports whether the kernel still has the same socket at its address.
func (s *Socket) exists(c Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	req := make([]byte, reqV2Size)
	c.fillRequest(req)
	return s.roundTrip(unix.SOCK_DIAG_BY_FAMILY, unix.NLM_F_ACK, req, func([]byte) error { return nil }) == nil
}

// ClosingConns returns the connections that this end has closed and the kernel still keeps.
func (s *Socket) ClosingConns() (conns []Conn, err error) {
	const states = 1<<4 | 1<<5 | 1<<6 | 1<<9 | 1<<11 // FIN_WAIT1, FIN_WAIT2, TIME_WAIT, LAST_ACK, CLOSING
	s.mu.Lock()
	defer s.mu.Unlock()
	err = s.dump(states, func(c Conn, _ bool) { conns = append(conns, c) })
	return conns, err
}

// ActiveConns returns the connections that are established or have sent their SYN.
func (s *Socket) ActiveConns() ([]Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.listConns(1<<1 | 1<<2)
}

// listConns returns the connections whose state is in the bit mask states.
func (s *Socket) listConns(states uint32) (conns []Conn, err error) {
	err = s.dump(states, func(c Conn, hasInfo bool) {
		if hasInfo {
			conns = append(conns, c)
		}
	})
	if err != nil {
		return nil, err
	}
	return conns, nil
}

// dump calls f for each socket whose state is in the bit mask states.
func (s *Socket) dump(states uint32, f func(c Conn, hasInfo bool)) error {
	// Use the legacy request, which covers IPv4 and IPv6 at once. The kernel walks the host's whole connection table
	// for each request, however few connections the namespace has.
	req := make([]byte, legacyReqSize)
	req[0] = familyV4
	req[3] = 1 << (attrInfo - 1)
	binary.NativeEndian.PutUint32(req[52:], states)
	err := s.roundTrip(msgGetSock, unix.NLM_F_DUMP, req, func(body []byte) error {
		c, ok, err := parseConn(body)
		if err == nil {
			f(c, ok)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("query sock_diag: %w", err)
	}
	return nil
}

const (
	msgGetSock    = 18 // TCPDIAG_GETSOCK (linux/inet_diag.h)
	legacyReqSize = 60 // size of struct inet_diag_req
)

// reqV2Size is the size of struct inet_diag_req_v2 (linux/inet_diag.h).
const reqV2Size = 56

// Destroy aborts a connection, like ss -K: the peer gets a reset, the local program an error. It returns
// [fs.ErrNotExist] if the connection is gone and [errors.ErrUnsupported] if the kernel lacks the feature.
func (s *Socket) Destroy(c Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	req := make([]byte, reqV2Size)
	c.fillRequest(req)
	err := s.roundTrip(sockDestroy, unix.NLM_F_ACK, req, func([]byte) error { return nil })
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.EOPNOTSUPP):
		return &unsupported.Error{
			What: "reset of TCP connections",
			Why:  "the kernel cannot destroy sockets: " + err.Error(), Cure: "a kernel with CONFIG_INET_DIAG_DESTROY=y",
		}
	}
	return fmt.Errorf("destroy %s to %s: %w", c.Local, c.Remote, err)
}

// fillRequest fills in a struct inet_diag_req_v2 for one connection.
func (c *Conn) fillRequest(req []byte) {
	req[0] = familyV4
	req[1] = unix.IPPROTO_TCP
	req[2] = 1 << (attrInfo - 1)
	req[3] = 0
	if c.isIPv6 {
		req[0] = familyV6
	}
	binary.NativeEndian.PutUint32(req[4:], ^uint32(0)) // match any state
	copy(req[8:], c.sockID[:])
}

const sockDestroy = 21 // SOCK_DESTROY (linux/sock_diag.h), Linux 4.5

// ProbeDestroy returns [errors.ErrUnsupported] if the kernel cannot destroy sockets. It uses a private namespace.
func ProbeDestroy() error {
	ns, err := netns.New()
	if err != nil {
		return err
	}
	defer ns.Close()
	s, err := Open(ns)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.Destroy(Conn{}); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// roundTrip sends one request and calls f with each reply message, until the last one or the first error.
func (s *Socket) roundTrip(kind, flags uint16, req []byte, f func(body []byte) error) error {
	if s.fd < 0 {
		return os.ErrClosed
	}
	s.seq++
	n := binary.NativeEndian
	msg := make([]byte, unix.NLMSG_HDRLEN, unix.NLMSG_HDRLEN+len(req))
	n.PutUint32(msg, uint32(unix.NLMSG_HDRLEN+len(req)))
	n.PutUint16(msg[4:], kind)
	n.PutUint16(msg[6:], unix.NLM_F_REQUEST|flags)
	n.PutUint32(msg[8:], s.seq)
	if err := unix.Sendto(s.fd, append(msg, req...), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	for {
		got, _, err := unix.Recvfrom(s.fd, s.buf, 0)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return err
		}
		for b := s.buf[:got]; len(b) >= unix.NLMSG_HDRLEN; {
			length, kind := int(n.Uint32(b)), n.Uint16(b[4:])
			if length < unix.NLMSG_HDRLEN || length > len(b) {
				return fmt.Errorf("a message of %d bytes", length)
			}
			body := b[unix.NLMSG_HDRLEN:length]
			stale := n.Uint32(b[8:]) != s.seq // a reply to an earlier, abandoned request
			b = b[min(len(b), (length+3)&^3):]
			switch {
			case stale:
			case kind == unix.NLMSG_DONE:
				return nil
			case kind == unix.NLMSG_ERROR:
				if len(body) < 4 {
					return errors.New("error reply without an errno")
				}
				if errno := unix.Errno(-int32(n.Uint32(body))); errno != 0 {
					return errno
				}
				return nil // errno 0 is an acknowledgement
			case kind == msgGetSock:
				if err := f(body); err != nil {
					return err
				}
			}
		}
	}
}
