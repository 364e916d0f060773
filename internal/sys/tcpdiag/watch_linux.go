package tcpdiag

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

// A Watcher polls the TCP connections of one network namespace. Listing all connections walks the host's whole
// connection table, which takes a millisecond, while looking up a known connection is immediate. A Watcher therefore
// looks up the connections that it knows, and lists all connections only periodically, when their number changes, or
// when one closes.
type Watcher struct {
	socket            *Socket
	sockstat          *os.File // the namespace's /proc/net/sockstat
	sockstat6         *os.File // the namespace's /proc/net/sockstat6; nil without IPv6
	netDev            *os.File // the namespace's /proc/net/dev
	lastCounts        []byte   // the socket counts just before the last listing
	pollsSinceListing int      // calls of Conns since the last listing
	knownConns        []Conn   // connections of the last listing, including those that are not established yet
	recvBuf           []byte   // receive buffer, with room for one batch of replies
	headers           [batchSize]mmsghdr
}

const (
	// maxPollsPerListing is the number of polls after which all connections are listed again. That catches changes that
	// leave the socket counts the same, such as one connection replacing another.
	maxPollsPerListing = 25
	batchSize          = 64 // number of replies that fit into the smallest socket buffer
	maxReplySize       = 1 << 10
)

// States of a connection, net/tcp_states.h.
const (
	stateEstablished = 1
	stateSynSent     = 2
)

// An mmsghdr is the kernel's struct mmsghdr, which describes one message for recvmmsg(2).
type mmsghdr struct {
	hdr unix.Msghdr
	len uint32
	_   [4]byte
}

// NewWatcher starts watching ns, or this process's namespace if ns is nil.
func NewWatcher(ns *os.File) (w *Watcher, err error) {
	w = &Watcher{recvBuf: make([]byte, batchSize*maxReplySize)}
	open := func() error {
		var err error
		if w.sockstat, err = os.Open("/proc/thread-self/net/sockstat"); err != nil {
			return err
		}
		w.sockstat6, _ = os.Open("/proc/thread-self/net/sockstat6")
		w.netDev, err = os.Open("/proc/thread-self/net/dev")
		return err
	}
	if ns == nil {
		err = open()
	} else {
		err = netns.Do(ns, open)
	}
	if err == nil {
		w.socket, err = Open(ns)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("watch connections: %w", err), w.Close())
	}
	return w, nil
}

