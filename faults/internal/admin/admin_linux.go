// Package admin requests faults through a target's admin socket, and requests them again after a restart.
package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"brownout/cluster"
)

// A Client calls a node's admin socket. Every call opens a new connection, since the node may have restarted.
type Client struct{ httpClient http.Client }

// ErrNoSocket means that the node has no admin socket.
var ErrNoSocket = errors.New("no admin socket")

// A StatusError is an HTTP reply other than 200 OK.
type StatusError struct {
	Code int
	text string
}

func (e *StatusError) Error() string { return fmt.Sprintf("%d: %s", e.Code, e.text) }

// NewClient returns a client for a node's admin socket.
func NewClient(n *cluster.Node) *Client {
	return &Client{http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			c, err := d.DialContext(ctx, "unix", n.Admin())
			if errors.Is(err, fs.ErrNotExist) {
				err = fmt.Errorf("%w: %w", ErrNoSocket, err)
			}
			return c, err
		},
	}}}
}

// Call sends in as JSON and decodes the reply into out; either may be nil. A *string receives the raw reply.
func (c *Client) Call(ctx context.Context, method, path string, in, out any) error {
	var body io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return err
	}
	resp, err := c.httpClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	const maxReplyBytes = 16 << 20
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxReplyBytes))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return &StatusError{resp.StatusCode, strings.TrimSpace(string(b))}
	}
	switch out := out.(type) {
	case nil:
		return nil
	case *string:
		*out = string(b)
		return nil
	default:
		return json.Unmarshal(b, out)
	}
}

// GCStats are the GC cycles and pauses that a Go runtime reports.
type GCStats struct {
	Cycles int64
	pauses []gcPause // the pauses of the last 256 cycles, latest first
}

// A gcPause is the stop-the-world time of one GC cycle.
type gcPause struct {
	end    time.Time
	length time.Duration
}

// GCStats reads runtime.MemStats from the heap profile of net/http/pprof, so the numbers come from the Go runtime and
// not from the target's own code.
func (c *Client) GCStats(ctx context.Context) (GCStats, error) {
	var text string
	if err := c.Call(ctx, http.MethodGet, "/debug/pprof/heap?debug=1", nil, &text); err != nil {
		return GCStats{}, err
	}
	return parseGCStats(text)
}

func parseGCStats(text string) (GCStats, error) {
	var stats GCStats
	var ends, lengths []int64
	found := 0
	for line := range strings.Lines(text) {
		name, value, ok := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "# "), " = ")
		if !ok {
			continue
		}
		var err error
		switch name {
		case "NumGC":
			stats.Cycles, err = strconv.ParseInt(value, 10, 64)
		case "PauseNs":
			lengths, err = parseInts(value)
		case "PauseEnd":
			ends, err = parseInts(value)
		default:
			continue
		}
		if err != nil {
			return GCStats{}, fmt.Errorf("parse %s: %w", name, err)
		}
		found++
	}
	if found != 3 || len(ends) == 0 || len(ends) != len(lengths) {
		return GCStats{}, errors.New("parse heap profile: no GC pause statistics")
	}
	n := int64(len(lengths)) // the lists are ring buffers; cycle i (counted from 1) is at index (i-1) mod n
	for i := stats.Cycles; i > max(0, stats.Cycles-n); i-- {
		at := (i - 1) % n
		stats.pauses = append(stats.pauses, gcPause{time.Unix(0, ends[at]), time.Duration(lengths[at])})
	}
	return stats, nil
}

func parseInts(s string) ([]int64, error) {
	var out []int64
	for _, f := range strings.Fields(strings.Trim(s, "[]")) {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return nil, err
		}
		out = append(out, n)
	}
	return out, nil
}

// Since returns the GC pauses of at least minLength that happened after an earlier snapshot of the statistics.
func (g GCStats) Since(before GCStats, minLength time.Duration) (out []time.Duration) {
	newCycles := g.Cycles - before.Cycles
	if newCycles < 0 { // the node has restarted, so all cycles are new
		newCycles = g.Cycles
	}
	for i, p := range g.pauses {
		if int64(i) >= newCycles {
			break
		}
		if p.length >= minLength {
			out = append(out, p.length)
		}
	}
	return out
}
