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
	replyIdleTimeout = 250 * time.Millisecond
	// promptCloseWindow identifies a client's last message, which expects no reply: the connection closes within this
	// time after it.
	promptCloseWindow = 20 * time.Millisecond
	// maxCloseMessageSize is the maximum size in bytes of a quit message, which PostgreSQL and MySQL clients send
	// before they close a connection.
	maxCloseMessageSize = 8
	// deadConnTimeout is how long a connection that is closed or was never established stays tracked.
	deadConnTimeout = 3 * time.Minute
	// sentinelPort is that of Redis Sentinel. It only names the primary, so its replies do not show that the store serves.
	sentinelPort = 26379
)

// A linkTracker infers requests from the alternating directions of TCP traffic, without knowing the protocol. A request
// begins with the client's first new byte. It ends with the node's last new byte before the client's next request.
type linkTracker struct {
	nodes map[netip.Addr]string
	// timeout is the request timeout. When tracking ends, an unanswered request counts as an error only if it is older
	// than this.
	timeout time.Duration
	emit    func(request)

	conns     map[[2]netip.AddrPort]*conn // keyed by the client's and the node's address
	connCount int
	sawHTTP2  bool
	// sawOpaqueReply is set once a reply was encrypted, or of an unknown protocol.
	sawOpaqueReply bool
}

// A conn is the state of one observed TCP connection from the load tool to a node.
type conn struct {
	// number is the connection's sequence number, which serves as the client number of its requests.
	number        int
	node          string
	initialSeq    uint32
	openedAt      time.Duration
	established   bool
	handshakeTime time.Duration // duration of the handshake; added to the first request
	clientClosed  bool          // the client has closed its side, but may still read a reply
	replyCount    int

	clientSeq uint32 // sequence number of the next new byte from the client
	nodeSeq   uint32 // sequence number of the next new byte from the node
	acked     uint32 // highest acknowledgement number from the client
	// gapEnd is the sequence number that follows the latest gap in the node's captured bytes. The gap is still open
	// while acked is before gapEnd.
	gapEnd uint32

	inRequest   bool // a request is in progress
	answered    bool
	current     request
	requestSize int // size of the current request in bytes
	reader      replyReader
	lastSent    time.Duration // when the client last sent new bytes

	isEncrypted bool // the client has begun a TLS handshake
}

func newLinkTracker(nodes map[netip.Addr]string, timeout time.Duration, emit func(request)) *linkTracker {
	return &linkTracker{nodes: nodes, timeout: timeout, emit: emit, conns: map[[2]netip.AddrPort]*conn{}}
}

// addSegment processes the next captured segment. out is true for a segment from the client.
func (l *linkTracker) addSegment(s segment, out bool) {
	key := [2]netip.AddrPort{s.src, s.dst}
	if !out {
		key = [2]netip.AddrPort{s.dst, s.src}
	}
	c := l.conns[key]
	switch node, known := l.nodes[key[1].Addr()]; {
	case out && s.flags&(syn|ack) == syn && known && key[1].Port() != sentinelPort:
		if c != nil && c.initialSeq == s.seq {
			return // This is a retransmitted SYN.
		}
		if c != nil {
			l.flushConn(c, s.at)
		}
		l.conns[key] = &conn{number: l.connCount, node: node, initialSeq: s.seq, clientSeq: s.seq + 1, openedAt: s.at}
		l.connCount++
	case c == nil:
	case out && l.handleClientSegment(c, s), !out && l.handleNodeSegment(c, s):
		delete(l.conns, key)
	}
}

