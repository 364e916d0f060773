package stamp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

const (
	batchSize       = 32   // datagrams per system call
	maxDatagramSize = 2048 // bytes; a longer datagram is truncated on receipt
	controlSize     = 64   // bytes of control messages per received datagram
)

// A Socket is one UDP socket over IPv4. Sending and receiving may go on at the
// same time, from several goroutines.
type Socket struct {
	fd   int
	addr netip.AddrPort

	sendMu    sync.Mutex
	sendBatch messageBatch
	destAddrs [batchSize]unix.RawSockaddrInet4

	recvMu     sync.Mutex
	recvBatch  messageBatch
	recvBuf    []byte
	controlBuf []byte
}

// A messageBatch holds the message headers and I/O vectors for sendmmsg(2) or recvmmsg(2).
type messageBatch struct {
	msg [batchSize]mmsghdr
	iov [batchSize]unix.Iovec
}

type mmsghdr struct {
	hdr unix.Msghdr
	len uint32
	_   [4]byte
}

// Open opens a socket inside ns on a port that the kernel chooses. buffer is the size of its send and receive buffers
// in bytes.
func Open(ns *os.File, ip netip.Addr, buffer int) (*Socket, error) {
	s := newSocket()
	if err := netns.Do(ns, func() error { return s.open(ip, buffer) }); err != nil {
		return nil, fmt.Errorf("open UDP socket at %s: %w", ip, err)
	}
	return s, nil
}

func newSocket() *Socket {
	s := &Socket{fd: -1, recvBuf: make([]byte, batchSize*maxDatagramSize), controlBuf: make([]byte, batchSize*controlSize)}
	for i := range batchSize {
		s.recvBatch.iov[i].Base = &s.recvBuf[i*maxDatagramSize]
		s.recvBatch.iov[i].SetLen(maxDatagramSize)
	}
	return s
}

func setSocketOptions(fd, buffer int) error {
	return errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, buffer),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, buffer),
	)
}

func (s *Socket) open(ip netip.Addr, buffer int) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	err = errors.Join(
		setSocketOptions(fd, buffer),
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TTL, netns.ProbeTTL),
		unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, int(netns.ProbeTOS)),
		unix.Bind(fd, &unix.SockaddrInet4{Addr: ip.As4()}),
	)
	var at unix.Sockaddr
	if err == nil {
		at, err = unix.Getsockname(fd)
	}
	if err != nil {
		unix.Close(fd)
		return err
	}
	s.fd = fd
	s.addr = netip.AddrPortFrom(ip, uint16(at.(*unix.SockaddrInet4).Port))
	return nil
}

// MarkProbe gives the socket the [netns.ProbeMark].
func (s *Socket) MarkProbe() error {
	return unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_MARK, netns.ProbeMark)
}

// MarkTrains gives the socket's packets the [netns.TrainTOS] in place of the [netns.ProbeTOS].
func (s *Socket) MarkTrains() error {
	return unix.SetsockoptInt(s.fd, unix.IPPROTO_IP, unix.IP_TOS, int(netns.TrainTOS))
}

// Addr returns the socket's local address.
func (s *Socket) Addr() netip.AddrPort { return s.addr }

// Close closes the socket. It must not be in use.
func (s *Socket) Close() error { return unix.Close(s.fd) }

// Send sends datagrams back to back and returns how many the kernel accepted.
func (s *Socket) Send(to netip.AddrPort, datagrams [][]byte) (n int) {
	s.sendMu.Lock()
	defer s.sendMu.Unlock()
	for n < len(datagrams) {
		chunk := datagrams[n:min(n+batchSize, len(datagrams))]
		for i, d := range chunk {
			s.destAddrs[i] = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: to.Addr().As4()}
			binary.BigEndian.PutUint16((*[2]byte)(unsafe.Pointer(&s.destAddrs[i].Port))[:], to.Port())
			s.sendBatch.iov[i].Base = &d[0]
			s.sendBatch.iov[i].SetLen(len(d))
			h := &s.sendBatch.msg[i].hdr
			h.Name = (*byte)(unsafe.Pointer(&s.destAddrs[i]))
			h.Namelen = unix.SizeofSockaddrInet4
			h.Iov = &s.sendBatch.iov[i]
			h.SetIovlen(1)
		}
		sent, errno := s.batchSyscall(unix.SYS_SENDMMSG, &s.sendBatch, len(chunk))
		switch {
		case errno == unix.EINTR, errno == unix.ECONNREFUSED:
			// ECONNREFUSED reports that an earlier datagram went to a closed port, so retry this batch.
			continue
		case errno != 0 || sent == 0:
			return n
		}
		n += sent
	}
	return n
}

