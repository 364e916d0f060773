package tracepoint

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
)

// An End is what one end of a TCP connection measured since it was last read. A time of 0 is unknown.
//
// An RTT sample includes the time for which the other end delayed its ACK, so it is only an upper bound of the path's
// RTT. Overlap is a lower bound, and so is a sample minus the other end's Hold.
type End struct {
	RTT     time.Duration // lowest sample
	Hold    time.Duration // shortest time from receiving data to the last packet sent before the next arrival
	Overlap time.Duration // highest age of sent data that an arriving packet did not acknowledge

	// Totals of the socket.
	Segments uint64 // data segments sent
	Retrans  uint64
	Spurious uint64 // retransmissions that the other end reported as duplicates
}

// The map of [TCP]. Its key is the addresses and ports as a socket has them.
const (
	endMap      = "bo_ends"
	endKeySize  = 12
	endRTT      = 0
	endHold     = 8
	endOverlap  = 16
	endSegments = 24
	endRetrans  = 32
	endSpurious = 40
	endAcked    = 48 // snd_una at the previous packet
	endData     = 56 // arrival of the previous packet if it had data, else 0
	endSize     = 64
)

// TCP measures both ends of the host's TCP connections, in all network namespaces.
type TCP struct{ *attached }

// OpenTCP starts measuring. The error matches [errors.ErrUnsupported].
func OpenTCP() (*TCP, error) {
	k, err := openKernel()
	var a *attached
	if err == nil {
		ends := &ebpf.MapSpec{Type: ebpf.LRUHash, KeySize: endKeySize, ValueSize: endSize, MaxEntries: 1 << 15}
		a, err = k.attach(map[string]*ebpf.MapSpec{endMap: ends}, map[string]func(*code){"tcp_probe": k.onPacket})
	}
	if err != nil {
		return nil, refused("TCP tracepoint", err)
	}
	return &TCP{a}, nil
}

// Close detaches the program.
func (t *TCP) Close() error { return t.close() }

// Take reads and resets an end. ok is false if it is not on this host, or has received nothing.
func (t *TCP) Take(local, remote netip.AddrPort) (e End, ok bool) {
	var key [endKeySize]byte
	for i, addr := range []netip.Addr{remote.Addr(), local.Addr()} {
		ip := [4]byte{127, 0, 0, 6} // what every IPv6 socket has, LOOPBACK4_IPV6
		if addr.Is4() {
			ip = addr.As4()
		}
		copy(key[4*i:], ip[:])
	}
	if !local.Addr().Is4() {
		clear(key[:4])
	}
	binary.BigEndian.PutUint16(key[8:], remote.Port())
	binary.NativeEndian.PutUint16(key[10:], local.Port())
	var v [endSize]byte
	if t.Maps[endMap].Lookup(key[:], v[:]) != nil {
		return e, false
	}
	at := func(offset int) uint64 { return binary.NativeEndian.Uint64(v[offset:]) }
	e = End{
		time.Duration(at(endRTT)), time.Duration(at(endHold)), time.Duration(at(endOverlap)),
		at(endSegments), at(endRetrans), at(endSpurious),
	}
	clear(v[:endSegments])
	clear(v[endData:])                                        // a packet may have come since the lookup
	_ = t.Maps[endMap].Update(key[:], v[:], ebpf.UpdateExist) // fails if the entry was evicted
	return e, true
}

