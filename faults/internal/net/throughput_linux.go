package net

import (
	"context"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/tcpdiag"
	"brownout/internal/wire"
)

// A throughputCounter counts the target's TCP traffic that arrives over links, from the counters of the receiving
// kernels. The count is a lower bound: it covers a connection only between two snapshots that both contain it.
type throughputCounter struct {
	receivers     *tcpWatcher // watches the reverse links, since a tcpWatcher reads the sockets of a link's sender
	maxFrameBytes int64

	since    time.Time
	previous connSnapshot
	bytes    map[fault.Link]int64
}

// A connSnapshot holds connections by their socket cookies, as they were at some time between from and to.
type connSnapshot struct {
	from, to time.Time
	conns    map[uint64]linkConn
}

func newThroughputCounter(b *Bench, links []tcpLink, filter wire.Filter) *throughputCounter {
	var reverse []fault.Link
	for _, l := range links {
		reverse = append(reverse, fault.Link{From: l.To, To: l.From})
	}

	receivers := newTCPWatcher(b, reverse)
	receivers.filter = filter
	return &throughputCounter{receivers: receivers, maxFrameBytes: int64(etherHeaderLen + b.linkMTU())}
}

func (c *throughputCounter) snapshot() connSnapshot {
	s := connSnapshot{from: time.Now(), conns: map[uint64]linkConn{}}
	for name, socket := range c.receivers.diagSockets {
		all, _ := socket.Conns() // after an error, the count is only lower
		for _, conn := range c.receivers.selectConns(name, withoutLocalConns(all)) {
			if conn.Mark != netns.ProbeMark {
				s.conns[conn.Cookie] = conn
			}
		}
	}
	s.to = time.Now()
	return s
}

// withoutLocalConns removes the connections that have both ends in one namespace. Those of the proxy for request faults
// carry the caller's address, but cross no link.
func withoutLocalConns(all []tcpdiag.Conn) []tcpdiag.Conn {
	flows := map[cluster.Flow]bool{}
	for _, c := range all {
		flows[cluster.Flow{Src: c.Local, Dst: c.Remote}] = true
	}
	return slices.DeleteFunc(all, func(c tcpdiag.Conn) bool { return flows[cluster.Flow{Src: c.Remote, Dst: c.Local}] })
}

// reset discards the count. The next snapshot begins a new one.
func (c *throughputCounter) reset() {
	c.since = time.Time{}
	c.previous = connSnapshot{}
	c.bytes = map[fault.Link]int64{}
}

// add counts the frames that arrived between the previous snapshot and s.
func (c *throughputCounter) add(s connSnapshot) {
	const tcpFrameHeadersLen = etherHeaderLen + 20 + 32 // IPv4, and TCP with timestamps

	if c.since.IsZero() {
		c.since = s.from
	}
	for cookie, conn := range s.conns {
		before, ok := c.previous.conns[cookie]
		if !ok {
			continue
		}
		payload := int64(conn.BytesReceived - before.BytesReceived)
		packets := int64(conn.PacketsIn - before.PacketsIn)

		// The payload includes earlier bytes that had arrived out of order, so bound it by the number of packets.
		link := fault.Link{From: conn.link.To, To: conn.link.From}
		c.bytes[link] += min(payload+packets*tcpFrameHeadersLen, packets*c.maxFrameBytes)
	}
	c.previous = s
}

func (c *throughputCounter) total(l fault.Link) throughput {
	return throughput{Bytes: c.bytes[l], Duration: c.previous.to.Sub(c.since)}
}

// A switchReading holds the bytes that the switch has seen on each of a meter's links, less the meter's trains.
type switchReading struct {
	at    time.Time
	bytes []int64
}

// countOfferedLoad reads the switch's counters until ctx ends. Unlike TCP's, they include UDP and brief connections.
func (m *rateMeter) countOfferedLoad(ctx context.Context) {
	const interval = 100 * time.Millisecond
	if !m.b.Played {
		return
	}

	before, err := m.readSwitch()
	for err == nil && fault.Sleep(ctx, interval) {
		var now switchReading
		now, err = m.readSwitch()
		for i, bytes := range now.bytes {
			m.offered[i].add(throughput{Bytes: max(bytes-before.bytes[i], 0), Duration: now.at.Sub(before.at)})
		}
		before = now
	}
}

func (m *rateMeter) readSwitch() (switchReading, error) {
	m.sendMu.Lock()
	defer m.sendMu.Unlock()

	r := switchReading{at: time.Now()}
	for i, l := range m.links {
		from, _ := m.b.Cluster.Index(l.From)
		to, _ := m.b.Cluster.Index(l.To)
		counters, err := m.b.Cluster.Switch().Counters(from, to)
		if err != nil {
			return switchReading{}, err
		}
		r.bytes = append(r.bytes, int64(counters.Bytes)-m.trainBytes[i])
	}
	return r, nil
}
