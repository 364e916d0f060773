package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/run"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/httpproxy"
	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/tcpdiag"
)

// The proxy connects to its node from the caller's IP address, so that the node sees no difference. It uses source ports
// below those that any caller picks, and a routing rule keeps the node's replies to these ports inside the node.
const (
	firstProxyPort = 10000
	lastProxyPort  = 16383
)

// proxies holds the proxies in front of a cluster's nodes. Each runs in this process, with its sockets in its node's
// network namespace. Link faults therefore affect the connection from a caller to the proxy as they would affect a
// connection to the node.
type proxies struct {
	mu     sync.Mutex
	byNode map[*Node]*nodeProxy
}

// A nodeProxy is the proxy in front of one node.
type nodeProxy struct {
	*httpproxy.Proxy
	node     *Node
	netlink  *link.Conn // in the node's namespace
	device   int        // the index of the node's network device
	diverted []uint16   // the ports that the proxy gets; guarded by proxies.mu

	mu         sync.Mutex      // guards the fields below
	routed     map[uint16]bool // the ports whose replies to the proxy stay inside the node
	portsTried int             // the number of source ports that the proxy has used or skipped
}

// Proxy returns the proxy that handles the connections from other nodes and from the client to a TCP port of the node.
// If [Config.ProxyPorts] did not list the port, the first call resets the port's open connections, so that their callers
// connect again through the proxy.
func (n *Node) Proxy(port int) (*httpproxy.Proxy, error) {
	p, isNew, err := n.divertToProxy(uint16(port))
	if err == nil && isNew {
		err = n.resetDirectConnections(uint16(port))
	}
	if err != nil {
		return nil, fmt.Errorf("put a proxy in front of %s:%d: %w", n.name, port, err)
	}
	return p.Proxy, nil
}

// SetProxyRules replaces the rules of the node's proxy for the requests of one caller. It does nothing if the node has
// no proxy.
func (n *Node) SetProxyRules(caller string, rules []httpproxy.Rule) {
	if p := n.sandbox.cluster.proxies.all()[n]; p != nil {
		p.SetRules(caller, rules)
	}
}

// ClientPort returns the port on which the node serves clients, or 0 if it has none.
func (n *Node) ClientPort() int {
	if s, ok := n.Target().(Server); ok {
		return s.ClientPort()
	}
	return 0
}

// startPlannedProxy starts the proxy that the cluster's configuration asks for, if any. It leaves it to the faults'
// provider to report a host that does not support the proxy.
func (n *Node) startPlannedProxy() error {
	cfg := &n.sandbox.cluster.cfg
	var ports []int
	for _, port := range cfg.ProxyPorts[n.name] {
		if port := cmp.Or(port, n.ClientPort()); port != 0 {
			ports = append(ports, port)
		}
	}
	if cfg.ProxyAllPorts {
		ports = []int{0}
	}
	for _, port := range ports {
		if _, _, err := n.divertToProxy(uint16(port)); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return fmt.Errorf("start the proxy of %s: %w", n.name, err)
		}
	}
	return nil
}

// divertToProxy starts the node's proxy if necessary, and hands it the new connections to a port. isNew is false if the
// proxy had that port already.
func (n *Node) divertToProxy(port uint16) (p *nodeProxy, isNew bool, err error) {
	c := n.sandbox.cluster
	c.proxies.mu.Lock()
	defer c.proxies.mu.Unlock()
	p = c.proxies.byNode[n]
	if p == nil {
		if p, err = n.startProxy(); err != nil {
			return nil, false, err
		}
		if c.proxies.byNode == nil {
			c.proxies.byNode = map[*Node]*nodeProxy{}
		}
		c.proxies.byNode[n] = p
	}
	if slices.Contains(p.diverted, port) || slices.Contains(p.diverted, 0) {
		return p, false, nil
	}
	ports := append(slices.Clone(p.diverted), port)
	selected := ports
	if port == 0 {
		selected = nil
	} else if err := p.routeReplies(port); err != nil {
		return nil, false, err
	}
	if err := bpf.Divert(p.netlink, p.device, selected, netns.ProxyAddr); err != nil {
		return nil, false, err
	}
	p.diverted = ports
	return p, true, nil
}

