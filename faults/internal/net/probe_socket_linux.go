package net

import (
	"cmp"
	"sync/atomic"
	"time"

	"brownout/internal/sys/stamp"
	"brownout/internal/wire"
)

// A probeSocket is a prober's socket at one endpoint. All sockets of a prober have the same type.
type probeSocket interface {
	// send sends frames to the socket named by the parameter to. The frames are consecutive slices of the buffer all.
	send(to probeSocket, all []byte, frames [][]byte)
	Receive(func(datagram []byte, at time.Duration))
	MarkTrains() error
	Close() error
}

type udpSocket struct{ *stamp.Socket }

func (s udpSocket) send(to probeSocket, all []byte, frames [][]byte) {
	if addr := to.(udpSocket).Addr(); len(all) < minSegmentedBytes || !s.SendSegments(addr, all, len(frames[0])) {
		s.Send(addr, frames)
	}
}

// A craftedSocket builds the headers of its probes itself, so that they have the protocol and the port that a packet
// filter selects.
type craftedSocket struct{ *stamp.RawSocket }

func (s craftedSocket) send(to probeSocket, _ []byte, frames [][]byte) {
	s.Send(to.(craftedSocket).RawSocket, frames)
}

var lastFlowID atomic.Uint32

// probePacketsFor returns a packet of this size that a filter selects, and one that fails each of its conditions. Port 0
// stands for an ordinary UDP socket.
func probePacketsFor(f wire.Filter, size int) []wire.Packet {
	if f == (wire.Filter{}) {
		return []wire.Packet{{Protocol: wire.UDP, Size: size}}
	}

	protocol, port := cmp.Or(f.Protocol, wire.TCP), cmp.Or(f.Ports[0], discardPort)
	packets := []wire.Packet{{Protocol: protocol, Port: port, Size: size}}
	if f.Ports[0] != 0 {
		packets = append(packets, wire.Packet{Protocol: protocol, Port: discardPort, Size: size})
	}
	if f.Protocol != 0 {
		packets = append(packets, wire.Packet{Protocol: wire.TCP + wire.UDP - protocol, Port: port, Size: size})
	}
	if f.Above > 0 {
		packets = append(packets, wire.Packet{Protocol: protocol, Port: port, Size: f.Above})
	}
	return packets
}

const discardPort = 9

// flowFor returns a new flow for probes like p, or the zero value if they use ordinary UDP sockets.
func flowFor(p wire.Packet) stamp.Flow {
	if p.Port == 0 {
		return stamp.Flow{}
	}
	return stamp.Flow{ID: uint16(lastFlowID.Add(1)), Protocol: p.Protocol, Ports: [2]uint16{p.Port, discardPort}}
}

func openProbeSocket(at endpointResolver, name string, flow stamp.Flow) (probeSocket, error) {
	_, ns, err := at.Endpoint(name)
	if err != nil {
		return nil, err
	}
	if flow != (stamp.Flow{}) {
		s, err := stamp.OpenRawSocket(ns, "eth0", flow, probeBufferSize)
		if err != nil {
			return nil, err
		}
		return craftedSocket{s}, nil
	}
	s, err := stamp.Open(ns, addrOf(at, name), probeBufferSize)
	if err != nil {
		return nil, err
	}
	// the socket mark lets probes pass even during a simulated power loss of the node
	return udpSocket{s}, s.MarkProbe()
}

// trainShapeFor returns the shape of the packet trains for a link of this cluster, with a rate of limit bits per second
// and a queue of queue bytes.
func (b *Bench) trainShapeFor(limit float64, queue int) trainShape {
	minSize := max(minProbeSize, probeHeaderSize+stamp.TCPExtraHeaderBytes)
	return trainShapeFor(limit, queue, minSize, min(mtu, b.linkMTU())-ipUDPHeadersLen)
}
