package tool

import (
	"bytes"
	"cmp"
	"net/netip"
	"slices"
	"time"

	"brownout/internal/history"
)

const (
	// replyIdleTimeout is how long a node must send nothing for its reply to count as complete, if the client sends no
	// further request.
	replyEnds = 250 * time.Millisecond
	// promptCloseWindow is how soon after its last data a client closes a connection if it expects no reply.
	hangUp = 20 * time.Millisecond
	// maxCloseMessageSize is the size up to which a message may merely announce a close, as in PostgreSQL and MySQL.
	goodbyeSize = 8
	// deadConnTimeout is how long a closed or never established connection is tracked.
	forgetAfter = 3 * time.Minute
)

// A linkTracker infers requests from the alternating directions of TCP traffic, without knowing the protocol. A request
// begins with the client's first new byte. It ends with the node's last new byte before the client's next request.
type link struct {
	nodes   map[netip.Addr]string
	timeout time.Duration // a request that is unanswered for longer at the end counts as an error
	emit    func(request)

	conns       map[[2]netip.AddrPort]*conn // keyed by the client's and the node's address
	opened      int
	multiplexed bool
}

// A conn is the tracked state of one TCP connection from the tool to a node.
type conn struct {
	number      int
	node        string
	isn         uint32
	opened      time.Duration
	established bool
	setup       time.Duration // duration of the handshake; added to the first request
	closed      bool          // the client has closed its side, but may still read a reply
	replies     int

	sent     uint32 // sequence number of the next new byte from the client
	received uint32 // sequence number of the next new byte from the node
	acked    uint32 // highest acknowledgement number from the client
	gap      uint32 // end of the latest gap in the node's bytes; the gap is open while acked is before it

	pending  bool // a request is in progress
	answered bool
	turn     request
	size     int // size of the current request in bytes
	reader   replyReader
	lastSent time.Duration // when the client last sent new bytes
}

func newLink(nodes map[netip.Addr]string, timeout time.Duration, emit func(request)) *link {
	return &link{nodes: nodes, timeout: timeout, emit: emit, conns: map[[2]netip.AddrPort]*conn{}}
}

// add processes the next captured segment. out is true for a segment from the client.
func (l *link) add(s segment, out bool) {
	key := [2]netip.AddrPort{s.src, s.dst}
	if !out {
		key = [2]netip.AddrPort{s.dst, s.src}
	}
	c := l.conns[key]
	switch node, known := l.nodes[key[1].Addr()]; {
	case out && s.flags&(syn|ack) == syn && known:
		if c != nil && c.isn == s.seq {
			return // a retransmitted SYN
		}
		if c != nil {
			l.abandon(c, s.at)
		}
		l.conns[key] = &conn{number: l.opened, node: node, isn: s.seq, sent: s.seq + 1, opened: s.at}
		l.opened++
	case c == nil:
	case out && l.fromClient(c, s), !out && l.fromNode(c, s):
		delete(l.conns, key)
	}
}

// fromClient processes a segment from the client, and reports whether the connection has ended.
func (l *link) fromClient(c *conn, s segment) (over bool) {
	if !c.established {
		if s.flags&rst != 0 { // the client gave up before the node's SYN arrived
			l.abandon(c, s.at)
			return true
		}
		c.establish(s.at, s.ack) // the capture missed the node's SYN
	}
	if s.flags&ack != 0 && after(s.ack, c.acked) {
		c.acked = s.ack
	}
	if after(c.acked, c.received) { // the capture missed a part of the reply, so its end is unknown
		c.received = c.acked
		c.pending = false
	}
	if end := s.seq + uint32(s.size); s.size > 0 && after(end, c.sent) {
		c.sent = end
		l.sendData(c, s)
	}
	if s.flags&(fin|rst) != 0 && !c.closed {
		unanswered := c.pending && !c.answered && s.at-c.lastSent > hangUp
		if unanswered || c.partlyAnswered() && s.at-c.turn.done > replyEnds {
			l.fail(c, s.at, "the tool closed the connection before a reply")
		}
		c.closed = true
	}
	if s.flags&rst != 0 {
		l.abandon(c, s.at)
	}
	return s.flags&rst != 0
}

func (c *conn) establish(at time.Duration, next uint32) {
	c.established = true
	c.setup = at - c.opened
	c.received = next
	c.acked = next
	c.gap = next
	c.reader = replyReader{fresh: true, next: next}
}

// addRequestData processes new bytes from the client. They start a new request unless the current one is still
// unanswered.
func (l *link) sendData(c *conn, s segment) {
	if c.pending && c.answered {
		l.finish(c)
	}
	if !c.pending {
		if isTLSAlert(s.head) {
			return
		}
		l.multiplexed = l.multiplexed || bytes.HasPrefix(s.head, []byte("PRI * HTTP/2"))
		c.turn = request{due: s.at - c.setup, call: s.at, outcome: history.OK, node: c.node, client: c.number}
		c.pending = true
		c.answered = false
		c.size = 0
		c.setup = 0
		c.reader.request(s.head, c.received, c.acked)
	}
	c.size += s.size
	c.lastSent = s.at
}

