package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"

	"brownout/internal/sys/netns"
	"brownout/internal/sys/tcpdiag"
)

// PowerOff cuts the node off like a machine without power, until its next [Node.Start]. No frame leaves the node: no
// data, no FIN or RST for the sockets of processes that are killed afterwards, and no reply from its kernel. Frames
// that it sent earlier still arrive. PowerOff does not kill the node's processes.
//
// Sockets with [netns.ProbeMark] are exempt. They belong to the probes of network faults, which measure a link whether
// or not the machine at its end has power.
func (n *Node) PowerOff() error {
	b := &n.sandbox
	b.powerMu.Lock()
	defer b.powerMu.Unlock()
	if b.poweredOff {
		return nil
	}
	if err := b.cluster.sw.SetMuted(n.index, true); err != nil {
		return fmt.Errorf("power off %s: %w", n.name, err)
	}
	b.cluster.proxies.stopAnsweringKeepalives(n.name)
	b.poweredOff = true
	return nil
}

// PowerOn ends a [Node.PowerOff]. The connections of the node's old processes no longer exist, so the node answers
// their next segment with RST, as a rebooted machine does.
func (n *Node) PowerOn() error {
	b := &n.sandbox
	b.powerMu.Lock()
	defer b.powerMu.Unlock()
	if !b.poweredOff {
		return nil
	}
	// Destroy the sockets while the node's frames are still dropped, because the kernel sends an RST for each.
	err := n.destroyOrphanedSockets()
	if err == nil && b.cluster.cfg.ResetClients {
		n.resetClientConnections()
	}
	if errors.Is(err, errors.ErrUnsupported) {
		b.cluster.setMechanism("power", "a node's closing sockets survive its power loss: "+err.Error())
		err = nil
	}
	if err == nil {
		err = b.cluster.sw.SetMuted(n.index, false)
	}
	if err != nil {
		return fmt.Errorf("power on %s: %w", n.name, err)
	}
	b.poweredOff = false
	if b.bootCtx != nil {
		b.cancelBoot()
		b.bootCtx = nil
	}
	return nil
}

// destroyOrphanedSockets destroys the TCP sockets that the kernel is still closing for processes that have exited.
// Those sockets would otherwise retransmit their queued data and their FIN.
func (n *Node) destroyOrphanedSockets() error {
	diag, err := tcpdiag.Open(n.NetNS())
	if err != nil {
		return err
	}
	defer diag.Close()
	conns, err := diag.ClosingConns()
	if err != nil {
		return err
	}
	var unsupported error // older kernels destroy sockets in all states but TIME_WAIT
	for _, c := range conns {
		switch err := diag.Destroy(c); {
		case errors.Is(err, errors.ErrUnsupported):
			unsupported = err
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	return unsupported
}

// resetClientConnections destroys the clients' connections to the node. A connection that cannot be destroyed times out
// as usual.
func (n *Node) resetClientConnections() {
	diag, err := tcpdiag.Open(n.sandbox.cluster.clientNS)
	if err != nil {
		return
	}
	defer diag.Close()
	conns, _ := diag.ActiveConns()
	for _, c := range conns {
		if c.Mark != netns.ProbeMark && slices.Contains(n.ReservedAddrs(), c.Remote.Addr().Unmap()) {
			_ = diag.Destroy(c)
		}
	}
}

// DialNode opens a TCP connection from the clients' namespace, for a probe that verifies a fault. If the node at addr
// reboots, the connection is closed, and a connection attempt in progress is repeated. Otherwise a probe that only
// waits for a reply would never notice that the node has lost the connection.
func (c *Cluster) DialNode(ctx context.Context, addr string) (net.Conn, error) {
	to, _ := netip.ParseAddrPort(addr) // Dial reports an invalid address
	i := slices.IndexFunc(c.allNodes, func(n *Node) bool { return slices.Contains(n.ReservedAddrs(), to.Addr()) })
	if i < 0 {
		return netns.Dial(ctx, c.clientNS, "tcp", addr)
	}
	for {
		boot := c.allNodes[i].sandbox.contextUntilReboot()
		if to.Addr().Is4() { // the node may have a new address
			addr = c.allNodes[i].Addr(int(to.Port()))
		}
		attempt, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(boot, cancel)
		conn, err := netns.Dial(attempt, c.clientNS, "tcp", addr)
		stop()
		cancel()
		if err == nil {
			return nodeConn{conn, context.AfterFunc(boot, func() { conn.Close() })}, nil
		}
		if boot.Err() == nil || ctx.Err() != nil {
			return nil, err
		}
	}
}

// A nodeConn is a connection that is closed when its node reboots.
type nodeConn struct {
	net.Conn
	stopWatchingReboot func() bool
}

func (c nodeConn) Close() error {
	c.stopWatchingReboot()
	return c.Conn.Close()
}

// contextUntilReboot returns a context that ends when the node is next powered on.
func (b *sandboxState) contextUntilReboot() context.Context {
	b.powerMu.Lock()
	defer b.powerMu.Unlock()
	if b.bootCtx == nil {
		b.bootCtx, b.cancelBoot = context.WithCancel(context.Background())
	}
	return b.bootCtx
}
