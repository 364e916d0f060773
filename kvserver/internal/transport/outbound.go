package transport

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// A peerClient sends requests to a peer over a connection that it dials on demand. All Raft groups share it.
type peerClient struct {
	mux  *Mux
	link *peerLink
	addr string

	dialMu sync.Mutex // held while dialing

	mu     sync.Mutex // guards the fields below, and the fields of conn
	conn   *outboundConn
	lastID uint32
}

// An outboundConn is the current connection of a peerClient. Senders never block on the network: a goroutine writes
// whatever the kernel does not accept immediately.
type outboundConn struct {
	net.Conn
	tryWrite       func([]byte) (int, error) // writes as much as possible without blocking
	pending        map[uint32]*pendingCall
	out            []byte
	spareBuf       []byte
	writingBacklog bool   // whether writeBacklog is running; if so, it writes whatever is appended to out
	queuedBytes    uint64 // all bytes that were ever appended to out
	stall          stallDetector[requestProgress]
}

// A pendingCall is a request that waits for its reply.
type pendingCall struct {
	resp       any
	done       func(error) // called exactly once, when the reply arrives or the connection fails
	entryBytes int         // the size of the request's log entries
	isProbe    bool        // the round trip sets the link's delay

	// These are set when the request is sent.
	group     uint8
	sentAt    time.Time
	endOffset uint64 // the position in the connection's stream at which the request ends
}

// send sends a request. Unless it returns an error, x.done will be called.
func (p *peerClient) send(group uint8, kind byte, req any, x *pendingCall) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.conn
	if c == nil {
		return net.ErrClosed
	}
	p.lastID++
	before := len(c.out)
	c.out = appendFrame(c.out, frame{id: p.lastID, group: group, kind: kind}, "", req)
	c.queuedBytes += uint64(len(c.out) - before)

	x.group, x.sentAt, x.endOffset = group, time.Now(), c.queuedBytes
	c.pending[p.lastID] = x
	if c.writingBacklog {
		return nil
	}
	written, err := c.tryWrite(c.out)
	if err != nil {
		c.Close() // closing makes readReplies fail, and dropConn then calls x.done
		return nil
	}
	c.out = c.out[:copy(c.out, c.out[written:])]
	if len(c.out) > 0 {
		c.writingBacklog = true
		p.mux.wg.Go(func() { p.writeBacklog(c) })
	}
	c.releaseLargeBuffer()
	return nil
}

// releaseLargeBuffer releases the write buffer if it is empty and has grown beyond 1 MiB.
func (c *outboundConn) releaseLargeBuffer() {
	if len(c.out) == 0 && cap(c.out) > 1<<20 {
		c.out = nil
	}
}

// writeBacklog writes c.out to the connection, blocking as needed, until c.out is empty.
func (p *peerClient) writeBacklog(c *outboundConn) {
	for {
		p.mu.Lock()
		b := c.out
		c.out = c.spareBuf[:0]
		c.spareBuf = nil
		if len(b) == 0 {
			c.out = b
			c.writingBacklog = false
			p.mu.Unlock()
			return
		}
		p.mu.Unlock()
		if _, err := c.Write(b); err != nil {
			c.Close()
			return
		}
		if cap(b) <= 1<<20 {
			p.mu.Lock()
			c.spareBuf = b[:0]
			p.mu.Unlock()
		}
	}
}

// dial connects the client, unless it is already connected.
func (p *peerClient) dial() error {
	p.dialMu.Lock()
	defer p.dialMu.Unlock()
	p.mu.Lock()
	connected := p.conn != nil
	p.mu.Unlock()
	if connected {
		return nil
	}
	conn, err := p.mux.dial(p.addr)
	if err != nil {
		return err
	}
	c := &outboundConn{
		Conn: conn, tryWrite: nonblockingWriter(conn), pending: map[uint32]*pendingCall{},
		out: p.mux.handshake(),
	}
	c.queuedBytes = uint64(len(c.out))
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mux.goIfOpen(func() { p.dropConn(c, p.readReplies(c)) }) {
		return net.ErrClosed
	}
	p.conn = c
	return nil
}

// readReplies reads replies and completes their calls until the connection fails.
func (p *peerClient) readReplies(c *outboundConn) error {
	r := bufio.NewReader(c)
	for {
		f, err := readFrame(r)
		if err != nil {
			return err
		}
		p.mu.Lock()
		x := c.pending[f.id]
		delete(c.pending, f.id)
		p.mu.Unlock()
		if x == nil || f.kind&replyBit == 0 {
			return errMalformedMessage
		}
		p.link.recordReply(time.Since(x.sentAt), x.isProbe)
		text, err := f.decodeReply(x.resp)
		switch {
		case err != nil:
			x.done(err)
			return err
		case text != "":
			x.done(errors.New(text))
		default:
			x.done(nil)
		}
	}
}

// dropConn closes c, removes it from the client and fails its pending calls with err.
func (p *peerClient) dropConn(c *outboundConn, err error) {
	p.mux.closeConn(c.Conn)
	p.mu.Lock()
	if p.conn == c {
		p.conn = nil
	}
	pending := c.pending
	c.pending = map[uint32]*pendingCall{}
	p.mu.Unlock()
	if p.mux.ctx.Err() != nil {
		err = net.ErrClosed
	}
	for _, x := range pending {
		x.done(err)
	}
}

// oldestPending returns the request that has waited longest for its reply, or nil. The caller holds mu.
func (p *peerClient) oldestPending() (oldestID uint32, oldest *pendingCall) {
	if p.conn == nil {
		return 0, nil
	}
	for id, x := range p.conn.pending {
		if oldest == nil || x.endOffset < oldest.endOffset {
			oldestID, oldest = id, x
		}
	}
	return oldestID, oldest
}

// oldestSendTime returns when the oldest unanswered request was sent, or the zero time.
func (p *peerClient) oldestSendTime() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()

	if _, oldest := p.oldestPending(); oldest != nil {
		return oldest.sentAt
	}
	return time.Time{}
}

// countPending returns the number of matching unanswered requests of each group that has any.
func (p *peerClient) countPending(matches func(*pendingCall) bool) map[uint8]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == nil {
		return nil
	}

	counts := map[uint8]int{}
	for _, x := range p.conn.pending {
		if matches(x) {
			counts[x.group]++
		}
	}
	return counts
}

// A roundTrip is a pendingCall whose caller blocks until the reply arrives.
type roundTrip struct {
	pendingCall
	result chan error
}

var roundTripPool = sync.Pool{New: func() any {
	t := &roundTrip{result: make(chan error, 1)}
	t.done = func(err error) { t.result <- err }
	return t
}}

// call sends a request and waits for its reply.
func (p *peerClient) call(group uint8, kind byte, req, resp any) error {
	t := roundTripPool.Get().(*roundTrip)
	defer roundTripPool.Put(t)
	t.pendingCall = pendingCall{resp: resp, done: t.done}
	defer func() { t.resp = nil }()

	err := p.dial()
	if err != nil {
		return err
	}
	if entries, isAppend := req.(*raft.AppendEntriesRequest); isAppend {
		err = p.sendAppend(group, entries, &t.pendingCall)
	} else {
		err = p.send(group, kind, req, &t.pendingCall)
	}
	if err != nil {
		return err
	}
	return <-t.result
}
