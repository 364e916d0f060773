// Package otlp writes traces in OpenTelemetry's JSON format and sends them to a collector over OTLP/HTTP.
package otlp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"time"

	"brownout/internal/analysis/trace"
)

// TracesPerBatch is the number of request traces to send in one HTTP request, which makes a body of about 3 MB. By
// default a collector rejects bodies above 20 MiB.
const TracesPerBatch = 500

// Write writes batches of traces as one JSON document.
func Write(w io.Writer, parts iter.Seq[trace.OTLP]) error {
	if _, err := io.WriteString(w, `{"resourceSpans":[`); err != nil {
		return err
	}
	prefix := ""
	for part := range parts {
		for _, r := range part.ResourceSpans {
			b, err := json.Marshal(r)
			if err != nil {
				return err
			}
			if _, err := fmt.Fprintf(w, "%s\n%s", prefix, b); err != nil {
				return err
			}
			prefix = ","
		}
	}
	_, err := fmt.Fprintln(w, "\n]}")
	return err
}

// Send posts batches of traces, in order, to the collector at the URL to. It returns an error if the collector rejects
// any span.
func Send(ctx context.Context, progress io.Writer, to string, parts iter.Seq[trace.OTLP]) error {
	var sent, refused int64
	size := 0
	why := ""
	for part := range parts {
		body, err := json.Marshal(part)
		if err != nil {
			return err
		}
		n, message, err := postBatch(ctx, to, body)
		if err != nil {
			if sent > 0 {
				err = fmt.Errorf("%w (after %d spans)", err, sent)
			}
			return err
		}
		sent += int64(part.NumSpans())
		refused += n
		size += len(body)
		why = cmp.Or(why, message)
	}
	switch {
	case refused > 0:
		return fmt.Errorf("%s rejected %d of %d spans: %s", to, refused, sent, why)
	case why != "":
		fmt.Fprintf(progress, "%s accepted all spans with a warning: %s\n", to, why)
	}
	fmt.Fprintf(progress, "%d spans sent to %s, %d bytes\n", sent, to, size)
	return nil
}

// postBatch sends one request to a collector and returns how many spans the collector rejected, and its message.
func postBatch(ctx context.Context, to string, body []byte) (refused int64, why string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(to, "/")+"/v1/traces",
		bytes.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, "", fmt.Errorf("send traces: %w", err)
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	if resp.StatusCode/100 != 2 {
		return 0, "", fmt.Errorf("send traces to %s: %s: %.500s", to, resp.Status, response)
	}
	if err != nil {
		return 0, "", fmt.Errorf("read the response of %s: %w", to, err)
	}
	refused, why = parsePartialSuccess(response)
	return refused, why, nil
}

// parsePartialSuccess returns how many spans a successful response reports as rejected, and the response's message,
// which may be only a warning. See ExportTracePartialSuccess in opentelemetry-proto.
func parsePartialSuccess(response []byte) (refused int64, why string) {
	var a struct {
		Partial struct {
			// The specification has a JSON string here, but some collectors write a number.
			Rejected json.RawMessage `json:"rejectedSpans"`
			Message  string          `json:"errorMessage"`
		} `json:"partialSuccess"`
	}
	if json.Unmarshal(response, &a) != nil {
		return 0, "" // An empty or unrecognized response reports no rejections.
	}
	n, err := json.Number(strings.Trim(string(a.Partial.Rejected), `"`)).Int64()
	if err != nil {
		n = 0
	}
	if n > 0 && a.Partial.Message == "" {
		return n, "no reason given"
	}
	return n, a.Partial.Message
}
