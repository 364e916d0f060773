package wire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"
)

// newGSOPacket builds a GSO packet with a partial checksum, as it would be read from a TAP device.
func newGSOPacket(tcp, v6 bool, payload, size int) []byte {
	ip := 20
	if v6 {
		ip = 40
	}
	header := 8
	if tcp {
		header = 32 // a TCP header with options
	}
	b := make([]byte, virtioHeaderLen+etherHeaderLen+ip+header+payload)
	p := b[virtioHeaderLen:]
	b[0] = needsCsum
	nativeEndian.PutUint16(b[4:], uint16(size))
	nativeEndian.PutUint16(b[6:], uint16(etherHeaderLen+ip))
	h, t := p[etherHeaderLen:etherHeaderLen+ip], p[etherHeaderLen+ip:]
	proto := byte(17)
	if tcp {
		proto = 6
	}
	if v6 {
		b[1] = gsoTCP6
		binary.BigEndian.PutUint16(p[12:], 0x86dd)
		h[0], h[6], h[7] = 0x60, proto, 64
		copy(h[8:], bytes.Repeat([]byte{0xfd, 1}, 16))
	} else {
		b[1] = gsoTCP4
		binary.BigEndian.PutUint16(p[12:], 0x0800)
		h[0], h[8], h[9] = 0x45, 64, proto
		binary.BigEndian.PutUint16(h[4:], 0xfffe) // makes the IP ID wrap around
		copy(h[12:], []byte{10, 77, 0, 1, 10, 77, 0, 2})
	}
	if tcp {
		nativeEndian.PutUint16(b[8:], 16)
		binary.BigEndian.PutUint32(t[4:], 0xfffffff0) // makes the sequence number wrap around
		t[12], t[13] = 8<<4, 0x80|0x10|0x08|0x01      // CWR, ACK, PSH, FIN
	} else {
		b[1] = gsoUDP
		nativeEndian.PutUint16(b[8:], 6)
	}
	for i := range t[header:] {
		t[header+i] = byte(i * 7)
	}
	return b
}

// verifyFrame checks a frame's lengths and checksums as a receiver would, and returns its payload.
func verifyFrame(t *testing.T, b []byte) (payload []byte) {
	t.Helper()
	p := b[virtioHeaderLen:]
	var pseudo uint64
	ip, proto := 20, byte(0)
	if binary.BigEndian.Uint16(p[12:]) == 0x86dd {
		ip, proto = 40, p[etherHeaderLen+6]
		pseudo = checksumAdd(p[etherHeaderLen+8:etherHeaderLen+40], 0)
		if got, want := int(binary.BigEndian.Uint16(p[etherHeaderLen+4:])), len(p)-etherHeaderLen-40; got != want {
			t.Errorf("IPv6 length = %d, want %d", got, want)
		}
	} else {
		h := p[etherHeaderLen : etherHeaderLen+20]
		proto, pseudo = h[9], checksumAdd(h[12:20], 0)
		if checksumFold(checksumAdd(h, 0)) != 0xffff {
			t.Error("IPv4 checksum is wrong")
		}
		if got, want := int(binary.BigEndian.Uint16(h[2:])), len(p)-etherHeaderLen; got != want {
			t.Errorf("IPv4 length = %d, want %d", got, want)
		}
	}
	l4 := p[etherHeaderLen+ip:]
	if checksumFold(checksumAdd(l4, pseudo+uint64(proto)+uint64(len(l4)))) != 0xffff {
		t.Error("transport checksum is wrong")
	}
	if proto == 6 {
		return l4[32:]
	}
	if got := int(binary.BigEndian.Uint16(l4[4:])); got != len(l4) {
		t.Errorf("UDP length = %d, want %d", got, len(l4))
	}
	return l4[8:]
}

