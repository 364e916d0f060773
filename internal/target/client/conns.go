package client

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"brownout/internal/workload"
)

const (
	idleCheckThreshold = 20 * time.Millisecond // a connection that was idle for longer is checked before it is reused
	minDialTimeout     = 20 * time.Millisecond
)

// Conns holds a client's connections for a request-response protocol, at most one to each address.
type Conns struct {
	// Connect opens connections for a client that runs outside the clients' network namespace. If it is nil, a
	// net.Dialer is used.
	Connect func(ctx context.Context, network, addr string) (net.Conn, error)
	// Handshake performs the protocol's handshake on each new connection. It is nil if there is no handshake.
	Handshake func(c *Conn) error
	// ReadUnsolicited reads unsolicited messages on an idle connection and reports whether the connection is still
	// usable. The field is nil if the servers send no such messages.
	ReadUnsolicited func(c *Conn) bool

	byAddr map[string]*Conn
}

// A Conn is a connection together with its buffered reader.
type Conn struct {
	net.Conn
	In                  *bufio.Reader
	socket              socket
	lastUsed            time.Time
	lastRequestAnswered bool // the latest request got its reply, so no reply is in flight
	replyOverdue        bool // the latest request timed out, and its reply may still arrive

	// The following fields are used when the load generator's event loop sends a request itself. See [workload.Direct].
	fd           int    // the socket's file descriptor, or -1 if it is not available
	bytesWritten int    // number of bytes of the current request that the event loop has already sent
	unreadBytes  []byte // reply bytes that the event loop has received and that the buffered reader has not yet read
}

// SetConn sets the underlying connection. A handshake may call this method to switch to TLS, provided that no input is
// buffered.
func (c *Conn) SetConn(conn net.Conn) {
	c.Conn = conn
	c.socket = newSocket(conn)
	c.fd = fileDescriptor(conn)
}

// A connReader reads from a connection, starting with the bytes that the event loop has already received.
type connReader struct{ *Conn }

func (r connReader) Read(p []byte) (int, error) {
	if len(r.unreadBytes) == 0 {
		return r.socket.Read(p)
	}
	n := copy(p, r.unreadBytes)
	r.unreadBytes = r.unreadBytes[n:]
	return n, nil
}

// fileDescriptor returns a connection's file descriptor, or -1.
func fileDescriptor(conn net.Conn) int {
	fd := -1
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			// Control fails on a closed connection, which leaves fd at -1.
			_ = raw.Control(func(f uintptr) { fd = int(f) })
		}
	}
	return fd
}

// A socket holds the two connection methods that every operation uses, so that they can have a faster implementation.
type socket interface {
	io.Reader
	// sendRequest writes a request. It may block until the reply begins to arrive.
	sendRequest(question []byte) (n int, err error)
}

type plainSocket struct{ net.Conn }

func (s plainSocket) sendRequest(request []byte) (int, error) { return s.Write(request) }

// Close closes all connections.
func (cs *Conns) Close() error {
	var errs []error
	for addr, conn := range cs.byAddr {
		errs = append(errs, conn.Close())
		delete(cs.byAddr, addr)
	}
	return errors.Join(errs...)
}

// To returns the open connection to addr, or nil if there is none.
func (cs *Conns) To(addr string) *Conn { return cs.byAddr[addr] }

// Drop closes and forgets the connection to an address. Call it when replies can no longer be matched to requests.
func (cs *Conns) Drop(addr string) {
	if conn := cs.byAddr[addr]; conn != nil {
		_ = conn.Close()
		delete(cs.byAddr, addr)
	}
}

