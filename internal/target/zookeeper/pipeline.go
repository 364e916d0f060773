package zookeeper

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/target/client"
)

// A pipeline is a connection that carries the requests of several callers at once. It never resends a request.
type pipeline struct {
	conn    *client.Conn
	lastXID *atomic.Uint32 // numbers the requests on the wire, which must differ within a session
	writing chan struct{}  // holds a value while a caller writes

	closed context.Context // ends with the connection, and has the cause
	cancel context.CancelCauseFunc

	mu      sync.Mutex
	awaited map[int32]awaitedReply // by the request's number on the wire
}

// An exchange collects the replies to the requests that a caller sent together.
type exchange struct {
	missing  int
	replies  []byte // framed as on the wire, with the caller's own request numbers
	lastZxid int64
	done     chan struct{}
}

type awaitedReply struct {
	*exchange
	callerXID uint32
}

// lengthBytes is the size of the length that precedes each message. A message begins with its request's number.
const lengthBytes = 4

func startPipeline(conn *client.Conn, lastXID *atomic.Uint32) *pipeline {
	p := &pipeline{conn: conn, lastXID: lastXID, writing: make(chan struct{}, 1), awaited: map[int32]awaitedReply{}}
	p.closed, p.cancel = context.WithCancelCause(context.Background())

	err := conn.SetDeadline(time.Time{})
	go func() {
		for err == nil {
			err = p.deliverReply()
		}
		p.close(err)
	}()
	return p
}

func (p *pipeline) isOpen() bool { return p.closed.Err() == nil }

func (p *pipeline) close(cause error) {
	p.cancel(cause)
	_ = p.conn.Close() // the requests in flight have an unknown outcome in any case
}

// send writes framed requests. The exchange is nil if nothing of them was sent.
func (p *pipeline) send(ctx context.Context, requests []byte) (*exchange, error) {
	select {
	case p.writing <- struct{}{}:
		defer func() { <-p.writing }()
	case <-ctx.Done():
	}
	if err := cmp.Or(ctx.Err(), context.Cause(p.closed)); err != nil {
		return nil, err
	}

	requests = slices.Clone(requests)
	e := p.renumber(requests)
	deadline, _ := ctx.Deadline()
	_ = p.conn.SetWriteDeadline(deadline) // fails only on a closed connection, and then so does Write
	_, err := p.conn.Write(requests)
	if err != nil {
		p.close(err)
	}
	return e, err
}

// renumber gives framed requests their numbers on the wire, and returns the exchange for their replies.
func (p *pipeline) renumber(requests []byte) *exchange {
	p.mu.Lock()
	defer p.mu.Unlock()

	e := &exchange{done: make(chan struct{})}
	for len(requests) > 0 {
		body := requests[lengthBytes:]
		xid := p.lastXID.Add(1)%math.MaxInt32 + 1
		p.awaited[int32(xid)] = awaitedReply{e, binary.BigEndian.Uint32(body)}
		binary.BigEndian.PutUint32(body, xid)
		e.missing++
		requests = body[binary.BigEndian.Uint32(requests):]
	}
	return e
}

// await waits for the replies of an exchange. The connection survives a timeout, unless the node is unreachable.
func (p *pipeline) await(ctx context.Context, e *exchange) error {
	select {
	case <-e.done:
		return nil
	case <-p.closed.Done():
		return context.Cause(p.closed)
	case <-ctx.Done():
		if client.IsRetransmitting(p.conn.Conn) {
			p.close(ctx.Err())
		}
		return ctx.Err()
	}
}

func (p *pipeline) deliverReply() error {
	m, err := readMessage(p.conn.In)
	if err != nil {
		return err
	}
	body := m.b
	xid, zxid := m.readInt(), m.readLong()

	p.mu.Lock()
	defer p.mu.Unlock()
	reply, isAwaited := p.awaited[xid]
	if m.err != nil || !isAwaited {
		return cmp.Or(m.err, fmt.Errorf("reply to request %d, which is not in flight", xid))
	}
	delete(p.awaited, xid)

	binary.BigEndian.PutUint32(body, reply.callerXID)
	reply.replies = append(binary.BigEndian.AppendUint32(reply.replies, uint32(len(body))), body...)
	reply.lastZxid = zxid
	reply.missing--
	if reply.missing == 0 {
		close(reply.done)
	}
	return nil
}
