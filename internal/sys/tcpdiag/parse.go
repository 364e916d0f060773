package tcpdiag

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strconv"
	"time"
)

// A Conn holds the kernel's state of one end of a TCP connection.
type Conn struct {
	Local, Remote   netip.AddrPort
	Cookie          uint64 // the kernel's ID of the socket, which is unique until reboot
	Inode           uint32 // the socket's inode number; 0 until the connection is accepted
	RTT             time.Duration
	RTTVar          time.Duration
	MinRTT          time.Duration
	Unacked         uint32 // segments sent but not yet acknowledged
	Lost            uint32 // segments believed lost and not yet sent again
	NotSent         uint32 // bytes written but not yet sent
	Retrans         uint32 // total retransmitted segments
	Segments        uint32 // number of data segments sent, including retransmissions
	Packets         uint32 // number of segments sent and received, including ACKs and keepalives
	PacketsIn       uint32 // the part of Packets that was received
	Mark            uint32 // the socket's SO_MARK; 0 if this process lacks CAP_NET_ADMIN
	Timeouts        uint8  // consecutive retransmission timeouts
	SpuriousRetrans uint32 // retransmissions that the peer reported as duplicates
	BytesSent       uint64 // bytes sent that the peer has acknowledged
	BytesReceived   uint64
	RecvQueue       uint32 // bytes received that the program has not read yet
	SendQueue       uint32 // bytes written that the peer has not acknowledged yet
	WindowFull      bool   // true if the peer's receive window has no room for another segment

	SegmentsIn uint32 // data segments received
	// Time since the last data was sent, the last data was received, and the last ACK was received. The resolution is
	// one kernel tick (1 to 10 ms).
	LastSent, LastReceived, LastAck time.Duration

	isIPv6 bool // the socket's address family is IPv6
	state  byte
	sockID [48]byte // struct inet_diag_sockid, which identifies the socket to the kernel
}

// Layout of struct inet_diag_msg and its attributes (linux/inet_diag.h), and of struct tcp_info (linux/tcp.h), which
// newer kernels extend only at the end. All numbers except addresses and ports are in host byte order.
const (
	diagMsgSize    = 72
	attrInfo       = 2  // INET_DIAG_INFO
	attrMark       = 15 // INET_DIAG_MARK
	familyV4       = 2
	familyV6       = 10
	minTCPInfoSize = 160 // size of struct tcp_info through data_segs_out (Linux 4.6)
)

// parseConn parses one sock_diag reply. ok is false for a socket without TCP information, which means that it is no
// longer connected.
func parseConn(b []byte) (c Conn, ok bool, err error) {
	if len(b) < diagMsgSize {
		return c, false, fmt.Errorf("parse socket: %d bytes", len(b))
	}
	n := binary.NativeEndian
	c.isIPv6 = b[0] == familyV6
	c.state = b[1]
	c.sockID = [48]byte(b[4:52])
	address := func(at int) (netip.Addr, error) {
		switch b[0] {
		case familyV4:
			return netip.AddrFrom4([4]byte(b[at : at+4])), nil
		case familyV6:
			return netip.AddrFrom16([16]byte(b[at : at+16])).Unmap(), nil
		}
		return netip.Addr{}, fmt.Errorf("parse socket: family %d", b[0])
	}
	local, err := address(8)
	if err != nil {
		return c, false, err
	}
	remote, _ := address(24)
	c.Local = netip.AddrPortFrom(local, binary.BigEndian.Uint16(b[4:]))
	c.Remote = netip.AddrPortFrom(remote, binary.BigEndian.Uint16(b[6:]))
	c.Cookie = uint64(n.Uint32(b[44:])) | uint64(n.Uint32(b[48:]))<<32
	c.RecvQueue = n.Uint32(b[56:])
	c.SendQueue = n.Uint32(b[60:])
	c.Inode = n.Uint32(b[68:])
	for attrs := b[diagMsgSize:]; len(attrs) >= 4; {
		size, kind := int(n.Uint16(attrs)), n.Uint16(attrs[2:])
		if size < 4 || size > len(attrs) {
			return c, false, fmt.Errorf("parse socket: attribute of %d bytes", size)
		}
		if kind == attrMark && size >= 8 {
			c.Mark = n.Uint32(attrs[4:])
		}
		if body := attrs[4:size]; kind == attrInfo && len(body) >= minTCPInfoSize {
			µs := func(at int) time.Duration { return time.Duration(n.Uint32(body[at:])) * time.Microsecond }
			c.Unacked = n.Uint32(body[24:])
			c.Lost = n.Uint32(body[32:])
			c.RTT, c.RTTVar = µs(68), µs(72)
			c.Timeouts, c.Retrans = body[2], n.Uint32(body[100:])
			c.BytesSent = n.Uint64(body[120:])
			c.BytesReceived = n.Uint64(body[128:])
			c.PacketsIn = n.Uint32(body[140:])
			c.Packets = n.Uint32(body[136:]) + c.PacketsIn
			c.NotSent = n.Uint32(body[144:])
			c.Segments = n.Uint32(body[156:])
			c.SegmentsIn = n.Uint32(body[152:])
			c.LastSent = 1000 * µs(44)
			c.LastReceived = 1000 * µs(52)
			c.LastAck = 1000 * µs(56)
			c.MinRTT = µs(148)
			if n.Uint32(body[148:]) == ^uint32(0) {
				c.MinRTT = 0 // the kernel has not measured an RTT yet
			}
			if len(body) >= 232 { // struct tcp_info includes snd_wnd (Linux 5.4)
				c.SpuriousRetrans = n.Uint32(body[216:])
				c.WindowFull = n.Uint32(body[228:]) < c.SendQueue-c.NotSent+n.Uint32(body[16:])
			}
			ok = true
		}
		attrs = attrs[min(len(attrs), (size+3)&^3):]
	}
	return c, ok, nil
}

// parseTraffic returns the total bytes sent and received by the interfaces in /proc/net/dev, excluding loopback.
func parseTraffic(b []byte) (sent, received uint64) {
	for line := range bytes.Lines(b) {
		name, rest, _ := bytes.Cut(line, []byte(":"))
		if fields := bytes.Fields(rest); len(fields) > 8 && string(bytes.TrimSpace(name)) != "lo" {
			in, _ := strconv.ParseUint(string(fields[0]), 10, 64)
			out, _ := strconv.ParseUint(string(fields[8]), 10, 64)
			sent += out
			received += in
		}
	}
	return sent, received
}
