package workload

import (
	"context"
	"net"
	"time"
)

// addressPollInterval is how often a connection checks whether its node's address has changed.
const addressPollInterval = 50 * time.Millisecond

// FollowAddresses returns a cluster whose Connect reaches each endpoint's node at the address that Nodes reports. The
// endpoints keep their addresses as identifiers, so clients keep their state and their other connections.
func (c Cluster) FollowAddresses() Cluster {
	connect := c.Connect
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	c.followsAddresses = c.Nodes != nil
	c.Connect = func(ctx context.Context, network, addr string) (net.Conn, error) {
		to := c.CurrentAddr(addr)
		moved := func() bool { return c.CurrentAddr(addr) != to }
		// Nothing responds at a node's old address, so neither a connection attempt nor an idle connection would fail
		// by itself after the node has moved.
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go onAddressChange(moved, func() bool { return ctx.Err() == nil }, cancel)
		conn, err := connect(ctx, network, to)
		if tcp, ok := conn.(*net.TCPConn); ok {
			go onAddressChange(moved, func() bool { return isOpen(tcp) }, func() {
				_ = tcp.CloseRead() // Only shut the connection down. The client that owns the connection closes it.
				_ = tcp.CloseWrite()
			})
		}
		return conn, err
	}
	return c
}

// onAddressChange calls onMoved once hasMoved returns true. It polls until then, or until isActive returns false.
func onAddressChange(hasMoved, isActive func() bool, onMoved func()) {
	for tick := time.Tick(addressPollInterval); isActive(); <-tick {
		if hasMoved() {
			onMoved()
			return
		}
	}
}

func isOpen(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	return err == nil && raw.Control(func(uintptr) {}) == nil
}

// CurrentAddr replaces an endpoint's host in addr with the current host of the endpoint's node.
func (c Cluster) CurrentAddr(addr string) string {
	if !c.followsAddresses {
		return addr
	}
	host, port, _ := net.SplitHostPort(addr) // an invalid address matches nothing
	for _, e := range c.Endpoints {
		if hostOf(e.Addr) != host {
			continue
		}
		for _, n := range c.Nodes() {
			if n.Name == e.Node && n.Addr != "" {
				return net.JoinHostPort(hostOf(n.Addr), port)
			}
		}
	}
	return addr
}

// EndpointAt returns the address of the endpoint that matches a host:port reported by a store. The host may be the
// node's current IP address or its name. EndpointAt returns "" for the old address of a node that has moved. An address
// that matches no endpoint is returned unchanged.
func (c Cluster) EndpointAt(reported string) string {
	for _, e := range c.Endpoints {
		_, port, _ := net.SplitHostPort(e.Addr)
		switch reported {
		case c.CurrentAddr(e.Addr), net.JoinHostPort(e.Node, port):
			return e.Addr
		case e.Addr:
			return ""
		}
	}
	return reported
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}
