package httpproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"brownout/internal/clock"
)

// A connection is a caller's connection together with the proxy's connection to the callee.
type connection struct {
	proxy      *Proxy
	probe      *Probe // nil unless the caller is a probe
	from, to   netip.AddrPort
	source     Source
	caller     net.Conn
	calleeConn atomic.Pointer[net.TCPConn] // nil until it is connected, and for a probe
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
		if c.ctx.Err() != nil || isCalleeUnreachable(err) {
			c.reset()
		} else {
			c.fail(fmt.Errorf("connect to the callee: %w", err))
		}
		return
	}
	if tcp, ok := callee.(*net.TCPConn); ok {
		c.calleeConn.Store(tcp)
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

// isCalleeUnreachable reports whether the caller could not have connected without the proxy either.
func isCalleeUnreachable(dialErr error) bool {
	errno, _ := errors.AsType[syscall.Errno](dialErr)
	return slices.Contains([]syscall.Errno{
		syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.ETIMEDOUT, syscall.EHOSTUNREACH, syscall.ENETUNREACH,
		syscall.ECONNABORTED, // a fault has destroyed the socket
	}, errno)
}

func (c *connection) newCall(p Protocol) Call {
	return Call{Caller: c.source.Caller, Port: int(c.to.Port()), Protocol: p}
}

// reset resets both sides of the connection.
func (c *connection) reset() {
	resetConn(c.caller)
	c.cancel()
}

// fail resets the connection because of an error of the proxy itself.
func (c *connection) fail(err error) {
	if c.probe == nil {
		c.proxy.countError(err)
	}
	c.reset()
}

func resetConn(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // fails only if the connection is closed already
	}
	conn.Close()
}

// sleep waits for d, and returns false if the connection is reset first.
func (c *connection) sleep(d time.Duration) bool {
	return d <= 0 || clock.Sleep(c.ctx, d)
}

// finishTimeout is how long the proxy keeps a request running in the callee after the caller has given up on a reply
// that a rule delayed or is about to lose.
const finishTimeout = 10 * time.Second

// streamTime is how long the body of a reply may take before the proxy takes it for an endless stream.
const streamTime = time.Second

// relay copies the bytes of both directions until both have ended.
func (c *connection) relay(caller, callee *side) {
	var wg sync.WaitGroup
	wg.Go(func() { c.copyToEnd(callee, caller, caller) })
	c.copyToEnd(caller, callee, callee)
	wg.Wait()
}

// copyToEnd copies rest, which is all that src still sends, and then passes on how src ended: with a FIN or a reset.
func (c *connection) copyToEnd(dst, src *side, rest io.Reader) {
	_, err := io.Copy(dst, rest)
	if err == nil {
		dst.closeWrite()
	}
	src.markDrained()
	if err == nil {
		return
	}

	// A server may refuse an upload and close. Its reply must arrive before the reset.
	if dst.writeFailed.Load() {
		select {
		case <-dst.drained:
		case <-c.ctx.Done():
		case <-time.After(streamTime):
		}
	}
	c.reset()
}
