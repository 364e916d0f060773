// Package httpload is the client for HTTP workloads.
package httpload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/target/httpclient"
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

// maxKeptBodyBytes limits the body of a response whose fields are needed. The rest is discarded as it arrives.
const maxKeptBodyBytes = 8 << 20

// Options returns the client options for a load.
func Options(load plan.HTTPLoad) map[string]string {
	text, _ := json.Marshal(load) // Marshaling plain data cannot fail.
	return map[string]string{optionLoad: string(text)}
}

// NewDialer returns the dialer of HTTP clients.
func NewDialer() *client.Dialer { return &client.Dialer{New: newCaller} }

// A caller keeps one HTTP/1.1 connection to each node.
type caller struct {
	*httpclient.Client
	requests   map[history.Kind]plan.HTTPRequest
	hosts      map[string]string // the default Host header, by address
	isProbe    bool
	allFields  bool                      // see [OptionAllFields]
	replyPaths map[history.Kind][]string // the fields of its reply that each request's read-backs name
	access     *access.Access
	dialPlain  access.DialFunc // connects without TLS
	patterns   *patterns
}

func newCaller(to workload.Cluster) (client.Caller, error) {
	var load plan.HTTPLoad
	if err := json.Unmarshal([]byte(to.Options[optionLoad]), &load); err != nil {
		return nil, fmt.Errorf("read the HTTP requests: %w", err)
	}
	c := &caller{
		Client:     httpclient.New(dialFuncFor(load, to)),
		patterns:   patternsOf(to.Shared),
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
// is a test write or a read-back.
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, op history.Request) client.Attempt {
	if op.Data != "" && op.Data != payload.TestWrite {
		return c.readBack(ctx, addr, deadline, op)
	}

	planned := c.requests[op.Kind]
	needsFields := !isRead(planned) || planned.Success != nil
	resp, failed := c.send(ctx, addr, deadline, planned, op, needsFields)
	if failed.Err != nil {
		return failed
	}

	reply, err := c.interpret(planned, op, resp)
	if err == nil {
		return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: payload.Encode(reply)}}
	}

	// An application may do the work and then send any status, so only a read-back refutes a request that has one.
	// Neither result lets the client send the request again.
	claimsRefusal := resp.Status/100 == 4 && !resp.IsInjected()
	if isRead(planned) || (claimsRefusal && planned.Verify == nil) {
		return client.Attempt{Result: client.Refused, Err: err}
	}
	return client.Attempt{Result: client.OutcomeUnknown, Err: err}
}

// send sends one request and returns the response. If there is no response, it returns a failed attempt instead.
func (c *caller) send(
	ctx context.Context, addr string, deadline time.Time, planned plan.HTTPRequest, op history.Request, keepBody bool,
) (resp httpclient.Response, failed client.Attempt) {
	req, err := newRequest(planned, c.hosts[addr], op)
	if err != nil {
		return resp, client.Attempt{Result: client.Refused, Err: err}
	}
	c.access.Authorize(req)

	maxBody := int64(httpclient.ShortBody)
	if keepBody {
		maxBody = maxKeptBodyBytes
	}
	resp, sent, err := c.Exchange(ctx, addr, deadline, req, maxBody)
	if err != nil {
		return resp, client.NoReplyAttempt(sent, err)
	}
	return resp, client.Attempt{}
}

// interpret returns what the history records of a successful response, or the error for any other.
func (c *caller) interpret(
	r plan.HTTPRequest, op history.Request, resp httpclient.Response,
) (reply payload.HTTPReply, err error) {
	reply.Status = resp.Status
	switch {
	case resp.IsInjected():
		return reply, fmt.Errorf("%s: %w", r.Name, injectedError(resp.Status))
	case c.isProbe && resp.Status < http.StatusInternalServerError:
		return reply, nil
	case !resp.HasStatus(r.Status) && op.Data == payload.TestWrite:
		return reply, errors.New(resp.Describe())
	case !resp.HasStatus(r.Status): // The result groups errors by their text, so leave the body out.
		return reply, fmt.Errorf("%s: HTTP %d %s", r.Name, resp.Status, http.StatusText(resp.Status))
	case resp.Status >= http.StatusBadRequest: // a refusal that the scenario accepts
		return reply, nil
	}

	if r.Success == nil {
		reply.Wording, err = c.patterns.checkReply(r, op, resp)
	} else if !resp.Matches(*r.Success, func(text string) string { return Expand(text, op) }) {
		err = fmt.Errorf("%s: the reply does not match success: %s", r.Name, resp.Describe())
	}
	if reply.Wording != 0 || op.Data == payload.TestWrite {
		reply.Quote = resp.Describe()
	}

	paths := c.replyPaths[op.Kind]
	if paths != nil || (c.allFields && !isRead(r)) {
		reply.Fields = replyFields(resp.Body, paths, c.allFields)
	}
	if slices.Contains(paths, idField) {
		reply.Fields = withIDFromLocation(reply.Fields, resp.Header.Get("Location"))
	}
	return reply, err
}

// injectedError returns the error for a response that a fault made up.
func injectedError(status int) error { return fmt.Errorf("HTTP %d, %w", status, workload.ErrInjected) }
