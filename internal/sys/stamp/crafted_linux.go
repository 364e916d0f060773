package stamp

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/netns"
)

// A Flow describes a stream of hand-built packets that [RawSocket] sockets exchange.
type Flow struct {
	ID       uint16 // distinguishes the packets of concurrent flows
	Protocol uint8  // IP protocol number of TCP or UDP
	Ports    [2]uint16
}

// address returns the IPv4 address that is both the source and the destination of the flow. It is reserved (RFC 1112),
// so no namespace accepts the flow's packets.
func (f Flow) address() uint32 { return 240<<24 | uint32(f.ID) }

// A RawSocket is a packet socket that exchanges hand-built TCP or UDP packets with arbitrary ports, addressed by MAC.
// The IP stacks at both ends discard the packets, so they neither need a free port nor reach the program that owns the
// port. It is safe for concurrent use.
type RawSocket struct {
	Corrupted           atomic.Int64 // packets received with a wrong checksum
	FragmentationNeeded atomic.Int64 // ICMP "fragmentation needed" messages received

	socket   *Socket
	flow     Flow
	tos      netns.TOS
	mac      net.HardwareAddr
	numSends atomic.Uint32
}

const etherHeaderLen, ipHeaderLen, udpHeaderLen, tcpHeaderLen = 14, 20, 8, 20

// TCPExtraHeaderBytes is how many bytes longer a TCP header is than a UDP header. A crafted TCP packet omits that many
// bytes from the end of its datagram, so that it is as large as the UDP packet would be.
const TCPExtraHeaderBytes = tcpHeaderLen - udpHeaderLen

// OpenRawSocket opens a socket on a device inside ns. buffer is the size of its send and receive buffers in bytes.
func OpenRawSocket(ns *os.File, device string, f Flow, buffer int) (*RawSocket, error) {
	c := &RawSocket{socket: newSocket(), flow: f, tos: netns.ProbeTOS}
	if err := netns.Do(ns, func() error { return c.open(device, buffer) }); err != nil {
		return nil, fmt.Errorf("open packet socket on %s: %w", device, err)
	}
	return c, nil
}

func (s *RawSocket) open(device string, buffer int) error {
	dev, err := net.InterfaceByName(device)
	if err != nil {
		return err
	}
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return err
	}
	flowFilter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: etherHeaderLen + 16},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: s.flow.address(), Jf: 1},
		{Code: unix.BPF_RET, K: maxDatagramSize},
		{Code: unix.BPF_RET},
	}
	filter := unix.SockFprog{Len: uint16(len(flowFilter)), Filter: &flowFilter[0]}
	err = cmp.Or(
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &filter),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, netns.ProbeMark),
		setSocketOptions(fd, buffer),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16([]byte{8, 0}), Ifindex: dev.Index}),
	)
	if err != nil {
		unix.Close(fd)
		return err
	}
	s.socket.fd = fd
	s.mac = dev.HardwareAddr
	return nil
}

// MarkTrains is like [Socket.MarkTrains]. The socket must not be in use.
func (s *RawSocket) MarkTrains() error {
	s.tos = netns.TrainTOS
	return nil
}

// Close closes the socket. It must not be in use.
func (s *RawSocket) Close() error { return s.socket.Close() }

// Send sends datagrams back to back. Source and destination port swap with each call. A datagram that the kernel
// rejects is lost.
func (s *RawSocket) Send(to *RawSocket, datagrams [][]byte) {
	sourceIndex := s.numSends.Add(1) % 2
	frames := make([][]byte, len(datagrams))
	for i, d := range datagrams {
		frames[i] = slices.Concat(to.mac, s.mac, []byte{8, 0}, s.flow.buildPacket(sourceIndex, s.tos, d))
	}
	for _, f := range frames {
		_, _ = unix.Write(s.socket.fd, f)
	}
}

// buildPacket returns an IPv4 packet that carries datagram from f.Ports[source] to the other port.
func (f Flow) buildPacket(source uint32, tos netns.TOS, datagram []byte) []byte {
	const dontFragment, ack = 0x40, 0x10
	be := binary.BigEndian
	p := make([]byte, ipHeaderLen+udpHeaderLen+len(datagram))
	copy(p, []byte{0x45, byte(tos), 0, 0, 0, 0, dontFragment, 0, netns.CraftedProbeTTL, f.Protocol})
	be.PutUint16(p[2:], uint16(len(p)))
	be.PutUint32(p[12:], f.address())
	be.PutUint32(p[16:], f.address())
	be.PutUint16(p[10:], checksum(p[:ipHeaderLen], 0))
	t := p[ipHeaderLen:]
	be.PutUint16(t, f.Ports[source])
	be.PutUint16(t[2:], f.Ports[1-source])
	if f.Protocol == unix.IPPROTO_TCP {
		t[12] = tcpHeaderLen / 4 << 4
		t[13] = ack
		copy(t[tcpHeaderLen:], datagram)
		be.PutUint16(t[16:], transportChecksum(p))
	} else {
		be.PutUint16(t[4:], uint16(len(t)))
		copy(t[udpHeaderLen:], datagram)
		be.PutUint16(t[6:], transportChecksum(p))
	}
	return p
}

// Receive is like [Socket.Receive], but passes only packets with correct checksums to f.
func (s *RawSocket) Receive(f func(datagram []byte, at time.Duration)) {
	s.socket.Receive(func(frame []byte, at time.Duration) {
		switch p := frame[etherHeaderLen:]; {
		case len(p) < ipHeaderLen+tcpHeaderLen || checksum(p[:ipHeaderLen], 0) != 0:
			s.Corrupted.Add(1)
		case p[9] == unix.IPPROTO_ICMP:
			if p[ipHeaderLen] == 3 && p[ipHeaderLen+1] == 4 && checksum(p[ipHeaderLen:], 0) == 0 {
				s.FragmentationNeeded.Add(1)
			}
		case len(frame) < maxDatagramSize && transportChecksum(p) != 0:
			// The packet is corrupt. A frame of maxDatagramSize may have been truncated on receipt, so its checksum is
			// not verified.
			s.Corrupted.Add(1)
		case p[9] == unix.IPPROTO_TCP:
			f(p[ipHeaderLen+tcpHeaderLen:], at)
		default:
			f(p[ipHeaderLen+udpHeaderLen:], at)
		}
	})
}

func transportChecksum(p []byte) uint16 { return checksum(p[12:], int(p[9])+len(p)-ipHeaderLen) }

// checksum returns the Internet checksum (RFC 1071) of b, starting from an initial sum.
func checksum(b []byte, sum int) uint16 {
	for i, v := range b {
		sum += int(v) << (8 * (1 - i&1))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
