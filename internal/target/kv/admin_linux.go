package kv

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"brownout/cluster"
)

// adminGet sends a GET request to an admin socket on a new connection. Frequent requests use the persistent connection
// of a [kvserver.Asker] instead.
func adminGet(ctx context.Context, socket, path string, into any) error {
	return adminRequest(ctx, socket, http.MethodGet, path, nil, into)
}

// adminPost sends an operator's request to an admin socket. It returns a [cluster.Rejection] if the node rejects the
// request as invalid or unsupported.
func adminPost(ctx context.Context, socket, path string, body any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	if deadline, ok := ctx.Deadline(); ok {
		path += fmt.Sprintf("?timeout=%dms", time.Until(deadline).Milliseconds())
	}
	return adminRequest(ctx, socket, http.MethodPost, path, b, new(struct{}))
}

func adminRequest(ctx context.Context, socket, method, path string, body []byte, into any) error {
	req, err := http.NewRequestWithContext(ctx, method, "http://kvserver"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return fmt.Errorf("%s %s%s: %w", method, socket, req.URL.Path, err)
	}
	defer resp.Body.Close()
	reply := json.NewDecoder(io.LimitReader(resp.Body, 1<<20))
	if resp.StatusCode == http.StatusOK {
		if err := reply.Decode(into); err != nil {
			return fmt.Errorf("%s %s%s: %w", method, socket, req.URL.Path, err)
		}
		return nil
	}
	failure := struct{ Error string }{resp.Status}
	_ = reply.Decode(&failure) // If the body has no message, the HTTP status serves as the message.
	if resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusNotImplemented {
		return &cluster.Rejection{Message: failure.Error}
	}
	return fmt.Errorf("%s %s: %s", method, req.URL.Path, failure.Error)
}
