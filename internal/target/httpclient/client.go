// Package httpclient is the HTTP/1.1 exchange that the HTTP load and the key-value APIs share. It also tells what a
// response looks like, by a scenario's description ([Response.Matches]) or by earlier responses ([Pattern]).
//
// It uses neither http.Transport nor http.Client, so it never resends a request, follows a redirect or uses a proxy.
package httpclient

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"math"
	"net/http"
	"time"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

// Limits of a response.
const (
	maxHeaderBytes = 1 << 20
	// ShortBody is enough of a body to tell its form, and to quote it.
	ShortBody = 64 << 10
)

// A Client keeps at most one connection to each node.
type Client struct {
	client.Conns
	out bytes.Buffer
	in  bufio.Reader
}

// New returns a client that opens its connections with dial.
func New(dial access.DialFunc) *Client { return &Client{Conns: client.Conns{Connect: dial}} }

// ConnectsOnDemand implements [client.OnDemandOpener].
func (*Client) ConnectsOnDemand() bool { return true }

// Exchange sends a request once, and returns when the whole response has arrived. It keeps at most maxBody bytes of the
// body. After an error, sent reports whether any part of the request may have arrived.
func (c *Client) Exchange(
	ctx context.Context, addr string, deadline time.Time, req *http.Request, maxBody int64,
) (resp Response, sent bool, err error) {
	if req.Header.Values("User-Agent") == nil {
		req.Header.Set("User-Agent", "brownout")
	}
	c.out.Reset()
	if err := req.Write(&c.out); err != nil {
		return Response{}, false, err
	}

	var head *http.Response
	sent, err = c.RoundTrip(ctx, addr, deadline, c.out.Bytes(), func(in *bufio.Reader) (err error) {
		if head, err = c.readHeader(in, req); err == nil {
			resp, err = readBody(head, maxBody)
		}
		return err
	})
	if err != nil {
		return Response{}, sent, err
	}

	if !isReusable(req, head) || c.in.Buffered() > 0 {
		c.Drop(addr)
	}
	return resp, true, nil
}

// readHeader skips interim responses, such as 103 Early Hints, and returns the final one.
func (c *Client) readHeader(in io.Reader, req *http.Request) (*http.Response, error) {
	limited := &io.LimitedReader{R: in, N: maxHeaderBytes}
	c.in.Reset(limited)
	for {
		head, err := http.ReadResponse(&c.in, req)
		if err != nil {
			return nil, err
		}
		if head.StatusCode >= http.StatusOK || head.StatusCode == http.StatusSwitchingProtocols {
			limited.N = math.MaxInt64
			return head, nil
		}
	}
}

// isReusable reports whether the connection can carry another request.
func isReusable(req *http.Request, head *http.Response) bool {
	// A server that refuses a request before it has read the body may close the connection without announcing that.
	refusedBody := req.ContentLength > 0 && head.StatusCode >= http.StatusBadRequest
	isClosing := req.Close || head.Close
	return !isClosing && !refusedBody && head.StatusCode != http.StatusSwitchingProtocols
}