func TestSplitGSOPacketProducesValidSegments(t *testing.T) {
	for _, tcp := range []bool{true, false} {
		for _, v6 := range []bool{true, false} {
			for _, payload := range []int{1, 1000, 1001, 2000, 65000} {
				t.Run(fmt.Sprintf("tcp %v v6 %v %d bytes", tcp, v6, payload), func(t *testing.T) {
					b := newGSOPacket(tcp, v6, payload, 1000)
					s, ok := parseGSOLayout(b)
					if !ok || s.segments != (payload+999)/1000 {
						t.Fatalf("superOf = %+v, %v", s, ok)
					}
					if got, want := segmentedSize(b), int64(payload+s.segments*s.headerLen); got != want {
						t.Errorf("onWire = %d, want %d", got, want)
					}
					var all []byte
					i := 0
					splitGSOPacket(b, s, make([]byte, maxFrameSize), func(seg []byte) {
						c := bytes.Clone(seg)
						finishChecksum(c)
						all = append(all, verifyFrame(t, c)...)
						l4 := c[virtioHeaderLen+s.transportOffset:]
						last := i == s.segments-1
						if tcp {
							if got, want := binary.BigEndian.Uint32(l4[4:]), 0xfffffff0+uint32(i*1000); got != want {
								t.Errorf("segment %d: sequence number %x, want %x", i, got, want)
							}
							want := byte(0x10)
							if i == 0 {
								want |= 0x80
							}
							if last {
								want |= 0x09
							}
							if l4[13] != want {
								t.Errorf("segment %d: flags %02x, want %02x", i, l4[13], want)
							}
						}
						if !v6 {
							if got, want := binary.BigEndian.Uint16(c[virtioHeaderLen+etherHeaderLen+4:]), uint16(0xfffe+
								i); got != want {
								t.Errorf("segment %d: ID %x, want %x", i, got, want)
							}
						}
						i++
					})
					if want := b[virtioHeaderLen+s.headerLen:]; !bytes.Equal(all, want) {
						t.Errorf("payload came out changed: %d bytes of %d", len(all), len(want))
					}
				})
			}
		}
	}
}

func TestGSOPacketsAreSplitOnlyIfTheFaultActsOnSinglePackets(t *testing.T) {
	for _, tt := range []struct {
		name string
		imp  Impairment
		want int
	}{
		{"healthy", Impairment{}, 1},
		{"pure delay", Impairment{Delay: ms}, 1},
		{"loss", Impairment{Loss: 1e-12}, 10},
		{"jitter", Impairment{Delay: ms, Jitter: 1, Ordered: true}, 10},
		{"slow rate", Impairment{RateBitsPerSec: 100e6}, 10},
		{"rate high enough to send it unsplit", Impairment{RateBitsPerSec: 10e9}, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := newTestEngine(tt.imp)
			b := newGSOPacket(true, false, 10_000, 1000)
			c := e.Alloc(len(b))
			copy(c, b)
			e.Push(0, 1, c, 0)
			if e.QueuedFrames() != tt.want {
				t.Errorf("%d frames, want %d", e.QueuedFrames(), tt.want)
			}
			if got, want := e.Counters(0, 1).Bytes, uint64(10_000+10*(14+20+32)); got != want {
				t.Errorf("counted %d bytes, want %d", got, want)
			}
		})
	}
}

// FuzzFrame feeds the engine malformed frames, and checks that it neither crashes nor leaks a buffer.
func FuzzFrame(f *testing.F) {
	f.Add(newGSOPacket(true, false, 3000, 1000))
	f.Add(newGSOPacket(false, true, 3000, 1000))
	f.Add(make([]byte, virtioHeaderLen+etherHeaderLen))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) < virtioHeaderLen+etherHeaderLen+1 || len(raw) > maxFrameSize { // a TAP device never delivers frames of these sizes
			return
		}
		e := newTestEngine(Impairment{Delay: ms, Corrupt: 1, Duplicate: 0.5})
		b := e.Alloc(len(raw))
		copy(b, raw)
		e.Push(0, 1, b, 0)
		n := 0
		for {
			g, ok := e.Pop(1 << 60)
			if !ok {
				break
			}
			n++
			e.Free(g.Data)
		}
		if c := e.Counters(0, 1); e.queuedBytes != 0 || uint64(n) != c.Seen+c.Duplicated {
			t.Errorf("%d bytes are lost; %d frames of %+v came out", e.queuedBytes, n, c)
		}
	})
}