// handleClientSegment processes a segment from the client, and reports whether the connection has ended.
func (l *linkTracker) handleClientSegment(c *conn, s segment) (over bool) {
	if !c.established {
		if s.flags&rst != 0 { // the client gave up before the node's SYN arrived
			l.flushConn(c, s.at)
			return true
		}
		c.establish(s.at, s.ack) // the capture missed the node's SYN
	}
	if s.flags&ack != 0 && seqAfter(s.ack, c.acked) {
		c.acked = s.ack
	}
	if seqAfter(c.acked, c.nodeSeq) { // the capture missed a part of the reply, so its end is unknown
		c.nodeSeq = c.acked
		c.inRequest = false
	}
	if end := s.seq + uint32(s.size); s.size > 0 && seqAfter(end, c.clientSeq) {
		c.clientSeq = end
		l.addRequestData(c, s)
	}
	if s.flags&(fin|rst) != 0 && !c.clientClosed {
		unanswered := c.inRequest && !c.answered && s.at-c.lastSent > promptCloseWindow
		if unanswered || (c.isPartlyAnswered() && s.at-c.current.done > replyIdleTimeout) {
			l.failRequest(c, s.at, "the tool closed the connection before a reply")
		}
		c.clientClosed = true
	}
	if s.flags&rst != 0 {
		l.flushConn(c, s.at)
	}
	return s.flags&rst != 0
}

// establish marks the handshake as complete at the given time. next is the sequence number of the node's first byte of
// data.
func (c *conn) establish(at time.Duration, next uint32) {
	c.established = true
	c.handshakeTime = at - c.openedAt
	c.nodeSeq = next
	c.acked = next
	c.gapEnd = next
	c.reader = replyReader{atReplyStart: true, nextSeq: next}
}

// addRequestData processes new bytes from the client. They start a new request unless the current one is still
// unanswered.
func (l *linkTracker) addRequestData(c *conn, s segment) {
	if c.inRequest && c.answered {
		l.finishRequest(c)
	}
	if !c.inRequest {
		if isTLSAlert(s.head) {
			return
		}
		c.current = request{
			due: s.at - c.handshakeTime, call: s.at, outcome: history.OK, node: c.node,
			client: c.number,
		}
		c.inRequest = true
		c.answered = false
		c.requestSize = 0
		c.handshakeTime = 0
		c.reader.startRequest(s.head, c.nodeSeq, c.acked)
	}
	if isFirstMessage := c.replyCount == 0; isFirstMessage && announcesHTTP2(s.head) {
		l.sawHTTP2 = true
	}
	c.isEncrypted = c.isEncrypted || isTLSHello(s.head)
	c.requestSize += s.size
	c.lastSent = s.at
}

// handleNodeSegment processes a segment from the node, and reports whether the connection has ended.
func (l *linkTracker) handleNodeSegment(c *conn, s segment) (over bool) {
	if !c.established {
		if s.flags&rst != 0 {
			l.emitConnectFailure(c, s.at, "connection refused")
		} else if s.flags&syn != 0 {
			c.establish(s.at, s.seq+1)
		}
		return s.flags&rst != 0
	}
	end := s.seq + uint32(s.size)
	fillsGap := seqAfter(c.gapEnd, c.acked) && seqAfter(c.gapEnd, s.seq) && seqAfter(end, c.acked)
	if s.size > 0 && (seqAfter(end, c.nodeSeq) || fillsGap) {
		if seqAfter(s.seq, c.nodeSeq) {
			c.gapEnd = s.seq
		}
		if seqAfter(end, c.nodeSeq) {
			c.nodeSeq = end
		}
		c.answered = true
		c.current.done = s.at
		if failure := c.reader.add(s); failure != "" {
			l.recordErrorReply(c, s.at, failure)
		}
	}
	if s.flags&rst == 0 && (s.flags&fin == 0 || seqAfter(end, c.nodeSeq) || seqAfter(c.gapEnd, c.acked)) {
		return false
	}
	expectedClose := c.clientClosed ||
		(c.requestSize <= maxCloseMessageSize && c.replyCount > 0 && s.at-c.lastSent <= promptCloseWindow)
	switch {
	case !c.inRequest:
	case c.isPartlyAnswered():
		l.failRequest(c, s.at, "the connection ended in the middle of a reply")
	case c.answered:
		l.finishRequest(c)
	case expectedClose:
	case s.flags&rst != 0:
		l.failRequest(c, s.at, "connection reset before a reply")
	default:
		l.failRequest(c, s.at, "the node closed the connection before a reply")
	}
	return true
}

