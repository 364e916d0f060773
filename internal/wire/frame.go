package wire

import (
	"encoding/binary"
	"time"
)

// A frame, as read from and written to a TAP device with IFF_VNET_HDR, is a virtio-net header in native byte order
// followed by an Ethernet frame (Virtual I/O Device 1.2, section 5.1.6).
const (
	virtioHeaderLen = 10
	etherHeaderLen  = 14
	// maxFrameSize is the size of the largest frame in bytes: a TCP GSO packet of 64 KiB and its headers.
	maxFrameSize = virtioHeaderLen + etherHeaderLen + 64<<10 + 64

	// maxSegments limits the number of segments into which a GSO packet is split. The kernel's own limit is 64 KiB
	// divided into segments of 48 bytes.
	maxSegments = 2048

	needsCsum = 1 // VIRTIO_NET_HDR_F_NEEDS_CSUM

	gsoNone, gsoTCP4, gsoTCP6, gsoUDP = 0, 1, 4, 5 // VIRTIO_NET_HDR_GSO_*
	gsoECN                            = 0x80
)

var nativeEndian = binary.NativeEndian

// The eBPF program of the virtual switch overwrites both MAC addresses of a frame, which only encode port numbers, with
// metadata called the mark. The mark holds the destination port + 1, the source port + 1, the mask of the matched
// filters, one unused byte, and the frame's arrival time by CLOCK_MONOTONIC. NB: internal/sys/bpf writes the mark.

// markFilterOffset is the offset in a frame of the byte that holds the bit mask of the matched filters.
const markFilterOffset = virtioHeaderLen + 2

// readMark returns the ports and the arrival time of a frame. ok is false if the frame has no valid mark.
func readMark(b []byte) (src, dst int, arrival time.Duration, ok bool) {
	if len(b) < virtioHeaderLen+etherHeaderLen {
		return 0, 0, 0, false
	}
	m := b[virtioHeaderLen:]
	dst = int(m[0]) - 1
	src = int(m[1]) - 1
	arrival = time.Duration(nativeEndian.Uint64(m[4:12]))
	return src, dst, arrival, src >= 0 && src < MaxPorts && dst >= 0 && dst < MaxPorts
}

// restoreMAC replaces the mark with the MAC addresses of the two ports.
func restoreMAC(b []byte, src, dst int) {
	m := b[virtioHeaderLen:]
	m[0] = 0x02
	m[1] = 'b'
	m[2] = 'o'
	m[3] = 0
	m[4] = 0
	m[5] = byte(dst + 1)
	m[6] = 0x02
	m[7] = 'b'
	m[8] = 'o'
	m[9] = 0
	m[10] = 0
	m[11] = byte(src + 1)
}

// A gsoLayout describes the headers and segments of a GSO (generic segmentation offload) packet, which is one large
// packet that stands for several TCP or UDP segments.
type gsoLayout struct {
	transportOffset int // offset of the TCP or UDP header from the start of the Ethernet header
	headerLen       int // total length of the Ethernet, IP and transport headers
	segmentSize     int // payload size of each segment except the last
	segments        int
	tcp, v6         bool
}

// parseGSOLayout returns the layout of a GSO packet. ok is false if b is a plain frame or of a kind that cannot be
// split.
func parseGSOLayout(b []byte) (s gsoLayout, ok bool) {
	kind := b[1] &^ gsoECN
	if kind == gsoNone || b[0]&needsCsum == 0 {
		return s, false
	}
	p := b[virtioHeaderLen:]
	s.segmentSize, s.transportOffset = int(nativeEndian.Uint16(b[4:])), int(nativeEndian.Uint16(b[6:]))
	switch binary.BigEndian.Uint16(p[12:]) {
	case 0x0800:
	case 0x86dd:
		s.v6 = true
	default:
		return s, false
	}
	if s.segmentSize == 0 || s.transportOffset < etherHeaderLen+20 || s.transportOffset+8 > len(p) ||
		(s.v6 && s.transportOffset < etherHeaderLen+40) {
		return s, false
	}
	switch kind {
	case gsoTCP4, gsoTCP6:
		if s.transportOffset+20 > len(p) {
			return s, false
		}
		s.tcp = true
		s.headerLen = s.transportOffset + int(p[s.transportOffset+12]>>4)*4
	case gsoUDP:
		s.headerLen = s.transportOffset + 8
	default:
		return s, false
	}
	if s.headerLen >= len(p) {
		return s, false
	}
	s.segments = (len(p) - s.headerLen + s.segmentSize - 1) / s.segmentSize
	return s, s.segments <= maxSegments
}