// SendSegments sends b as datagrams of size bytes with UDP_SEGMENT (Linux 4.18), and reports whether the kernel
// supports that. Datagrams that the kernel then rejects are lost.
func (s *Socket) SendSegments(to netip.AddrPort, b []byte, size int) bool {
	const (
		maxSegments = 44 // this many Ethernet-sized segments fill a packet; the kernel accepts up to 64
		maxPayload  = 65_000
	)
	oob := make([]byte, unix.CmsgSpace(2))
	h := (*unix.Cmsghdr)(unsafe.Pointer(&oob[0]))
	h.Level = unix.SOL_UDP
	h.Type = unix.UDP_SEGMENT
	h.SetLen(unix.CmsgLen(2))
	binary.NativeEndian.PutUint16(oob[unix.CmsgLen(0):], uint16(size))
	maxChunk := min(maxSegments, maxPayload/size) * size
	for sent := 0; len(b) > 0; {
		chunk := b[:min(maxChunk, len(b))]
		// create the address for each call, since Sendmsg modifies it
		at := unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
		err := unix.Sendmsg(s.fd, chunk, oob, &at, unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EINTR) || errors.Is(err, unix.ECONNREFUSED) {
			continue
		}
		if err != nil {
			return sent > 0
		}
		b = b[len(chunk):]
		sent++
	}
	return true
}

// Receive passes each queued datagram to f with its CLOCK_REALTIME timestamp, 0 if it has none. It does not block. f
// must not keep the bytes.
func (s *Socket) Receive(f func(datagram []byte, at time.Duration)) {
	s.recvMu.Lock()
	defer s.recvMu.Unlock()
	for {
		for i := range batchSize {
			h := &s.recvBatch.msg[i].hdr
			h.Iov = &s.recvBatch.iov[i]
			h.SetIovlen(1)
			h.Control = &s.controlBuf[i*controlSize]
			h.SetControllen(controlSize)
		}
		n, errno := s.batchSyscall(unix.SYS_RECVMMSG, &s.recvBatch, batchSize)
		if errno == unix.EINTR || errno == unix.ECONNREFUSED {
			continue
		}
		if errno != 0 {
			return
		}
		for i := range n {
			m := &s.recvBatch.msg[i]
			f(s.recvBuf[i*maxDatagramSize:i*maxDatagramSize+min(int(m.len), maxDatagramSize)],
				parseTimestamp(s.controlBuf[i*controlSize:i*controlSize+int(m.hdr.Controllen)]))
		}
		if n < batchSize {
			return
		}
	}
}

func (s *Socket) batchSyscall(number uintptr, v *messageBatch, n int) (int, unix.Errno) {
	r, _, errno := unix.RawSyscall6(number, uintptr(s.fd), uintptr(unsafe.Pointer(&v.msg[0])), uintptr(n),
		unix.MSG_DONTWAIT, 0, 0)
	return int(r), errno
}

// parseTimestamp returns the receive timestamp in the control messages oob, or 0 if there is none.
func parseTimestamp(oob []byte) time.Duration {
	for len(oob) > 0 {
		h, data, rest, err := unix.ParseOneSocketControlMessage(oob)
		if err != nil {
			return 0
		}
		if h.Level == unix.SOL_SOCKET && h.Type == unix.SO_TIMESTAMPNS && len(data) >= 16 {
			n := binary.NativeEndian
			return time.Duration(n.Uint64(data))*time.Second + time.Duration(n.Uint64(data[8:]))
		}
		oob = rest
	}
	return 0
}
