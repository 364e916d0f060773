package client

import (
	"bufio"
	"bytes"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/workload"
)

// DirectCaller is implemented by a [Caller] whose operations consist of one request and one reply on a [Conn]. The load
// generator's event loop can send such operations itself.
type DirectCaller interface {
	// Encode appends to b the bytes that Call would send first, and returns the connection to send them on. The
	// connection is nil if none is open, or if Call would do more than send that request and call Decode.
	Encode(b []byte, addr string, req history.Request) (*Conn, []byte)
	// Decode reads a reply. It returns an error for every reply that is not a success.
	Decode(req history.Request, in *bufio.Reader) (history.Reply, error)
}

// A directClient implements [workload.Direct]. It lets the load generator's event loop send a Client's operations.
type directClient struct {
	c      *Client
	caller DirectCaller

	// The following fields describe the most recently prepared request.
	shard int
	addr  string
	conn  *Conn
	// resumedSentAt is the time at which the event loop sent a request that the next call of Do must finish. It is zero
	// if there is no such request.
	resumedSentAt time.Time
}

// Direct implements [workload.DirectProvider].
func (c *Client) Direct() workload.Direct {
	if c.direct.caller == nil || c.callerRoutes {
		return nil
	}
	return &c.direct
}

func (d *directClient) Prepare(req history.Request, b []byte) (fd int, request []byte) {
	if !req.Kind.KeyValue() {
		return 0, nil
	}
	d.c.adaptToMembership()
	d.shard = d.c.shardOf(req.Key)
	d.addr = d.c.knownRoute(d.shard, req, nil)
	d.conn, request = d.caller.Encode(b, d.addr, req)
	if d.conn == nil || d.conn.replyOverdue || d.conn.fd < 0 {
		return 0, nil
	}
	return d.conn.fd, request
}

// A replyParser is a reusable reader for decoding replies that are already in memory.
type replyParser struct {
	source bytes.Reader
	in     *bufio.Reader
}

var replyParserPool = sync.Pool{New: func() any { return &replyParser{in: bufio.NewReader(nil)} }}

func (d *directClient) Parse(req history.Request, received []byte) (history.Reply, bool) {
	p := replyParserPool.Get().(*replyParser)
	defer replyParserPool.Put(p)
	p.source.Reset(received)
	p.in.Reset(&p.source)
	rep, err := d.caller.Decode(req, p.in)
	if err != nil || p.in.Buffered()+p.source.Len() > 0 {
		return rep, false
	}
	d.c.updateRouting(d.shard, d.addr, time.Time{}, req, Attempt{Result: Answered})
	rep.Node = d.c.nodeName(d.addr)
	return rep, true
}

func (d *directClient) Resume(sent time.Time, written int, received []byte) {
	d.resumedSentAt = sent
	d.conn.bytesWritten = written
	d.conn.unreadBytes = received
}
