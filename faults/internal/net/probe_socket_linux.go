package net

import (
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

// probeFlow returns the flow of the meter's probes, or the zero value if they use ordinary UDP sockets.
func (m *linkMeter) probeFlow() stamp.Flow {
	if m.packet.Port == 0 {
		return stamp.Flow{}
	}
	ports := [2]uint16{m.packet.Port, unlistedPort(append(m.b.plannedFilters.list(), m.filter))}
	return stamp.Flow{ID: uint16(lastFlowID.Add(1)), Protocol: m.packet.Protocol, Ports: ports}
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

// trainShapeFor returns the shape of the packet trains for a link with a rate of limit bits per second and a queue of
// queue bytes. It keeps the packet size within the range that probes like p can have on this cluster.
func (b *Bench) trainShapeFor(limit float64, queue int, p wire.Packet) trainShape {
	minSize := minProbeSize
	if p.Port != 0 {
		minSize = probeHeaderSize + stamp.TCPExtraHeaderBytes
	}
	return trainShapeFor(limit, queue, minSize, b.maxProbeSize())
}
