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

// ports says where a program listens that does not listen where its scenario says. Nodes are asked hundreds of times a
// second whether they are ready, so it remembers the kernel's answer for a while.
type ports struct {
	mu   sync.Mutex
	said map[string]hint // by node
}

const hintEvery = 500 * time.Millisecond

type hint struct {
	text string
	at   time.Time
}

// instead returns what to add to the error that a node refuses connections at a port; "" if it listens nowhere.
func (p *ports) instead(n *cluster.Node, port int) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if h := p.said[n.Name()]; time.Since(h.at) < hintEvery {
		return h.text
	}
	var addrs []netip.AddrPort
	if s, err := tcpdiag.Open(n.NetNS()); err == nil { // without it the error is as true
		addrs, _ = s.Listening()
		_ = s.Close()
	}
	if p.said == nil {
		p.said = map[string]hint{}
	}
	p.said[n.Name()] = hint{elsewhere(addrs, port), time.Now()}
	return p.said[n.Name()].text
}

// elsewhere says what is wrong with a program that listens at these addresses, and what helps.
func elsewhere(addrs []netip.AddrPort, port int) string {
	if len(addrs) == 0 {
		return ""
	}
	slices.SortFunc(addrs, netip.AddrPort.Compare)
	var words []string
	cure := "set target.port, or ready.tcp if you use it, to its port"
	for _, a := range slices.Compact(addrs) {
		words = append(words, a.String())
		if int(a.Port()) == port {
			cure = "make it listen on {ip} or 0.0.0.0"
		}
	}
	return fmt.Sprintf(" (the program listens on %s: %s)", strings.Join(words, ", "), cure)
}