func (n *Node) startProxy() (*nodeProxy, error) {
	c := n.sandbox.cluster
	if err := bpf.ProbeDivert(); err != nil {
		return nil, err
	}
	if !c.sw.HasEBPF() {
		return nil, fmt.Errorf("the switch runs without eBPF: %w", errors.ErrUnsupported)
	}
	// The kernel gives a SYN that meets a socket in TIME_WAIT to the node's own listener, past the proxy.
	if err := link.SetSysctls(n.NetNS(), link.SysctlSetting{Path: "ipv4/tcp_max_tw_buckets", Value: "0"}); err != nil {
		return nil, err
	}
	var listener net.Listener
	err := netns.Do(n.NetNS(), func() (err error) {
		config := net.ListenConfig{KeepAlive: -1}
		config.SetMultipathTCP(false)
		listener, err = config.Listen(context.Background(), "tcp4", netns.ProxyAddr.String())
		return err
	})
	if err != nil {
		return nil, err
	}
	p := &nodeProxy{node: n, routed: map[uint16]bool{}}
	p.netlink, p.device = c.sw.Device(n.index)
	p.Proxy = httpproxy.Serve(listener,
		httpproxy.Config{Dial: p.dial, NameOf: c.endpointAt, Report: p.report, Seed: c.cfg.Seed, Name: n.name})
	return p, nil
}

func (p *nodeProxy) report(a httpproxy.Activity) {
	d := run.ProxyData{Delayed: a.Delayed, Failed: a.Failed, Lost: a.Lost, Errors: a.Errors, FirstError: a.FirstError}
	if a.Errors > 0 {
		d.FirstErrorAgeNS = int64(time.Since(a.FirstErrorAt))
	}
	p.node.emit(run.Event{Type: run.ProxyReport, Data: run.Pack(d)})
}

// endpointAt returns the name of the node that has an address, or else [ClientName].
func (c *Cluster) endpointAt(addr netip.Addr) string {
	for _, n := range c.allNodes {
		if slices.Contains(n.ReservedAddrs(), addr) {
			return n.name
		}
	}
	return ClientName
}

func (p *nodeProxy) routeReplies(port uint16) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.routed[port] {
		return nil
	}
	err := p.netlink.DeliverLocally(port, firstProxyPort, lastProxyPort)
	p.routed[port] = err == nil
	return err
}

// dial connects to the node in the caller's name.
func (p *nodeProxy) dial(ctx context.Context, caller, callee netip.AddrPort) (conn net.Conn, err error) {
	if err := p.routeReplies(callee.Port()); err != nil {
		return nil, err
	}
	const numPorts = lastProxyPort - firstProxyPort + 1
	err = netns.Do(p.node.NetNS(), func() (err error) {
		for range numPorts {
			p.mu.Lock()
			source := netip.AddrPortFrom(caller.Addr(), uint16(firstProxyPort+p.portsTried%numPorts))
			p.portsTried++
			p.mu.Unlock()
			dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(source), KeepAlive: -1, Control: makeTransparent}
			conn, err = dialer.DialContext(ctx, "tcp4", callee.String())
			if !errors.Is(err, unix.EADDRINUSE) && !errors.Is(err, unix.EADDRNOTAVAIL) {
				return err
			}
		}
		return fmt.Errorf("all %d source ports are in use: %w", numPorts, err)
	})
	return conn, err
}

// makeTransparent lets a socket use an address of another namespace, and a port that the node may want to listen on.
func makeTransparent(_, _ string, c syscall.RawConn) error {
	var setErr error
	err := c.Control(func(fd uintptr) {
		setErr = cmp.Or(unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TRANSPARENT, 1),
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1))
	})
	return cmp.Or(err, setErr)
}

// resetDirectConnections resets the connections that other endpoints have to a port of the node.
func (n *Node) resetDirectConnections(port uint16) error {
	diag, err := tcpdiag.Open(n.NetNS())
	if err != nil {
		return err
	}
	defer diag.Close()
	conns, err := diag.ActiveConns()
	if err != nil {
		return err
	}
	resets := 0
	for _, c := range conns {
		remote := c.Remote.Addr().Unmap()
		if c.Local.Port() != port || c.Mark == netns.ProbeMark || remote.IsLoopback() ||
			slices.Contains(n.ReservedAddrs(), remote) {
			continue
		}
		if err := diag.Destroy(c); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		resets++
	}
	if resets > 0 {
		n.emit(run.Event{Type: run.Note, Text: fmt.Sprintf(
			"%s:%d now has a proxy for faults on requests; its open connections (%d) were reset", n.name, port, resets)})
	}
	return nil
}

