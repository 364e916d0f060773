package telemetry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"slices"

	"brownout/internal/run"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/tcpdiag"
)

// newTCPReader returns a function that reads a node's TCP metrics.
func newTCPReader(n Node, watch *tcpdiag.Watcher) MetricsFunc {
	t := newTCPAggregator(n.Peers)
	own := connFilter{listPids: n.Pids}
	return func(context.Context) (map[string]float64, error) {
		conns, err := watch.Conns()
		if err != nil {
			return nil, err
		}
		if conns, err = own.filter(conns); err != nil {
			return nil, fmt.Errorf("find the sockets of %s: %w", n.Name, err)
		}
		// A node's connections to itself, such as those of metrics queries, use no link.
		conns = slices.DeleteFunc(conns, func(c tcpdiag.Conn) bool { return n.Peers[c.Remote.Addr()] == n.Name })
		v := t.metrics(conns)
		if sent, received, err := watch.Traffic(); err == nil {
			v[run.TCPInterfaceSent] = float64(sent)
			v[run.TCPInterfaceReceived] = float64(received)
		}
		return v, nil
	}
}

// A connFilter selects the connections that belong to a set of processes.
type connFilter struct {
	listPids func() ([]int, error) // lists the processes; if nil, all connections are selected
	isOwned  map[uint32]bool       // by socket inode: whether the processes owned the connection at the last scan
}

// filter returns the connections that the processes hold. It scans their descriptors only when it meets a new
// connection. If it lacks permission to read them, it returns all connections.
func (f *connFilter) filter(conns []tcpdiag.Conn) ([]tcpdiag.Conn, error) {
	if f.listPids == nil {
		return conns, nil
	}
	if slices.ContainsFunc(conns, func(c tcpdiag.Conn) bool { _, known := f.isOwned[c.Inode]; return !known }) {
		pids, err := f.listPids()
		if err != nil {
			return nil, err
		}
		sockets, err := proc.SocketInodes(pids)
		if errors.Is(err, fs.ErrPermission) {
			f.listPids = nil
			return conns, nil
		}
		if err != nil {
			return nil, err
		}
		f.isOwned = map[uint32]bool{0: false} // inode 0 marks a connection that has not been accepted yet
		for _, c := range conns {
			f.isOwned[c.Inode] = sockets[c.Inode]
		}
	}
	return slices.DeleteFunc(conns, func(c tcpdiag.Conn) bool { return !f.isOwned[c.Inode] }), nil
}

// A tcpAggregator sums the statistics of connections into counters that keep growing when connections close.
type tcpAggregator struct {
	peers map[netip.Addr]string
	// previous and current hold the totals of each connection in the previous and the current reading, by socket
	// cookie.
	previous, current      map[uint64]tcpTotals
	peerConns, clientConns connGroup
	byPeer                 map[string]*connGroup // connections to each peer, by node name
}

type tcpTotals struct{ opened, retrans, segments, sent, received uint64 }

// A connGroup holds the summed statistics of a group of connections.
type connGroup struct {
	tcpTotals
	tcpGauges
}

// tcpGauges holds the gauges of a connGroup. An RTT of 0 is unknown. lowRTT is the lowest current RTT among the
// connections that sent data, and minRTT is the lowest minimum RTT that the kernel reports.
type tcpGauges struct{ conns, maxRTT, lowRTT, minRTT, unacked, lost, notSent, sendQueue, recvQueue float64 }

func newTCPAggregator(peers map[netip.Addr]string) *tcpAggregator {
	return &tcpAggregator{
		peers: peers, previous: map[uint64]tcpTotals{}, current: map[uint64]tcpTotals{},
		byPeer: map[string]*connGroup{},
	}
}

func (t *tcpAggregator) metrics(conns []tcpdiag.Conn) map[string]float64 {
	t.peerConns.tcpGauges = tcpGauges{}
	t.clientConns.tcpGauges = tcpGauges{}
	for _, p := range t.byPeer {
		p.tcpGauges = tcpGauges{}
	}
	for _, c := range conns {
		was := t.previous[c.Cookie]
		now := tcpTotals{1, uint64(c.Retrans), uint64(c.Segments), c.BytesSent, c.BytesReceived}
		t.current[c.Cookie] = now
		peer, ok := t.peers[c.Remote.Addr().Unmap()]
		if !ok {
			t.clientConns.add(c, was, now)
			continue
		}
		if t.byPeer[peer] == nil {
			t.byPeer[peer] = &connGroup{}
		}
		t.peerConns.add(c, was, now)
		t.byPeer[peer].add(c, was, now)
	}
	clear(t.previous)
	t.previous, t.current = t.current, t.previous

	v := make(map[string]float64, 28+7*len(t.byPeer))
	var name string
	set := func(metric string, x float64) { v[run.MetricName(metric, name)] = x }
	known := func(metric string, rtt float64) {
		if rtt > 0 {
			set(metric, rtt)
		}
	}
	for side, p := range map[string]*connGroup{"peer": &t.peerConns, "client": &t.clientConns} {
		name = side
		set(run.TCPConns, p.conns)
		set(run.TCPOpened, float64(p.opened))
		set(run.TCPMaxRTT, p.maxRTT)
		known(run.TCPMinSmoothedRTT, p.lowRTT)
		known(run.TCPMinRTT, p.minRTT)
		set(run.TCPUnacked, p.unacked)
		set(run.TCPLostSegments, p.lost)
		set(run.TCPNotSent, p.notSent)
		set(run.TCPSendQueue, p.sendQueue)
		set(run.TCPRecvQueue, p.recvQueue)
		set(run.TCPRetrans, float64(p.retrans))
		set(run.TCPSegments, float64(p.segments))
		set(run.TCPSent, float64(p.sent))
		set(run.TCPReceived, float64(p.received))
	}
	for peer, p := range t.byPeer {
		name = peer
		if p.conns == 0 {
			continue
		}
		set(run.TCPPeerRTT, p.maxRTT)
		known(run.TCPToMinSmoothedRTT, p.lowRTT)
		known(run.TCPToMinRTT, p.minRTT)
		set(run.TCPToSendQueue, p.sendQueue)
		set(run.TCPToRetrans, float64(p.retrans))
		set(run.TCPToSegments, float64(p.segments))
		set(run.TCPToSent, float64(p.sent))
	}
	return v
}

func (g *connGroup) add(c tcpdiag.Conn, was, now tcpTotals) {
	g.opened += now.opened - was.opened
	g.retrans += now.retrans - was.retrans
	g.segments += now.segments - was.segments
	g.sent += now.sent - was.sent
	g.received += now.received - was.received
	g.conns++
	g.maxRTT = max(g.maxRTT, float64(c.RTT))
	if now.sent > was.sent { // the RTT of a connection that sent nothing is stale
		g.lowRTT = minNonZero(g.lowRTT, float64(c.RTT))
	}
	g.minRTT = minNonZero(g.minRTT, float64(c.MinRTT))
	g.unacked += float64(c.Unacked)
	g.lost += float64(c.Lost)
	g.notSent += float64(c.NotSent)
	g.sendQueue += float64(c.SendQueue)
	g.recvQueue += float64(c.RecvQueue)
}

// minNonZero returns the lower of two values, ignoring a 0, which means unknown.
func minNonZero(a, b float64) float64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