// Close closes the Watcher's files and socket, which releases its references to the network namespace.
func (w *Watcher) Close() error {
	var errs []error
	for _, f := range []*os.File{w.sockstat, w.sockstat6, w.netDev} {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	if w.socket != nil {
		errs = append(errs, w.socket.Close())
	}
	return errors.Join(errs...)
}

// Conns returns the established connections, as [Socket.Conns] does. They are valid
// until the next call.
func (w *Watcher) Conns() ([]Conn, error) {
	w.socket.mu.Lock()
	defer w.socket.mu.Unlock()
	counts, err := w.readSocketCounts()
	if err != nil {
		return nil, err
	}
	w.pollsSinceListing++
	if w.pollsSinceListing > maxPollsPerListing || !bytes.Equal(counts, w.lastCounts) || !w.refreshKnownConns() {
		if w.knownConns, err = w.socket.listConns(1<<stateEstablished | 1<<stateSynSent); err != nil {
			return nil, err
		}
		w.pollsSinceListing = 0
		w.lastCounts = counts
	}
	return slices.DeleteFunc(slices.Clone(w.knownConns), func(c Conn) bool { return c.state != stateEstablished }), nil
}

// ListeningAddrs returns the addresses of listening sockets; see [Socket.ListeningAddrs].
func (w *Watcher) ListeningAddrs() ([]netip.AddrPort, error) { return w.socket.ListeningAddrs() }

// Traffic returns the total bytes that the namespace's interfaces have sent and received, excluding loopback.
func (w *Watcher) Traffic() (sent, received uint64, err error) {
	w.socket.mu.Lock()
	defer w.socket.mu.Unlock()
	n, err := w.netDev.ReadAt(w.recvBuf, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, 0, fmt.Errorf("read interface counters: %w", err)
	}
	sent, received = parseTraffic(w.recvBuf[:n])
	return sent, received, nil
}

// readSocketCounts returns the numbers of IPv4 and IPv6 TCP sockets in use, as text.
func (w *Watcher) readSocketCounts() ([]byte, error) {
	var all []byte
	for _, f := range []*os.File{w.sockstat, w.sockstat6} {
		if f == nil {
			continue
		}
		var buf [512]byte
		n, err := unix.Pread(int(f.Fd()), buf[:], 0)
		if err != nil {
			return nil, fmt.Errorf("count TCP sockets: %w", err)
		}
		// In "TCP: inuse 5 orphan 0 …", use only inuse. The fields after it cover the whole host.
		_, rest, _ := bytes.Cut(buf[:n], []byte("TCP"))
		_, rest, _ = bytes.Cut(rest, []byte("inuse "))
		end := bytes.IndexAny(rest, " \n")
		all = append(append(all, rest[:max(end, 0)]...), ' ')
	}
	return all, nil
}

// refreshKnownConns looks up each known connection again, and reports whether all of them still exist.
func (w *Watcher) refreshKnownConns() bool {
	for chunk := range slices.Chunk(w.knownConns, batchSize) {
		if !w.refreshBatch(chunk) {
			return false
		}
	}
	return true
}

// refreshBatch looks up at most batchSize connections with one send, and updates conns from the replies, which arrive
// in the same order. It reports whether all lookups succeeded.
func (w *Watcher) refreshBatch(conns []Conn) bool {
	n := binary.NativeEndian
	const size = unix.NLMSG_HDRLEN + reqV2Size
	first := w.socket.seq + 1
	msg := make([]byte, 0, batchSize*size)
	for _, c := range conns {
		w.socket.seq++
		m := msg[len(msg) : len(msg)+size]
		n.PutUint32(m, size)
		n.PutUint16(m[4:], unix.SOCK_DIAG_BY_FAMILY)
		n.PutUint16(m[6:], unix.NLM_F_REQUEST)
		n.PutUint32(m[8:], w.socket.seq)
		c.fillRequest(m[unix.NLMSG_HDRLEN:])
		msg = msg[:len(msg)+size]
	}
	if err := unix.Sendto(w.socket.fd, msg, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return false
	}
	// The kernel has queued all replies by the time Sendto returns.
	iovs := make([]unix.Iovec, len(conns))
	for i := range conns {
		iovs[i].Base = &w.recvBuf[i*maxReplySize]
		iovs[i].SetLen(maxReplySize)
		w.headers[i] = mmsghdr{}
		w.headers[i].hdr.Iov = &iovs[i]
		w.headers[i].hdr.SetIovlen(1)
	}
	got, _, errno := unix.Syscall6(unix.SYS_RECVMMSG, uintptr(w.socket.fd), uintptr(unsafe.Pointer(&w.headers[0])),
		uintptr(len(conns)), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 || int(got) != len(conns) {
		return false // the listing that follows discards any remaining replies
	}
	for i := range conns {
		b := w.recvBuf[i*maxReplySize : i*maxReplySize+int(min(w.headers[i].len, maxReplySize))]
		if len(b) < unix.NLMSG_HDRLEN || n.Uint16(b[4:]) != unix.SOCK_DIAG_BY_FAMILY ||
			n.Uint32(b[8:]) != first+uint32(i) {
			return false // the connection has been closed
		}
		c, ok, err := parseConn(b[unix.NLMSG_HDRLEN:min(len(b), int(n.Uint32(b)))])
		if !ok || err != nil {
			return false
		}
		conns[i] = c
	}
	return true
}
