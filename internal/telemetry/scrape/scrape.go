// Package scrape reads Prometheus endpoints.
package scrape

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"brownout/internal/escape/secret"
	"brownout/internal/run"
	"brownout/internal/sys/access"
)

// maxResponseBytes is the maximum size of a scrape's response.
const maxResponseBytes = 16 << 20

// An Endpoint is the Prometheus URL of one node. Only one goroutine may use it.
type Endpoint struct {
	Access *access.Access // provides the credentials for requests; may be nil

	url    string
	client http.Client
	body   bytes.Buffer
}

// NewEndpoint returns an endpoint for url. It opens all its connections with dial, including the connections for
// redirects.
func NewEndpoint(url string, dial func(context.Context) (net.Conn, error)) *Endpoint {
	return &Endpoint{url: url, client: http.Client{Transport: &http.Transport{
		DialContext:        func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
		IdleConnTimeout:    30 * time.Second,
		DisableCompression: true, // compression would cost the node CPU time
	}}}
}

// Get returns the endpoint's response in the Prometheus text format. The result is valid until the next call.
func (e *Endpoint) Get(ctx context.Context) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, e.url, nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "text/plain;version=0.0.4,*/*;q=0.1")
	e.Access.Authorize(req)
	resp, err := e.client.Do(req)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return nil, wrapped.Err
	} else if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	e.body.Reset()
	n, err := e.body.ReadFrom(io.LimitReader(resp.Body, maxResponseBytes+1))
	switch {
	case resp.StatusCode == http.StatusUnauthorized:
		return nil, e.Access.LoginRefused(req.Host, "HTTP status "+resp.Status)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("HTTP status %d %s", resp.StatusCode, http.StatusText(resp.StatusCode))
	case n > maxResponseBytes:
		return nil, fmt.Errorf("the response is larger than %d MiB", maxResponseBytes>>20)
	}
	return e.body.Bytes(), err
}

// Close closes idle connections.
func (e *Endpoint) Close() { e.client.CloseIdleConnections() }

// Parse parses the Prometheus text format and returns its finite values, keyed by [run.SeriesName]. keep selects
// metrics by the name at the start of their lines.
func Parse(text []byte, keep func(metric []byte) bool) (map[string]float64, error) {
	// TYPE lines are dropped, because the parser then returns each bucket and quantile as a series, as Prometheus
	// stores them. Dropped lines become blank, so that errors have the right line number.
	var samples []byte
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if len(line) > 0 && line[0] != '#' && keep(metricNameOf(line)) {
			samples = append(samples, line...)
		}
		samples = append(samples, '\n')
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(samples))
	if err != nil {
		return nil, fmt.Errorf("not in the Prometheus text format: %.200s", err)
	}
	values := map[string]float64{}
	labels := map[string]string{}
	for name, family := range families {
		for _, m := range family.GetMetric() {
			clear(labels)
			for _, l := range m.GetLabel() {
				labels[escapeName(l.GetName())] = secret.MaskLabel(l.GetName(), l.GetValue())
			}
			if x := m.GetUntyped().GetValue(); !math.IsNaN(x) && !math.IsInf(x, 0) {
				values[run.SeriesName(escapeName(name), labels)] = x
			}
		}
	}
	return values, nil
}

// escapeName replaces the special characters of a quoted name by underscores, as Prometheus does for clients without
// UTF-8.
func escapeName(name string) string { return model.EscapeName(name, model.UnderscoreEscaping) }

func metricNameOf(line []byte) []byte {
	for i, c := range line {
		if c == '{' || c == ' ' || c == '\t' {
			return line[:i]
		}
	}
	return line
}
