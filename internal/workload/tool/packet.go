package tool

import (
	"encoding/binary"
	"net/netip"
	"time"
)

// A segment is a captured TCP segment.
type segment struct {
	at       time.Duration
	src, dst netip.AddrPort
	seq, ack uint32
	flags    byte
	size     int    // payload size in bytes
	head     []byte // the captured part of the payload
}

// TCP flags.
const (
	fin = 1 << 0
	syn = 1 << 1
	rst = 1 << 2
	ack = 1 << 4
)

// snapLength is the number of bytes captured of each frame. It covers the largest frame, because an error can be
// anywhere in a reply.
const snapLength = 65 << 10

// parseFrame reads an Ethernet frame, which may be truncated. It returns false unless the frame carries TCP.
func parseFrame(b []byte) (s segment, ok bool) {
	const ethernet, protoTCP = 14, 6
	be := binary.BigEndian
	if len(b) < ethernet+40 {
		return s, false
	}
	var src, dst netip.Addr
	var header, total int
	ip := b[ethernet:]
	switch kind := be.Uint16(b[12:]); {
	case kind == 0x0800 && ip[9] == protoTCP && be.Uint16(ip[6:])&0x1fff == 0:
		src = netip.AddrFrom4([4]byte(ip[12:]))
		dst = netip.AddrFrom4([4]byte(ip[16:]))
		header, total = int(ip[0]&15)*4, int(be.Uint16(ip[2:]))
	case kind == 0x86dd && ip[6] == protoTCP:
		src = netip.AddrFrom16([16]byte(ip[8:]))
		dst = netip.AddrFrom16([16]byte(ip[24:]))
		header = 40
		total = 40 + int(be.Uint16(ip[4:]))
	default:
		return s, false
	}
	if header < 20 || len(ip) < header+20 {
		return s, false
	}
	tcp := ip[header:]
	offset := int(tcp[12]>>4) * 4
	s = segment{
		src: netip.AddrPortFrom(src, be.Uint16(tcp)), dst: netip.AddrPortFrom(dst, be.Uint16(tcp[2:])),
		seq: be.Uint32(tcp[4:]), ack: be.Uint32(tcp[8:]), flags: tcp[13], size: total - header - offset,
	}
	if offset < 20 || s.size < 0 {
		return s, false
	}
	s.head = tcp[min(offset, len(tcp)):min(offset+s.size, len(tcp))]
	return s, true
}

// seqAfter reports whether TCP sequence number a comes after b, allowing for wraparound.
func seqAfter(a, b uint32) bool { return int32(a-b) > 0 }