// RoundTrip sends a request to addr and calls read to read the reply. After a failure, sent reports whether any part of
// the request may have arrived. A failure closes the connection, unless it is a timeout in [AwaitMessage].
func (cs *Conns) RoundTrip(
	ctx context.Context, addr string, deadline time.Time, request []byte, read func(in *bufio.Reader) error,
) (sent bool, err error) {
	conn := cs.byAddr[addr]
	if conn == nil || conn.bytesWritten == 0 {
		if conn, err = cs.connect(ctx, addr, deadline); err != nil {
			return false, err
		}
	}
	written := min(conn.bytesWritten, len(request))
	conn.bytesWritten = 0
	if err := conn.SetDeadline(deadline); err != nil {
		cs.Drop(addr)
		return written > 0, err
	}
	// Clear the deadline afterwards, or its timer would wake the process for an idle connection.
	defer conn.SetDeadline(time.Time{})
	if workload.Cancellable(ctx) {
		defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	}
	var n int
	switch {
	case written == len(request):
	case written == 0 && conn.lastRequestAnswered:
		n, err = conn.socket.sendRequest(request)
	default:
		n, err = conn.Write(request[written:])
	}
	if err != nil {
		cs.Drop(addr)
		return written+n > 0, err
	}
	err = read(conn.In)
	conn.lastRequestAnswered = err == nil
	_, conn.replyOverdue = errors.AsType[lateReplyError](err)
	if err != nil {
		if !conn.replyOverdue {
			cs.Drop(addr)
		}
		return true, &NoAnswerError{err}
	}
	if conn.In.Buffered()+len(conn.unreadBytes) > 0 { // The server sent more replies than there were requests.
		cs.Drop(addr)
	}
	conn.lastUsed = time.Now()
	return true, nil
}

// AwaitMessage waits for the first byte of a message. A read function passed to [Conns.RoundTrip] calls [AwaitMessage]
// if its protocol can skip late replies. The connection then survives a timeout, which spares a slow node a new
// handshake from every client.
func AwaitMessage(in *bufio.Reader) error {
	_, err := in.Peek(1)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return lateReplyError{err}
	}
	return err
}

// A lateReplyError is a timeout that occurred between messages, so the stream is still usable.
type lateReplyError struct{ error }

func (e lateReplyError) Unwrap() error { return e.error }

// A NoAnswerError reports a request that was sent and got no reply.
type NoAnswerError struct{ Err error }

func (e *NoAnswerError) Error() string { return "no answer: " + e.Err.Error() }
func (e *NoAnswerError) Unwrap() error { return e.Err }

// IsOpen implements [Opener].
func (cs *Conns) IsOpen(addr string) bool {
	conn := cs.byAddr[addr]
	if conn != nil && conn.replyOverdue {
		if IsRetransmitting(conn.Conn) || (isStale(conn.Conn) && !conn.hasLateReply()) {
			cs.Drop(addr)
			return false
		}
		return true
	}
	if conn == nil || time.Since(conn.lastUsed) <= idleCheckThreshold {
		return conn != nil
	}
	// The peer may have closed the idle connection. Detect that before sending, while a retry is still safe.
	if isStale(conn.Conn) && (cs.ReadUnsolicited == nil || !cs.ReadUnsolicited(conn) || isStale(conn.Conn)) {
		cs.Drop(addr)
		return false
	}
	conn.lastUsed = time.Now()
	return true
}

// IsStale reports whether the peer has closed an idle connection or has sent data on it. It does not block.
func IsStale(conn net.Conn) bool { return isStale(conn) }

// hasLateReply reports whether the connection has data to read, such as the reply to a request that timed out. It
// returns false if the peer has closed the connection. Call it only when the socket is readable.
func (c *Conn) hasLateReply() bool {
	return c.SetDeadline(time.Now().Add(idleCheckThreshold)) == nil && AwaitMessage(c.In) == nil
}

// Open implements [Opener].
func (cs *Conns) Open(ctx context.Context, addr string, deadline time.Time) error {
	_, err := cs.connect(ctx, addr, deadline)
	return err
}

// connect returns the connection to an address, opening it if necessary.
func (cs *Conns) connect(ctx context.Context, addr string, deadline time.Time) (*Conn, error) {
	if cs.IsOpen(addr) {
		return cs.byAddr[addr], nil
	}
	// Dial for only half of the remaining time, so that an unresponsive node leaves time to try the others.
	dial, cancel := context.WithTimeout(ctx, max(time.Until(deadline)/2, minDialTimeout))
	defer cancel()
	connect := cs.Connect
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	raw, err := connect(dial, "tcp", addr)
	if err != nil {
		return nil, err
	}
	conn := new(Conn)
	conn.SetConn(raw)
	conn.In = bufio.NewReader(connReader{conn})
	if cs.Handshake != nil {
		defer context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })()
		if err := errors.Join(conn.SetDeadline(deadline), cs.Handshake(conn)); err != nil {
			return nil, errors.Join(err, raw.Close())
		}
	}
	if cs.byAddr == nil {
		cs.byAddr = map[string]*Conn{}
	}
	cs.byAddr[addr] = conn
	conn.lastUsed = time.Now()
	return conn, nil
}
