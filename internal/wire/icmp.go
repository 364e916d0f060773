package wire

import "encoding/binary"

// buildICMPError builds in buf the ICMP reply with which a router rejects the frame b on a link with the given MTU
// (RFC 1191, RFC 4443 section 3.2). If mtu is 0, the reply is "port unreachable". The caller must set the MAC addresses.
// It returns nil if the router would fragment the packet instead.
func buildICMPError(buf, b []byte, mtu int) []byte {
	const (
		maxQuotedLen = 128 // how many bytes of the rejected packet the reply includes
		dontFragment = 0x40
		icmp4, icmp6 = 1, 58
		hops         = 64
	)
	if _, transport := transportOf(b); transport == nil {
		return nil
	}
	ip := b[ipOffset:min(len(b), ipOffset+maxQuotedLen)]
	quotedLen := byte(len(ip))

	typeAndCode4, typeAndCode6 := [2]byte{3, 4}, [2]byte{2, 0} // "fragmentation needed", "packet too big"
	if mtu == 0 {
		typeAndCode4, typeAndCode6 = [2]byte{3, 3}, [2]byte{1, 4}
	}

	o := append(buf[:0], b[:ipOffset]...)
	clear(o[:virtioHeaderLen])
	var pseudo uint64
	switch {
	case ip[0]>>4 == 6:
		o = append(o, 0x60, 0, 0, 0, 0, 8+quotedLen, icmp6, hops)
		o = append(append(o, ip[24:40]...), ip[8:24]...)
		pseudo = checksumAdd(ip[8:40], icmp6+8+uint64(quotedLen))
		o = append(o, typeAndCode6[:]...)
	case ip[6]&dontFragment != 0 || mtu == 0:
		o = append(o, 0x45, 0, 0, 20+8+quotedLen, 0, 0, 0, 0, hops, icmp4, 0, 0)
		o = append(append(o, ip[16:20]...), ip[12:16]...)
		binary.BigEndian.PutUint16(o[ipOffset+10:], ^checksumFold(checksumAdd(o[ipOffset:], 0)))
		o = append(o, typeAndCode4[:]...)
	default:
		return nil
	}
	o = append(append(o, 0, 0, 0, 0, byte(mtu>>8), byte(mtu)), ip...)
	message := o[len(o)-len(ip)-8:]
	binary.BigEndian.PutUint16(message[2:], ^checksumFold(checksumAdd(message, pseudo)))
	return o
}
