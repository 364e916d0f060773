package httpproxy

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// A connection is a caller's connection together with the proxy's connection to the callee.
type connection struct {
	proxy    *Proxy
	probe    *Probe // nil unless the caller is a probe
	from, to netip.AddrPort
	source   Source
	caller   net.Conn
	// ctx ends when the connection is reset.
	ctx    context.Context
	cancel context.CancelFunc
}

// newConnection wraps an accepted connection. The caller holds p.mu.
func (p *Proxy) newConnection(caller net.Conn) *connection {
	c := &connection{proxy: p, caller: caller, from: addrPort(caller.RemoteAddr()), to: addrPort(caller.LocalAddr())}
	c.source = Source{Caller: p.cfg.NameOf(c.from.Addr()), Port: c.from.Port()}
	c.probe = p.probes[c.source]
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

func addrPort(a net.Addr) netip.AddrPort {
	parsed, _ := netip.ParseAddrPort(a.String())
	return parsed
}

// serve forwards the connection until both sides have closed it, or until it is reset.
func (c *connection) serve() {
	defer c.cancel()
	callee, err := c.dial()
	if err != nil {
		c.reset()
		return
	}
	stop := context.AfterFunc(c.ctx, func() { resetConn(callee) })
	defer func() {
		if c.ctx.Err() == nil && stop() {
			callee.Close()
			c.caller.Close()
		}
	}()
	fromCaller := watch(c.caller)
	fromCallee := watch(callee)
	select {
	case <-fromCaller.spoke:
	case <-fromCallee.spoke:
		// The server speaks first in protocols such as MySQL's, and it may in HTTP/2.
		if first, _ := fromCallee.in.Peek(fromCallee.in.Buffered()); !mayBeSettingsFrame(first) {
			c.relay(fromCaller, fromCallee)
			return
		}
	}
	<-fromCaller.spoke
	switch sniffNext(fromCaller.in) {
	case startsHTTP1:
		c.serveHTTP1(fromCaller, fromCallee)
	case startsHTTP2:
		c.serveHTTP2(fromCaller, fromCallee)
	case startsTLS:
		c.proxy.decide(c, c.newCall(TLS))
		c.relay(fromCaller, fromCallee)
	default:
		if fromCaller.in.Buffered() > 0 {
			c.proxy.decide(c, c.newCall(Other))
		}
		c.relay(fromCaller, fromCallee)
	}
}

func (c *connection) dial() (net.Conn, error) {
	if c.probe != nil {
		return c.probe.Connect(c.source, c.caller), nil
	}
	return c.proxy.cfg.Dial(c.ctx, c.from, c.to)
}

func (c *connection) newCall(p Protocol) Call {
	return Call{Caller: c.source.Caller, Port: int(c.to.Port()), Protocol: p}
}

// reset resets both sides of the connection.
func (c *connection) reset() {
	resetConn(c.caller)
	c.cancel()
}

func resetConn(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if the connection is closed already
	}
	conn.Close()
}

// sleep waits for d, and returns false if the connection is reset first.
func (c *connection) sleep(d time.Duration) bool {
	if d <= 0 {
		return true
	}
	select {
	case <-time.After(d):
		return true
	case <-c.ctx.Done():
		return false
	}
}

// finishTimeout is how long the proxy keeps a request running in the callee after the caller has given up on a reply
// that a rule delayed or is about to lose.
const finishTimeout = 10 * time.Second

// streamTime is how long the body of a reply may take before the proxy takes it for an endless stream.
const streamTime = time.Second

// drain calls discardBody, which reads a lost reply to its end. If the rule resets the connection, a stream cannot
// postpone that for ever.
func (c *connection) drain(rule Rule, discardBody func()) {
	if rule.Action == ResetReply {
		defer time.AfterFunc(streamTime, c.reset).Stop()
	}
	discardBody()
}

// relay copies the bytes of both directions until both have ended.
func (c *connection) relay(caller, callee *side) {
	var wg sync.WaitGroup
	wg.Go(func() { c.copyToEnd(callee, caller) })
	c.copyToEnd(caller, callee)
	wg.Wait()
}

// copyToEnd copies all that src still sends, and then passes on how it ended: with a FIN or with a reset.
func (c *connection) copyToEnd(dst *side, src io.Reader) {
	_, err := io.Copy(dst, src)
	switch tcp, isTCP := dst.Conn.(*net.TCPConn); {
	case err != nil:
		c.reset()
	case isTCP:
		_ = tcp.CloseWrite() // if the peer is gone, the other direction reports it
	default:
		dst.Close()
	}
}

// A side is one of the two connections, read through a buffer so that its first bytes can be inspected.
type side struct {
	net.Conn
	// spoke is closed once the peer has sent a byte or has gone. The buffer must not be used before.
	spoke chan struct{}
	in    *bufio.Reader
}

// bufferSize is the size of each read buffer. A connection whose first line is longer is forwarded unread.
const bufferSize = 16 << 10

func watch(conn net.Conn) *side {
	s := &side{Conn: conn, spoke: make(chan struct{}), in: bufio.NewReaderSize(&stickyReader{src: conn}, bufferSize)}
	go func() {
		_, _ = s.in.Peek(1) // the next read returns the error again
		close(s.spoke)
	}()
	return s
}

func (s *side) Read(b []byte) (int, error) {
	<-s.spoke
	return s.in.Read(b)
}

// A stickyReader repeats its first error, unless a deadline caused it. A socket reports a reset only once, and an
// ordinary end from then on.
type stickyReader struct {
	src io.Reader
	err error
}

func (r *stickyReader) Read(b []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}

	n, err := r.src.Read(b)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		r.err = err
	}
	return n, err
}
