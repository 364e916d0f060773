package tracepoint

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/cilium/ebpf"
)

// TCPEndpointStats holds the measurements of one end of a TCP connection since the last call of
// [TCPTracer.ReadAndReset]. A duration of 0 means unknown.
//
// An RTT sample includes the time for which the other end delayed its ACK, so it is only an upper bound of the path's
// RTT. There are two lower bounds: Overlap, and the RTT sample minus the other end's Hold.
type TCPEndpointStats struct {
	RTT time.Duration // lowest RTT sample
	// Hold is the shortest time for which this end may have delayed an ACK. It is measured from the arrival of data to
	// the last packet sent before the next arrival.
	Hold time.Duration
	// Overlap is the longest time from sending data to the arrival of a packet that did not acknowledge that data yet.
	Overlap time.Duration

	// The following fields are totals over the socket's lifetime, which [TCPTracer.ReadAndReset] does not reset.
	Segments uint64 // data segments sent
	Retrans  uint64
	Spurious uint64 // retransmissions that the other end reported as duplicates
}

// A TCPTracer measures the round-trip times and retransmissions of the host's TCP connections, in all network
// namespaces.
type TCPTracer struct{ *attachedObject }

// OpenTCP attaches the BPF program that measures TCP connections. Any error matches [errors.ErrUnsupported].
func OpenTCP() (*TCPTracer, error) {
	a, err := loadAndAttach(loadEnds, func(*ebpf.CollectionSpec) error { return nil })
	if err != nil {
		return nil, asUnsupported("TCP tracepoint", "5.18", err)
	}
	return &TCPTracer{a}, nil
}

// Close detaches the program.
func (t *TCPTracer) Close() error { return t.close() }

// Rest detaches the BPF program until [TCPTracer.Resume] is called. After Resume, the totals of each socket are updated
// when its next packet arrives.
func (t *TCPTracer) Rest() error { return t.detachPrograms("bo_tcp_probe") }

// Resume attaches the program again after [TCPTracer.Rest].
func (t *TCPTracer) Resume() error { return t.attachPrograms() }

// ReadAndReset returns and resets the measurements of one end of a connection. ok is false if that end is not on this
// host, or has received nothing.
func (t *TCPTracer) ReadAndReset(local, remote netip.AddrPort) (e TCPEndpointStats, ok bool) {
	var key [12]byte // key and v have the layouts of the map's key and value in c/ends.c
	for i, addr := range []netip.Addr{remote.Addr(), local.Addr()} {
		ip := [4]byte{127, 0, 0, 6} // LOOPBACK4_IPV6, the placeholder IPv4 address of every IPv6 socket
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
	var v struct {
		TCPEndpointStats
		Acked, Data uint64
	}
	ends := t.Maps["bo_ends"]
	if ends.Lookup(key[:], &v) != nil {
		return e, false
	}
	e = v.TCPEndpointStats
	v.TCPEndpointStats = TCPEndpointStats{Segments: e.Segments, Retrans: e.Retrans, Spurious: e.Spurious}
	// forget the arrival time of the last data, since another packet may have arrived after the lookup
	v.Data = 0
	_ = ends.Update(key[:], &v, ebpf.UpdateExist) // fails if the entry was evicted
	return e, true
}
