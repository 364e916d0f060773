package wire

import (
	"bytes"
	"encoding/binary"
	"time"
)

// UDP datagrams of one flow that are all due are written in a batch, as one GSO packet. The receiver's kernel splits
// that packet before any socket sees it (UDP segmentation offload, supported on a TAP device since Linux 6.2). No
// datagram leaves later than it would with its own write, and the kernel's network path, where the link emulator spends
// most of its time, runs only once. Network cards do the same under load.
//
// TCP segments are never merged, because the number of arriving packets determines how the receiver acknowledges them,
// and a fault must not change that.
const (
	maxBatchFrames = 64       // limit on the frames in a batch; equals UDP_MAX_SEGMENTS of kernels before 6.9
	maxBatchBytes  = 60 << 10 // limit on the size of a batch, below the 64 KiB limit of an IP packet
)

// PopBatch appends to batch the next frame that is due at now, and the following frames that can be written together
// with it, up to maxFrames in total.
func (e *Engine) PopBatch(batch []Frame, now time.Duration, maxFrames int) []Frame {
	f, ok := e.Pop(now)
	if !ok {
		return batch
	}
	batch = append(batch, f)
	first := f.Data
	for bytes := len(first); len(batch) < maxFrames && len(f.Data) == len(first) &&
		len(e.queuedFrames) > 0; batch = append(batch, f) {
		next := &e.queuedFrames[0]
		bytes += len(next.Data)
		if next.Due > now || next.pendingFilters != 0 || bytes > maxBatchBytes || !canJoinBatch(first, next.Data) {
			break
		}
		f, _ = e.Pop(now)
	}
	return batch
}

// canJoinBatch reports whether datagram b can be added to the batch that starts with first. All frames already in the
// batch must have the length of first.
func canJoinBatch(first, b []byte) bool {
	const udp4, udp6 = etherHeaderLen + 20, etherHeaderLen + 40
	if len(b) > len(first) || first[0] != needsCsum || !bytes.Equal(first[:virtioHeaderLen], b[:virtioHeaderLen]) ||
		first[1] != gsoNone || nativeEndian.Uint16(first[8:]) != 6 {
		return false
	}
	p := first[virtioHeaderLen:]
	q := b[virtioHeaderLen:]
	switch transport := int(nativeEndian.Uint16(first[6:])); {
	case transport == udp4 && len(q) > udp4+8:
		// Compare all header fields except the length, the identification and the checksum. The identification is
		// meaningless in an unfragmented packet (RFC 6864).
		const fragment = 0x3f
		return p[12] == 0x08 && p[13] == 0 && p[14] == 0x45 && p[20]&fragment == 0 && p[21] == 0 && p[23] == 17 &&
			bytes.Equal(p[:16], q[:16]) && bytes.Equal(p[20:24], q[20:24]) && bytes.Equal(p[26:udp4+4], q[26:udp4+4])
	case transport == udp6 && len(q) > udp6+8:
		return p[12] == 0x86 && p[13] == 0xdd && p[20] == 17 &&
			bytes.Equal(p[:18], q[:18]) && bytes.Equal(p[20:udp6+4], q[20:udp6+4])
	}
	return false
}

// mergeDatagrams merges the datagrams of batch into one GSO packet in buf. It is the inverse of splitGSOPacket. Each
// datagram must satisfy canJoinBatch with the first datagram, and all but the last must have the same length.
func mergeDatagrams(buf []byte, batch []Frame) []byte {
	first := batch[0].Data
	transport := int(nativeEndian.Uint16(first[6:]))
	header := transport + 8
	size := len(first) - virtioHeaderLen - header
	o := append(buf[:0], first...)
	for _, f := range batch[1:] {
		o = append(o, f.Data[virtioHeaderLen+header:]...)
	}
	o[1] = gsoUDP
	nativeEndian.PutUint16(o[2:], uint16(header))
	nativeEndian.PutUint16(o[4:], uint16(size))
	q := o[virtioHeaderLen:]
	var pseudo uint64
	if ip := q[etherHeaderLen:transport]; len(ip) == 40 {
		binary.BigEndian.PutUint16(ip[4:], uint16(len(q)-transport))
		pseudo = checksumAdd(ip[8:], 0)
	} else {
		binary.BigEndian.PutUint16(ip[2:], uint16(len(q)-etherHeaderLen))
		ip[10] = 0
		ip[11] = 0
		binary.BigEndian.PutUint16(ip[10:], ^checksumFold(checksumAdd(ip, 0)))
		pseudo = checksumAdd(ip[12:], 0)
	}
	t := q[transport:]
	binary.BigEndian.PutUint16(t[4:], uint16(len(t)))
	binary.BigEndian.PutUint16(t[6:], checksumFold(pseudo+17+uint64(len(t))))
	return o
}
