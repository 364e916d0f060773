// Package httpload is the client for HTTP workloads.
//
// It writes requests and reads responses with net/http, on the connections of package client. It uses neither
// http.Transport nor http.Client, so it never resends a request, follows a redirect or uses a proxy.
package httpload

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// Protocol is the name under which the HTTP dialer is registered.
const Protocol = "http"

const (
	optionLoad = "http"
	// OptionProbe makes a client accept every status below 500. A probe only tests whether the application is serving,
	// and a correct application may reject a request that it has seen before.
	OptionProbe = "http_probe"
)

// maxHeaderBytes limits the size of a response's header. Bodies need no limit, because they are discarded as they
// arrive.
const maxHeaderBytes = 1 << 20

// Options returns the client options for a load.
func Options(load plan.HTTPLoad) map[string]string {
	text, _ := json.Marshal(load) // Marshaling plain data cannot fail.
	return map[string]string{optionLoad: string(text)}
}

// NewDialer returns the dialer of HTTP clients.
func NewDialer() *client.Dialer { return &client.Dialer{New: newCaller} }

// A caller keeps one HTTP/1.1 connection to each node.
type caller struct {
	client.Conns
	requests  map[history.Kind]plan.HTTPRequest
	hosts     map[string]string // the default Host header, by address
	isProbe   bool
	access    *access.Access
	dialPlain access.DialFunc // connects without TLS
	out       bytes.Buffer
	in        bufio.Reader
}

func newCaller(to workload.Cluster) (client.Caller, error) {
	var load plan.HTTPLoad
	if err := json.Unmarshal([]byte(to.Options[optionLoad]), &load); err != nil {
		return nil, fmt.Errorf("read the HTTP requests: %w", err)
	}
	c := &caller{
		Conns:     client.Conns{Connect: dialFuncFor(load, to)},
		access:    to.Access,
		dialPlain: to.Connect,
		requests:  map[history.Kind]plan.HTTPRequest{},
		hosts:     map[string]string{},
		isProbe:   to.Options[OptionProbe] != "",
	}
	for _, r := range load.Requests {
		c.requests[history.Kind(r.Name)] = r
	}
	for _, e := range to.Endpoints {
		_, port, _ := net.SplitHostPort(e.Addr)
		c.hosts[e.Addr] = net.JoinHostPort(e.Node, port)
	}
	return c, nil
}

// Supports implements [client.ExtendedCaller].
func (c *caller) Supports(kind history.Kind) bool {
	_, ok := c.requests[kind]
	return ok
}

// Call implements [client.Caller]. It returns when the whole body of the response has arrived.
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, op history.Request) client.Attempt {
	planned := c.requests[op.Kind]
	status, failed := c.send(ctx, addr, deadline, planned, op)
	if failed.Err != nil {
		return failed
	}
	return c.attemptForStatus(planned, status)
}

// send sends one request and returns the status of the response. If there is no response, it returns a failed attempt
// instead.
func (c *caller) send(
	ctx context.Context, addr string, deadline time.Time, planned plan.HTTPRequest, op history.Request,
) (status int, failed client.Attempt) {
	req, err := newRequest(planned, c.hosts[addr], op)
	if err != nil {
		return 0, client.Attempt{Result: client.Refused, Err: err}
	}
	c.access.Authorize(req)
	c.out.Reset()
	if err := req.Write(&c.out); err != nil {
		return 0, client.Attempt{Result: client.Refused, Err: err}
	}
	var resp *http.Response
	sent, err := c.RoundTrip(ctx, addr, deadline, c.out.Bytes(), func(in *bufio.Reader) (err error) {
		resp, err = c.readResponse(in, req)
		return err
	})
	if err != nil {
		return 0, client.NoReplyAttempt(sent, err)
	}
	if req.Close || resp.Close || resp.StatusCode == http.StatusSwitchingProtocols || c.in.Buffered() > 0 {
		c.Drop(addr)
	}
	return resp.StatusCode, client.Attempt{}
}

// readResponse skips interim responses, such as 103 Early Hints, and discards the body of the final one.
func (c *caller) readResponse(in io.Reader, req *http.Request) (*http.Response, error) {
	limited := &io.LimitedReader{R: in, N: maxHeaderBytes}
	c.in.Reset(limited)
	for {
		resp, err := http.ReadResponse(&c.in, req)
		if err != nil {
			return nil, err
		}
		if resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			limited.N = 1 << 62
			_, err := io.Copy(io.Discard, resp.Body)
			return resp, err
		}
	}
}

// attemptForStatus converts a response status to an Attempt. It never returns [client.NotApplied], because the client
// would then send the request again.
func (c *caller) attemptForStatus(r plan.HTTPRequest, status int) client.Attempt {
	if acceptsStatus(r, status) || (c.isProbe && status < http.StatusInternalServerError) {
		data := history.Data(`{"status":` + strconv.Itoa(status) + "}")
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: data}}
	}
	a := client.Attempt{
		Result: client.OutcomeUnknown,
		Err:    fmt.Errorf("%s: HTTP %d %s", r.Name, status, http.StatusText(status)),
	}
	// Only reads and 4xx responses certainly had no effect. After any other status, such as a proxy's 504, the
	// application may have done the work.
	if isRead(r) || status/100 == 4 {
		a.Result = client.Refused
	}
	return a
}