// onPacket handles tcp_probe(sk, skb), which fires before an established socket processes a packet.
func (k *kernel) onPacket(c *code) {
	const (
		socket, end, packet = asm.R6, asm.R7, asm.R8
		key, fresh, idle    = -24, -24 - endSize, -32 - endSize
		loopback6           = 0x0600007f // LOOPBACK4_IPV6 on a little-endian host
	)
	word := func(to, from asm.Register, member string) asm.Instruction {
		return asm.LoadMem(to, from, k.at(member), asm.Word)
	}
	header := func(to asm.Register, member string) { // sets to and R0
		c.do(asm.Mov.Reg(asm.R3, packet))
		c.peek(k.at("sk_buff.cb")+k.at("tcp_skb_cb."+member), asm.Word)
		c.do(asm.Mov.Reg(to, asm.R0))
	}
	lower := func(member int16) { // to R1
		set := c.label()
		skip := c.label()
		c.do(load(asm.R2, end, member), asm.JEq.Imm(asm.R2, 0, set), asm.JLE.Reg(asm.R2, asm.R1, skip))
		c.mark(set)
		c.do(store(end, member, asm.R1))
		c.mark(skip)
	}
	v4 := c.label()
	first := c.label()
	sampled := c.label()
	held := c.label()
	covered := c.label()
	noData := c.label()
	c.do(
		load(packet, asm.R1, 8), load(asm.R1, asm.R1, 0), asm.FnSkcToTcpSock.Call(), asm.JEq.Imm(asm.R0, 0, "end"),
		asm.Mov.Reg(socket, asm.R0),
		word(asm.R1, socket, "sock_common.skc_daddr"), word(asm.R2, socket, "sock_common.skc_rcv_saddr"),
		asm.JNE.Imm(asm.R2, loopback6, v4), asm.Mov.Imm(asm.R1, 0),
	)
	c.mark(v4)
	c.do(
		asm.StoreMem(asm.RFP, key, asm.R1, asm.Word), asm.StoreMem(asm.RFP, key+4, asm.R2, asm.Word),
		word(asm.R1, socket, "sock_common.skc_portpair"), asm.StoreMem(asm.RFP, key+8, asm.R1, asm.Word),
	)
	c.lookup(endMap, key, first)
	c.do(
		asm.Mov.Reg(end, asm.R0),
		word(asm.R1, socket, "tcp_sock.data_segs_out"), store(end, endSegments, asm.R1),
		word(asm.R1, socket, "tcp_sock.total_retrans"), store(end, endRetrans, asm.R1),
		word(asm.R1, socket, "tcp_sock.dsack_dups"), store(end, endSpurious, asm.R1),
		// If the previous packet acknowledged data, RACK holds its RTT sample.
		word(asm.R1, socket, "tcp_sock.snd_una"), load(asm.R2, end, endAcked), store(end, endAcked, asm.R1),
		asm.JEq.Reg(asm.R1, asm.R2, sampled), asm.JEq.Imm(asm.R2, 0, sampled),
		word(asm.R1, socket, "tcp_sock.rack.rtt_us"), asm.Mul.Imm(asm.R1, 1000), asm.Add.Imm(asm.R1, 1),
	)
	lower(endRTT)
	c.mark(sampled)
	c.readClock()
	c.do(
		load(asm.R1, socket, k.at("tcp_sock.tcp_wstamp_ns")), // when the last packet was sent
		asm.Mov.Reg(asm.R2, now), asm.Sub.Reg(asm.R2, asm.R1), store(asm.RFP, idle, asm.R2),
		load(asm.R2, end, endData), asm.JEq.Imm(asm.R2, 0, held),
		asm.Sub.Reg(asm.R1, asm.R2), asm.JSLE.Imm(asm.R1, 0, held),
	)
	lower(endHold)
	c.mark(held)
	header(asm.R1, "ack_seq")
	c.do(
		word(asm.R2, socket, "tcp_sock.snd_nxt"), asm.JEq.Reg(asm.R1, asm.R2, covered),
		load(asm.R1, asm.RFP, idle), load(asm.R2, end, endOverlap), asm.JSLE.Reg(asm.R1, asm.R2, covered),
		store(end, endOverlap, asm.R1),
	)
	c.mark(covered)
	header(socket, "seq")
	header(asm.R1, "end_seq")
	c.do(asm.JEq.Reg(asm.R1, socket, noData), store(end, endData, now), asm.Ja.Label("end"))
	c.mark(noData)
	c.do(asm.Mov.Imm(asm.R1, 0), store(end, endData, asm.R1), asm.Ja.Label("end"))

	c.mark(first)
	c.do(asm.Mov.Imm(asm.R1, 0))
	for at := int16(0); at < endSize; at += 8 {
		c.do(store(asm.RFP, fresh+at, asm.R1))
	}
	c.insert(endMap, key, fresh)
}