// recordErrorReply marks the request in progress as failed. If no request is in progress, it records the error as a
// separate request: the node has refused a new connection, or has answered a pipelined request late.
func (l *linkTracker) recordErrorReply(c *conn, at time.Duration, why string) {
	switch {
	case c.inRequest:
		c.current.outcome = history.Fail
		c.current.err = cmp.Or(c.current.err, why)
	case !c.clientClosed:
		l.emit(request{due: at, call: at, done: at, outcome: history.Fail, err: why, node: c.node, client: c.number})
	}
}

// isPartlyAnswered reports whether the client waits for the rest of a reply that has no error so far.
func (c *conn) isPartlyAnswered() bool {
	return c.inRequest && c.answered && !c.clientClosed && c.current.err == "" && c.reader.isIncomplete()
}

func (l *linkTracker) finishRequest(c *conn) {
	c.inRequest = false
	c.replyCount++
	l.sawOpaqueReply = l.sawOpaqueReply || c.isEncrypted || c.reader.newProtocol == nil
	l.emit(c.current)
}

// failRequest ends a request that was sent and not answered, and gives it an unknown outcome.
func (l *linkTracker) failRequest(c *conn, at time.Duration, why string) {
	c.inRequest = false
	c.current.done = at
	c.current.outcome = history.Unknown
	c.current.err = why
	l.emit(c.current)
}

func (l *linkTracker) emitConnectFailure(c *conn, at time.Duration, why string) {
	l.emit(request{
		due: c.openedAt, call: c.openedAt, done: at, outcome: history.Fail, err: why, node: c.node, client: c.number,
	})
}

// flushConn emits the last request of a connection that is idle or no longer observed. It leaves out an unanswered
// request that has not reached the timeout.
func (l *linkTracker) flushConn(c *conn, at time.Duration) {
	switch {
	case !c.established && at-c.openedAt > l.timeout:
		l.emitConnectFailure(c, c.openedAt+l.timeout, "connection timed out")
	case c.inRequest && c.answered && !c.isPartlyAnswered():
		l.finishRequest(c)
	case c.inRequest && !c.clientClosed && at-c.current.call > l.timeout:
		l.failRequest(c, at, "no reply")
	}
}

// flushIdleConns emits the requests whose replies are complete, and stops tracking dead connections. If all is set, it
// treats every connection as dead.
func (l *linkTracker) flushIdleConns(now time.Duration, all bool) {
	var toFlush [][2]netip.AddrPort
	dead := func(c *conn) bool {
		return all || ((c.clientClosed || !c.established) && now-max(c.openedAt, c.lastSent) > deadConnTimeout)
	}
	for key, c := range l.conns {
		silent := c.inRequest && c.answered && now-c.current.done > replyIdleTimeout
		if dead(c) || (silent && !seqAfter(c.gapEnd, c.acked) && !c.isPartlyAnswered()) {
			toFlush = append(toFlush, key)
		}
	}
	slices.SortFunc(toFlush, func(a, b [2]netip.AddrPort) int { return cmp.Compare(l.conns[a].number, l.conns[b].number) })
	for _, key := range toFlush {
		c := l.conns[key]
		l.flushConn(c, now)
		if dead(c) {
			delete(l.conns, key)
		}
	}
}

// isTLSAlert reports whether head looks like a TLS close_notify: an alert record, or a TLS 1.3 record of that size.
func isTLSAlert(head []byte) bool {
	return bytes.HasPrefix(head, []byte{21, 3, 3, 0}) || bytes.HasPrefix(head, []byte{23, 3, 3, 0, 19})
}

// isTLSHello reports whether a segment begins with the record of a ClientHello.
func isTLSHello(head []byte) bool {
	const handshakeRecord, clientHello = 22, 1
	return len(head) > 5 && head[0] == handshakeRecord && head[1] == 3 && head[5] == clientHello
}
