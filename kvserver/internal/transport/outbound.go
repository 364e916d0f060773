package transport

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"
)

// A peerClient sends requests to a peer over a connection that it dials on demand. There are two clients for each peer,
// so that short, urgent messages do not wait behind log entries. All Raft groups share the clients.
type peerClient struct {
	mux  *Mux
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
	writingBacklog bool // whether writeBacklog is running; if so, it writes whatever is appended to out
}

// A pendingCall is a request that waits for its reply.
type pendingCall struct {
	resp   any
	sentAt time.Time
	done   func(error) // called exactly once, when the reply arrives or the connection fails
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
	x.sentAt = time.Now()
	c.pending[p.lastID] = x
	c.out = appendFrame(c.out, frame{id: p.lastID, group: group, kind: kind}, "", req)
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

// closeIfOverdue closes the connection if a request sent before limit still has no reply.
func (p *peerClient) closeIfOverdue(limit time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conn == nil {
		return
	}
	for _, x := range p.conn.pending {
		if x.sentAt.Before(limit) {
			p.conn.Close()
			return
		}
	}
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
	t.resp = resp
	defer func() { t.resp = nil }()
	if err := p.dial(); err != nil {
		return err
	}
	if err := p.send(group, kind, req, &t.pendingCall); err != nil {
		return err
	}
	return <-t.result
}
