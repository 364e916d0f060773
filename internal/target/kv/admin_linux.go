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

// get makes an occasional request to an admin socket; frequent ones use an asker.
func get(ctx context.Context, socket, path string, into any) error {
	return request(ctx, socket, http.MethodGet, path, nil, into)
}

// post sends an operator's request. A request that the node finds invalid returns a [cluster.Rejection].
func post(ctx context.Context, socket, path string, body any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	if deadline, ok := ctx.Deadline(); ok {
		path += fmt.Sprintf("?timeout=%dms", time.Until(deadline).Milliseconds())
	}
	return request(ctx, socket, http.MethodPost, path, b, new(struct{}))
}

func request(ctx context.Context, socket, method, path string, body []byte, into any) error {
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
	_ = reply.Decode(&failure) // without a message, the status is the message
	if resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusNotImplemented {
		return &cluster.Rejection{Message: failure.Error}
	}
	return fmt.Errorf("%s %s: %s", method, req.URL.Path, failure.Error)
}
