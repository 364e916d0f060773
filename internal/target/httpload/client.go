// Package httpload is the client for HTTP workloads.
//
// It writes requests and reads responses with net/http, on the connections of package client. It uses neither
// http.Transport nor http.Client, so it never resends a request, follows a redirect or uses a proxy.
package httpload

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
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
	// OptionAllFields makes a client record the top-level JSON fields of the reply to each write, for the scenario's
	// checks. Otherwise it records only the fields that the read-backs name.
	OptionAllFields = "http_all_fields"
)

// Limits of a response. A body may be larger than maxKeptBodyBytes, because the rest is discarded as it arrives.
const (
	maxHeaderBytes   = 1 << 20
	maxKeptBodyBytes = 8 << 20
)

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
	requests   map[history.Kind]plan.HTTPRequest
	hosts      map[string]string // the default Host header, by address
	isProbe    bool
	allFields  bool                      // see [OptionAllFields]
	replyPaths map[history.Kind][]string // the fields of its reply that each request's read-backs name
	access     *access.Access
	dialPlain  access.DialFunc // connects without TLS
	out        bytes.Buffer
	in         bufio.Reader
}

// A response is the part of an HTTP response that the caller uses.
type response struct {
	status    int
	injected  bool   // a fault made the response up; see [plan.InjectedHeader]
	location  string // the header Location
	body      []byte // empty unless the body was requested
	truncated bool   // body holds only the start
}

func newCaller(to workload.Cluster) (client.Caller, error) {
	var load plan.HTTPLoad
	if err := json.Unmarshal([]byte(to.Options[optionLoad]), &load); err != nil {
		return nil, fmt.Errorf("read the HTTP requests: %w", err)
	}
	c := &caller{
		Conns:      client.Conns{Connect: dialFuncFor(load, to)},
		access:     to.Access,
		dialPlain:  to.Connect,
		requests:   map[history.Kind]plan.HTTPRequest{},
		hosts:      map[string]string{},
		isProbe:    to.Options[OptionProbe] != "",
		allFields:  to.Options[OptionAllFields] != "",
		replyPaths: map[history.Kind][]string{},
	}
	for _, r := range load.Requests {
		name := history.Kind(r.Name)
		c.requests[name] = r
		for _, v := range r.Verify {
			c.replyPaths[name] = append(c.replyPaths[name], v.ReplyFields()...)
		}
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

// Call implements [client.Caller]. It returns when the whole body of the response has arrived. A request with a payload
// is a read-back.
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, op history.Request) client.Attempt {
	if op.Data != "" {
		return c.readBack(ctx, addr, deadline, op)
	}
	planned := c.requests[op.Kind]
	keepBody := c.replyPaths[op.Kind] != nil || (c.allFields && !isRead(planned))
	resp, failed := c.send(ctx, addr, deadline, planned, op, keepBody)
	if failed.Err != nil {
		return failed
	}
	return c.attemptFor(planned, resp)
}

// send sends one request and returns the response. If there is no response, it returns a failed attempt instead.
func (c *caller) send(
	ctx context.Context, addr string, deadline time.Time, planned plan.HTTPRequest, op history.Request, keepBody bool,
) (out response, failed client.Attempt) {
	req, err := newRequest(planned, c.hosts[addr], op)
	if err != nil {
		return out, client.Attempt{Result: client.Refused, Err: err}
	}
	c.access.Authorize(req)
	c.out.Reset()
	if err := req.Write(&c.out); err != nil {
		return out, client.Attempt{Result: client.Refused, Err: err}
	}
	var resp *http.Response
	sent, err := c.RoundTrip(ctx, addr, deadline, c.out.Bytes(), func(in *bufio.Reader) (err error) {
		if resp, err = c.readHeader(in, req); err == nil {
			out, err = readBody(resp, keepBody)
		}
		return err
	})
	if err != nil {
		return response{}, client.NoReplyAttempt(sent, err)
	}
	if req.Close || resp.Close || resp.StatusCode == http.StatusSwitchingProtocols || c.in.Buffered() > 0 {
		c.Drop(addr)
	}
	return out, client.Attempt{}
}

// readHeader skips interim responses, such as 103 Early Hints, and returns the final one.
func (c *caller) readHeader(in io.Reader, req *http.Request) (*http.Response, error) {
	limited := &io.LimitedReader{R: in, N: maxHeaderBytes}
	c.in.Reset(limited)
	for {
		resp, err := http.ReadResponse(&c.in, req)
		if err != nil {
			return nil, err
		}
		if resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			limited.N = 1 << 62
			return resp, nil
		}
	}
}

// readBody reads a response to its end. It discards the body unless keep is set.
func readBody(resp *http.Response, keep bool) (out response, err error) {
	out = response{
		status: resp.StatusCode, injected: len(resp.Header.Values(plan.InjectedHeader)) > 0,
		location: resp.Header.Get("Location"),
	}
	if keep {
		if out.body, err = io.ReadAll(io.LimitReader(resp.Body, maxKeptBodyBytes)); err != nil {
			return out, err
		}
	}
	discarded, err := io.Copy(io.Discard, resp.Body)
	out.truncated = discarded > 0
	if keep && resp.Header.Get("Content-Encoding") == "gzip" {
		out.decompress()
	}
	return out, err
}

// decompress replaces a gzip body with its content. A damaged body stays as it is.
func (r *response) decompress() {
	z, err := gzip.NewReader(bytes.NewReader(r.body))
	if err != nil {
		return
	}
	if body, err := io.ReadAll(io.LimitReader(z, maxKeptBodyBytes+1)); err == nil {
		r.body = body
		r.truncated = len(body) > maxKeptBodyBytes
	}
}

// attemptFor converts a response to an Attempt. It never returns [client.NotApplied], because the client would then
// send the request again.
func (c *caller) attemptFor(r plan.HTTPRequest, resp response) client.Attempt {
	status := resp.status
	a := client.Attempt{Result: client.OutcomeUnknown}
	switch {
	case resp.injected:
		a.Err = fmt.Errorf("%s: %w", r.Name, injectedError(status))
	case matchesStatus(r.Status, status) || (c.isProbe && status < http.StatusInternalServerError):
		reply := payload.HTTPReply{Status: status}
		paths := c.replyPaths[history.Kind(r.Name)]
		if len(resp.body) > 0 {
			reply.Fields = replyFields(resp.body, paths, c.allFields)
		}
		if slices.Contains(paths, idField) {
			reply.Fields = withIDFromLocation(reply.Fields, resp.location)
		}
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: payload.Encode(reply)}}
	default:
		a.Err = fmt.Errorf("%s: HTTP %d %s", r.Name, status, http.StatusText(status))
	}
	// Only reads and the application's own 4xx responses certainly had no effect. After any other status, such as a
	// proxy's 504, the application may have done the work.
	if isRead(r) || (status/100 == 4 && !resp.injected) {
		a.Result = client.Refused
	}
	return a
}

// injectedError returns the error for a response that a fault made up.
func injectedError(status int) error { return fmt.Errorf("HTTP %d, %w", status, workload.ErrInjected) }
