package program

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/sys/tcpdiag"
)

// A portDiagnoser explains why a node refuses connections. Nodes are polled hundreds of times per second, so it caches
// the kernel's list of listening sockets.
type portDiagnoser struct {
	mu            sync.Mutex
	listeners     map[string]listenerSnapshot // the cached listening sockets, keyed by node name
	acceptedPorts map[nodePort]bool           // ports that have accepted a connection, and so are configured correctly
}

const listenersMaxAge = 500 * time.Millisecond

type listenerSnapshot struct {
	addrs   []netip.AddrPort
	takenAt time.Time
}

type nodePort struct {
	node string
	port int
}

// recordAccepted records that a node has accepted a connection on port.
func (p *portDiagnoser) recordAccepted(node string, port int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.acceptedPorts == nil {
		p.acceptedPorts = map[nodePort]bool{}
	}
	p.acceptedPorts[nodePort{node, port}] = true
}

// explainConnectError adds the addresses on which the node listens to the error of a failed connection. It returns err
// unchanged if the port has ever accepted a connection.
func (p *portDiagnoser) explainConnectError(err error, n *cluster.Node, port int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.acceptedPorts[nodePort{n.Name(), port}] {
		return err
	}
	l := p.listeners[n.Name()]
	if time.Since(l.takenAt) >= listenersMaxAge {
		l = listenerSnapshot{takenAt: time.Now()}
		if s, err := tcpdiag.Open(n.NetNS()); err == nil { // The explanation is optional, so ignore errors.
			l.addrs, _ = s.ListeningAddrs()
			_ = s.Close()
		}
		if p.listeners == nil {
			p.listeners = map[string]listenerSnapshot{}
		}
		p.listeners[n.Name()] = l
	}
	return withListenHint(err, l.addrs, port)
}

// withListenHint adds the addresses on which a program listens to err, with a hint on how to correct the scenario.
func withListenHint(err error, addrs []netip.AddrPort, port int) error {
	if len(addrs) == 0 {
		return err
	}
	var names []string
	hint := "if it has finished starting, set target.port, or ready.tcp if you use it, to its port"
	for _, a := range slices.Compact(slices.SortedFunc(slices.Values(addrs), netip.AddrPort.Compare)) {
		names = append(names, a.String())
		if int(a.Port()) == port {
			hint = "make it listen on {ip} or 0.0.0.0"
		}
	}
	return &cluster.HintError{
		Err: fmt.Errorf("%w; the program listens on %s", err, strings.Join(names, ", ")), Hint: hint,
	}
}
