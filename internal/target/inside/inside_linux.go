// Package inside queries a node from within its own network namespace, so that network faults do not interfere.
package inside

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/escape/secret"
	"brownout/internal/sys/access"
	"brownout/internal/sys/netns"
)

// QueryTimeout is the timeout of a query. A query needs a timeout because the node may be frozen.
const QueryTimeout = 500 * time.Millisecond

// Dial opens a connection to an address in the node's own namespace. It replaces an earlier IPv4 address of the node
// with the current one, so that a client that reconnects automatically still reaches the node.
func Dial(ctx context.Context, n *cluster.Node, addr string) (net.Conn, error) {
	to, _ := netip.ParseAddrPort(addr) // netns.Dial reports an invalid address.
	if to.Addr().Is4() && slices.Contains(n.ReservedAddrs(), to.Addr()) {
		addr = n.Addr(int(to.Port()))
	}
	return netns.Dial(ctx, n.NetNS(), "tcp", addr)
}

// Dialer returns a function that calls [Dial] for the node n.
func Dialer(n *cluster.Node) access.DialFunc {
	return func(ctx context.Context, _, addr string) (net.Conn, error) { return Dial(ctx, n, addr) }
}

// HTTPClient is a client with keep-alive connections to each node. The zero value is ready for concurrent use.
type HTTPClient struct {
	mu      sync.Mutex
	clients map[string]*http.Client // keyed by node name
}

// A StatusError reports an HTTP response with a status other than 200.
type StatusError struct {
	URL  string
	Code int
	Text string
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("GET %s: %d %s: %s", e.URL, e.Code, http.StatusText(e.Code), secret.MaskAndTruncate(e.Text, 200))
}

// Get returns the response body for url, whose host must be an IP address. It uses the node's credentials and TLS
// settings.
func (h *HTTPClient) Get(ctx context.Context, n *cluster.Node, url string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	n.Access().Authorize(req)
	resp, err := h.client(n).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, fmt.Errorf("GET %s: %w", url, err)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, &StatusError{url, resp.StatusCode, string(b)}
	}
	return b, nil
}

func (h *HTTPClient) client(n *cluster.Node) *http.Client {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, ok := h.clients[n.Name()]
	if !ok {
		c = &http.Client{Transport: newTransport(n.Access().DialAny(Dialer(n)))}
		if h.clients == nil {
			h.clients = map[string]*http.Client{}
		}
		h.clients[n.Name()] = c
	}
	return c
}