// fromNode processes a segment from the node, and reports whether the connection has ended.
func (l *link) fromNode(c *conn, s segment) (over bool) {
	if !c.established {
		if s.flags&rst != 0 {
			l.notConnected(c, s.at, "connection refused")
		} else if s.flags&syn != 0 {
			c.establish(s.at, s.seq+1)
		}
		return s.flags&rst != 0
	}
	end := s.seq + uint32(s.size)
	fillsGap := after(c.gap, c.acked) && after(c.gap, s.seq) && after(end, c.acked)
	if s.size > 0 && (after(end, c.received) || fillsGap) {
		if after(s.seq, c.received) {
			c.gap = s.seq
		}
		if after(end, c.received) {
			c.received = end
		}
		c.answered = true
		c.turn.done = s.at
		if failure := c.reader.add(s); failure != "" {
			l.errorReply(c, s.at, failure)
		}
	}
	if s.flags&rst == 0 && (s.flags&fin == 0 || after(end, c.received) || after(c.gap, c.acked)) {
		return false
	}
	goodbye := c.closed || c.size <= goodbyeSize && c.replies > 0 && s.at-c.lastSent <= hangUp
	switch {
	case !c.pending:
	case c.partlyAnswered():
		l.fail(c, s.at, "the connection ended in the middle of a reply")
	case c.answered:
		l.finish(c)
	case goodbye:
	case s.flags&rst != 0:
		l.fail(c, s.at, "connection reset before a reply")
	default:
		l.fail(c, s.at, "the node closed the connection before a reply")
	}
	return true
}

// errorReply marks the request in progress as failed. If there is none, the error is recorded as a separate request:
// the node has refused a new connection, or has answered a pipelined request late.
func (l *link) errorReply(c *conn, at time.Duration, why string) {
	switch {
	case c.pending:
		c.turn.outcome = history.Fail
		c.turn.err = cmp.Or(c.turn.err, why)
	case !c.closed:
		l.emit(request{due: at, call: at, done: at, outcome: history.Fail, err: why, node: c.node, client: c.number})
	}
}

// partlyAnswered reports whether the client waits for the rest of a reply that has no error so far.
func (c *conn) partlyAnswered() bool {
	return c.pending && c.answered && !c.closed && c.turn.err == "" && c.reader.incomplete()
}

func (l *link) finish(c *conn) {
	c.pending = false
	c.replies++
	l.emit(c.turn)
}

// fail ends a request that was sent and not answered, with an unknown outcome.
func (l *link) fail(c *conn, at time.Duration, why string) {
	c.pending = false
	c.turn.done = at
	c.turn.outcome = history.Unknown
	c.turn.err = why
	l.emit(c.turn)
}

func (l *link) notConnected(c *conn, at time.Duration, why string) {
	l.emit(request{
		due: c.opened, call: c.opened, done: at, outcome: history.Fail, err: why, node: c.node, client: c.number,
	})
}

// abandon emits the last request of a connection that is no longer observed. An unanswered request that has not reached
// the timeout is left out.
func (l *link) abandon(c *conn, at time.Duration) {
	switch {
	case !c.established && at-c.opened > l.timeout:
		l.notConnected(c, c.opened+l.timeout, "connection timed out")
	case c.pending && c.answered && !c.partlyAnswered():
		l.finish(c)
	case c.pending && !c.closed && at-c.turn.call > l.timeout:
		l.fail(c, at, "no reply")
	}
}

// expire emits the requests whose replies are complete, and stops tracking dead connections. If all is set, it ends
// every connection.
func (l *link) expire(now time.Duration, all bool) {
	var due [][2]netip.AddrPort
	dead := func(c *conn) bool {
		return all || (c.closed || !c.established) && now-max(c.opened, c.lastSent) > forgetAfter
	}
	for key, c := range l.conns {
		silent := c.pending && c.answered && now-c.turn.done > replyEnds
		if dead(c) || silent && !after(c.gap, c.acked) && !c.partlyAnswered() {
			due = append(due, key)
		}
	}
	slices.SortFunc(due, func(a, b [2]netip.AddrPort) int { return cmp.Compare(l.conns[a].number, l.conns[b].number) })
	for _, key := range due {
		c := l.conns[key]
		l.abandon(c, now)
		if dead(c) {
			delete(l.conns, key)
		}
	}
}

// isTLSAlert recognizes a close_notify: an alert record, or a TLS 1.3 record of that size.
func isTLSAlert(head []byte) bool {
	return bytes.HasPrefix(head, []byte{21, 3, 3, 0}) || bytes.HasPrefix(head, []byte{23, 3, 3, 0, 19})
}