// resetProxyConnections ends the connections that the proxy still holds for the node's previous process, such as those
// that wait for a dropped reply.
func (n *Node) resetProxyConnections() {
	if p := n.sandbox.cluster.proxies.all()[n]; p != nil {
		p.ResetConnections()
	}
}

// Calls returns the HTTP and gRPC calls that the nodes' proxies have seen since [Cluster.ForgetCalls], and all their
// TLS connections.
func (c *Cluster) Calls() []run.Call {
	calls := []run.Call{}
	for n, p := range c.proxies.all() {
		for call, count := range httpproxy.Summarize(p.Calls()) {
			recorded := run.Call{
				From: call.Caller, To: n.name, Port: call.Port, Protocol: string(call.Protocol),
				Method: call.Method, Path: call.Path, Count: count,
			}
			if call.Protocol == httpproxy.GRPC {
				recorded.Method = call.Path
				recorded.Path = ""
			}
			if call.Protocol != httpproxy.Other {
				calls = append(calls, recorded)
			}
		}
	}
	slices.SortFunc(calls, func(a, b run.Call) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To), cmp.Compare(a.Port, b.Port),
			cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method))
	})
	return calls
}

// ForgetCalls removes the requests so far from the result of [Cluster.Calls].
func (c *Cluster) ForgetCalls() {
	for _, p := range c.proxies.all() {
		p.ForgetRequests()
	}
}

func (ps *proxies) all() map[*Node]*nodeProxy {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return maps.Clone(ps.byNode)
}

func (ps *proxies) close() error {
	var errs []error
	for _, p := range ps.all() {
		errs = append(errs, p.Close())
	}
	return errors.Join(errs...)
}

// stopAnsweringKeepalives keeps the proxies from answering TCP keepalives in the name of a caller that has lost power.
// A callee's data still passes, so that the caller can answer it with a reset after its reboot.
func (ps *proxies) stopAnsweringKeepalives(caller string) {
	for _, p := range ps.all() {
		for _, conn := range p.CalleeConns(caller) {
			dropBareACKs(conn)
		}
	}
}

// dropBareACKs makes a socket ignore the segments without data, FIN or RST. It does nothing to a closed socket.
func dropBareACKs(conn *net.TCPConn) {
	const headerLengthOffset, flagsOffset, fin, rst = 12, 13, 0x01, 0x04
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, K: fin | rst, Jt: 7},
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: headerLengthOffset},
		{Code: unix.BPF_ALU | unix.BPF_RSH | unix.BPF_K, K: 4},
		{Code: unix.BPF_ALU | unix.BPF_MUL | unix.BPF_K, K: 4},
		{Code: unix.BPF_MISC | unix.BPF_TAX},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_LEN},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_X, Jt: 1}, // the segment is longer than its header
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
		{Code: unix.BPF_RET | unix.BPF_K, K: math.MaxUint32},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}

	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			// Without the filter, the callee merely takes its caller for alive.
			_ = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
		})
	}
}

// LongestWaits returns the longest time that a node has waited for a dropped reply to each call, in the order in which
// the waits began. Times count from zero. anyWaiting reports whether a node still waits. The load's clients do not count.
func (c *Cluster) LongestWaits(zero time.Time) (waits []run.Wait, anyWaiting bool) {
	waits = []run.Wait{}
	isFromNode := func(m httpproxy.Match) bool { return m.Caller != ClientName }
	for n, p := range c.proxies.all() {
		longest, waiting := p.LongestWaits()
		anyWaiting = anyWaiting || slices.ContainsFunc(waiting, isFromNode)
		for m, w := range longest {
			if isFromNode(m) {
				waits = append(waits, recordedWait(n.name, m, w, zero))
			}
		}
	}
	slices.SortFunc(waits, func(a, b run.Wait) int { return cmp.Compare(a.Since, b.Since) })
	return waits, anyWaiting
}

// recordedWait converts the waits for one call, of which the first is the longest.
func recordedWait(callee string, m httpproxy.Match, waits []httpproxy.Wait, zero time.Time) run.Wait {
	offset := func(t time.Time) int64 { return int64(t.Sub(zero)) }
	recorded := run.Wait{
		From: m.Caller, To: callee, Port: m.Port, Method: m.Method, Path: m.Path,
		Since: offset(waits[0].Since), Until: offset(waits[0].Until), CutShort: !waits[0].GaveUp,
	}

	for _, w := range waits[1:] {
		if w.GaveUp {
			recorded.Shorter = append(recorded.Shorter, run.Span{Start: offset(w.Since), End: offset(w.Until)})
		}
	}
	return recorded
}
