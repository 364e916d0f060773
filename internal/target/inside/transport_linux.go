package inside

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"

	"brownout/internal/sys/access"
	"brownout/internal/target/httpclient"
)

// maxBodyBytes limits how much of a response body is kept.
const maxBodyBytes = 16 << 20

// A transport is an [http.RoundTripper] that exchanges a request on its caller's goroutine. [http.Transport] passes
// each request between three goroutines, which costs more CPU time than the exchange itself.
type transport struct {
	dial access.DialFunc

	mu   sync.Mutex
	idle map[string][]*httpclient.Client // by address; only clients whose last request was answered
}

func newTransport(dial access.DialFunc) *transport {
	return &transport{dial: dial, idle: map[string][]*httpclient.Client{}}
}

// RoundTrip implements [http.RoundTripper]. The request must be safe to repeat, and its context must have a deadline.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	deadline, _ := ctx.Deadline()
	addr := net.JoinHostPort(req.URL.Hostname(), cmp.Or(req.URL.Port(), req.URL.Scheme)) // A redirect may name no port.
	client := t.takeClient(addr)
	// The client would connect for only half of the time, to leave the rest for other nodes.
	client.Connect = func(_ context.Context, network, addr string) (net.Conn, error) {
		return t.dial(ctx, network, addr)
	}

	isReused := client.IsOpen(addr)
	resp, _, err := client.Exchange(ctx, addr, deadline, req, maxBodyBytes)
	if errors.Is(err, os.ErrDeadlineExceeded) { // That is also how a cancellation ends the exchange.
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	if err != nil && isReused { // The server may have closed the connection at the same moment.
		return t.RoundTrip(req)
	}
	if err != nil {
		return nil, err
	}

	t.putIdle(addr, client)
	return &http.Response{
		StatusCode: resp.Status, Header: resp.Header, Body: io.NopCloser(bytes.NewReader(resp.Body)), Request: req,
	}, nil
}

// takeClient returns the most recently used idle client for an address, or a new one.
func (t *transport) takeClient(addr string) *httpclient.Client {
	t.mu.Lock()
	defer t.mu.Unlock()

	idle := t.idle[addr]
	if len(idle) == 0 {
		return new(httpclient.Client)
	}
	t.idle[addr] = idle[:len(idle)-1]
	return idle[len(idle)-1]
}

func (t *transport) putIdle(addr string, client *httpclient.Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.idle[addr] = append(t.idle[addr], client)
}
