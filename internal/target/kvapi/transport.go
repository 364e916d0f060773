package kvapi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// Limits of one response.
const (
	maxHeaderBytes = 1 << 20
	maxBodyBytes   = 128 << 20
	maxQuotedBytes = 100 // of a body in an error
)

// A transport exchanges requests and responses. It uses no http.Transport, which would resend requests and use a proxy.
type transport struct {
	client.Conns
	access    *access.Access
	dialPlain access.DialFunc // connects without TLS
	out       bytes.Buffer
	in        bufio.Reader
}

// A response is an HTTP response with its whole body.
type response struct {
	status int
	header http.Header
	body   []byte
}

func newTransport(to workload.Cluster) *transport {
	conns := client.Conns{Connect: to.Access.Dial(to.Connect)}
	return &transport{Conns: conns, access: to.Access, dialPlain: to.Connect}
}

// exchange sends a request once. If no response of the store arrives, it returns nil and the result of the step.
func (t *transport) exchange(ctx context.Context, to destination, req *http.Request) (*response, result) {
	req.Header.Set("User-Agent", "brownout")
	t.out.Reset()
	if err := req.Write(&t.out); err != nil {
		return nil, result{class: classRejected, err: err}
	}
	var resp *response
	var reusable bool
	sent, err := t.RoundTrip(ctx, to.addr, to.deadline, t.out.Bytes(), func(in *bufio.Reader) (err error) {
		resp, reusable, err = t.readResponse(in, req)
		return err
	})
	switch {
	case err != nil && sent:
		return nil, result{class: classNoResponse, err: err}
	case err != nil:
		return nil, result{class: classUnsent, err: err}
	case !reusable:
		t.Drop(to.addr)
	}
	if len(resp.header.Values(plan.InjectedHeader)) > 0 {
		return nil, result{err: fmt.Errorf("HTTP %d, injected by a fault", resp.status)}
	}
	return resp, result{}
}

// readResponse reads the final response to a request. reusable is false if the connection must be closed.
func (t *transport) readResponse(in io.Reader, req *http.Request) (_ *response, reusable bool, _ error) {
	limited := &io.LimitedReader{R: in, N: maxHeaderBytes}
	t.in.Reset(limited)
	resp, err := http.ReadResponse(&t.in, req)
	for err == nil && resp.StatusCode < http.StatusOK { // an interim response, such as 103 Early Hints
		resp, err = http.ReadResponse(&t.in, req)
	}
	if err != nil {
		return nil, false, err
	}
	limited.N = maxBodyBytes
	body, err := io.ReadAll(resp.Body)
	endsAtClose := resp.ContentLength < 0 && resp.TransferEncoding == nil
	switch {
	case limited.N <= 0:
		return nil, false, fmt.Errorf("%w: the body exceeds %d MiB", history.ErrUnreadable, maxBodyBytes>>20)
	case err != nil:
		return nil, false, err
	case endsAtClose && len(body) == 0 && req.Method == http.MethodGet && resp.StatusCode == http.StatusOK:
		// A server that is killed after it has sent the header must not appear to hold an empty value.
		return nil, false, errors.New("the connection closed before the body of the response")
	}
	// A server that refuses a request before it has read the body may close the connection without announcing that.
	refusedBody := req.ContentLength > 0 && resp.StatusCode >= http.StatusMultipleChoices
	reusable = !req.Close && !resp.Close && !refusedBody && t.in.Buffered() == 0
	return &response{resp.StatusCode, resp.Header, body}, reusable, nil
}

// describe returns the status of the response and the start of its body, for an error.
func (r *response) describe() string {
	text := fmt.Sprintf("HTTP %d %s", r.status, http.StatusText(r.status))
	if body := strings.TrimSpace(string(r.body[:min(len(r.body), 1<<16)])); body != "" {
		text += ": " + secret.MaskAndTruncate(body, maxQuotedBytes)
	}
	return text
}
