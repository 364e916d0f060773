package wire

import (
	"encoding/binary"
	"time"
)

const (
	ipOffset     = virtioHeaderLen + etherHeaderLen
	tcpHeaderLen = 20 // without options

	flagSYN, flagRST, flagACK = 0x02, 0x04, 0x10
)

// reject answers a frame as a closed port would. A TCP connection is reset at both ends, so that neither waits for the
// other, even if only one direction of the link rejects.
func (e *Engine) reject(p *linkStage, b []byte, arrival time.Duration) {
	protocol, segment := transportOf(b)
	if protocol == UDP && classOf(b) == ordinaryClass {
		e.sendUnimpaired(p.dst, p.src, buildICMPError(e.scratch, b, 0), arrival)
	}
	if protocol != TCP || len(segment) < tcpHeaderLen {
		return
	}

	seq, ack, flags := binary.BigEndian.Uint32(segment[4:]), binary.BigEndian.Uint32(segment[8:]), segment[13]
	if opensConnection := flags&(flagSYN|flagACK) == flagSYN; !opensConnection {
		e.sendUnimpaired(p.src, p.dst, buildReset(e.scratch, b, seq, ack), arrival)
	}
	if flags&flagRST == 0 {
		e.sendUnimpaired(p.dst, p.src, turnAround(buildReset(e.scratch, b, ack, seq+1)), arrival)
	}
}

// sendUnimpaired queues a copy of a frame that the emulator has made itself.
func (e *Engine) sendUnimpaired(src, dst int, frame []byte, now time.Duration) {
	b := append(e.Alloc(len(frame))[:0], frame...)
	restoreMAC(b, src, dst)

	e.queuedBytes += int64(cap(b))
	e.seq++
	e.queuedFrames.push(Frame{Due: now, Arrival: now, Src: src, Dst: dst, Data: b, class: probeClass, seq: e.seq})
}

// transportOf returns the protocol and the payload of a frame's IP packet, or zeros if it has none. The protocol is
// also 0 for a fragment that lacks the transport header.
func transportOf(b []byte) (protocol uint8, payload []byte) {
	const fragmentOffset = 0x1fff

	ip := b[min(ipOffset, len(b)):]
	if len(ip) > 40 && ip[0]>>4 == 6 {
		return ip[6], ip[40:]
	}
	if len(ip) <= 20 || ip[0]>>4 != 4 {
		return 0, nil
	}

	payload = ip[min(4*int(ip[0]&0xf), len(ip)):]
	if binary.BigEndian.Uint16(ip[6:])&fragmentOffset != 0 {
		return 0, payload
	}
	return ip[9], payload
}

// buildReset builds in buf a TCP reset with the addresses and ports of the frame b.
func buildReset(buf, b []byte, seq, ack uint32) []byte {
	const hops = 64

	o := append(buf[:0], b[:ipOffset]...)
	clear(o[:virtioHeaderLen])
	addresses := addressesOf(b)
	if isIPv6 := len(addresses) == 32; isIPv6 {
		o = append(append(o, 0x60, 0, 0, 0, 0, tcpHeaderLen, TCP, hops), addresses...)
	} else {
		o = append(append(o, 0x45, 0, 0, 20+tcpHeaderLen, 0, 0, 0, 0, hops, TCP, 0, 0), addresses...)
		binary.BigEndian.PutUint16(o[ipOffset+10:], ^checksumFold(checksumAdd(o[ipOffset:], 0)))
	}

	_, segment := transportOf(b)
	o = append(o, segment[:4]...) // the ports
	o = binary.BigEndian.AppendUint32(o, seq)
	o = binary.BigEndian.AppendUint32(o, ack)
	o = append(o, tcpHeaderLen/4<<4, flagRST|flagACK, 0, 0, 0, 0, 0, 0)

	header := o[len(o)-tcpHeaderLen:]
	pseudoHeader := checksumAdd(addresses, uint64(TCP)+tcpHeaderLen)
	binary.BigEndian.PutUint16(header[16:], ^checksumFold(checksumAdd(header, pseudoHeader)))
	return o
}

// addressesOf returns the source address of a frame's IP packet, followed by its destination address.
func addressesOf(b []byte) []byte {
	if b[ipOffset]>>4 == 6 {
		return b[ipOffset+8 : ipOffset+40]
	}
	return b[ipOffset+12 : ipOffset+20]
}

// turnAround swaps the addresses and the ports of a TCP frame in place, which changes no checksum.
func turnAround(b []byte) []byte {
	_, segment := transportOf(b)
	for _, pair := range [][]byte{addressesOf(b), segment[:4]} {
		half := len(pair) / 2
		for i := range half {
			pair[i], pair[half+i] = pair[half+i], pair[i]
		}
	}
	return b
}