// segmentedSize returns the number of bytes that b takes on a network without offloads, where each segment has its own
// headers.
func segmentedSize(b []byte) int64 {
	n := len(b) - virtioHeaderLen
	if b[1] == gsoNone {
		return int64(n)
	}
	if s, ok := parseGSOLayout(b); ok {
		n += (s.segments - 1) * s.headerLen
	}
	return int64(n)
}

// splitGSOPacket builds each segment of a GSO packet in buf and calls emit with it. It segments as the kernel does (see
// RFC 9293 for sequence numbers and RFC 3168 section 6.1.2 for CWR). The transport checksum is left partial: it holds
// only the sum of the segment's pseudo-header.
func splitGSOPacket(b []byte, s gsoLayout, buf []byte, emit func([]byte)) {
	p := b[virtioHeaderLen:]
	payload := p[s.headerLen:]
	transportLen := s.headerLen - s.transportOffset
	for i := range s.segments {
		n := min(s.segmentSize, len(payload))
		last := i == s.segments-1
		o := buf[:virtioHeaderLen+s.headerLen+n]
		clear(o[:virtioHeaderLen])
		copy(o[virtioHeaderLen:], p[:s.headerLen])
		copy(o[virtioHeaderLen+s.headerLen:], payload[:n])
		payload = payload[n:]

		q := o[virtioHeaderLen:]
		var pseudo uint64
		if s.v6 {
			binary.BigEndian.PutUint16(q[etherHeaderLen+4:], uint16(s.headerLen-etherHeaderLen-40+n))
			pseudo = checksumAdd(q[etherHeaderLen+8:etherHeaderLen+40], 0)
		} else {
			ip := q[etherHeaderLen:s.transportOffset]
			binary.BigEndian.PutUint16(ip[2:], uint16(s.headerLen-etherHeaderLen+n))
			binary.BigEndian.PutUint16(ip[4:], binary.BigEndian.Uint16(ip[4:])+uint16(i))
			ip[10] = 0
			ip[11] = 0
			binary.BigEndian.PutUint16(ip[10:], ^checksumFold(checksumAdd(ip, 0)))
			pseudo = checksumAdd(ip[12:20], 0)
		}
		t := q[s.transportOffset:]
		pseudo += uint64(transportLen + n)
		csumOffset := 6 // offset of the checksum in a UDP header
		if s.tcp {
			csumOffset = 16
			pseudo += 6
			binary.BigEndian.PutUint32(t[4:], binary.BigEndian.Uint32(t[4:])+uint32(i*s.segmentSize))
			const fin, psh, cwr = 0x01, 0x08, 0x80
			if !last {
				t[13] &^= fin | psh
			}
			if i > 0 {
				t[13] &^= cwr
			}
		} else {
			pseudo += 17
			binary.BigEndian.PutUint16(t[4:], uint16(transportLen+n))
		}
		binary.BigEndian.PutUint16(t[csumOffset:], checksumFold(pseudo))
		o[0] = needsCsum
		nativeEndian.PutUint16(o[6:], uint16(s.transportOffset))
		nativeEndian.PutUint16(o[8:], uint16(csumOffset))
		emit(o)
	}
}

// finishChecksum completes a partial checksum, so that the receiver detects a later bit flip. Otherwise the checksum
// would be computed over the corrupted data.
func finishChecksum(b []byte) {
	if b[0]&needsCsum != 0 {
		start, off := int(nativeEndian.Uint16(b[6:])), int(nativeEndian.Uint16(b[8:]))
		p := b[virtioHeaderLen:]
		if start+off+2 <= len(p) {
			c := ^checksumFold(checksumAdd(p[start:], 0))
			if c == 0 {
				c = 0xffff // in UDP, 0 means that there is no checksum
			}
			binary.BigEndian.PutUint16(p[start+off:], c)
		}
	}
	clear(b[:virtioHeaderLen])
}

// checksumAdd adds the 16-bit words of b to the running Internet checksum s (RFC 1071).
func checksumAdd(b []byte, s uint64) uint64 {
	for len(b) >= 4 {
		s += uint64(binary.BigEndian.Uint32(b))
		b = b[4:]
	}
	if len(b) >= 2 {
		s += uint64(binary.BigEndian.Uint16(b))
		b = b[2:]
	}
	if len(b) == 1 {
		s += uint64(b[0]) << 8
	}
	return s
}

// checksumFold reduces a running Internet checksum to 16 bits.
func checksumFold(s uint64) uint16 {
	for s > 0xffff {
		s = s>>16 + s&0xffff
	}
	return uint16(s)
}
