package otlp

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/trace"
	"brownout/internal/history"
)

// TestSendReportsRejectedSpans sends two batches of two spans each to collectors that accept all, some or none of the
// spans.
func TestSendReportsRejectedSpans(t *testing.T) {
	story := &trace.RequestTrace{Op: history.Op{Kind: history.Put, Key: "k", Outcome: history.OK, Return: 9}, Node: "n1", Stages: []trace.Stage{{Name: "apply", Node: "n1", End: 9}}}
	doc := trace.NewOTLP("r", time.Unix(1, 0), []*trace.RequestTrace{story})
	parts := slices.Values([]trace.OTLP{doc, doc})
	var file bytes.Buffer
	var whole trace.OTLP
	if err := errors.Join(Write(&file, parts), json.Unmarshal(file.Bytes(), &whole)); err != nil ||
		whole.NumSpans() != 4 {
		t.Errorf("%d spans in the file, %v", whole.NumSpans(), err)
	}
	for _, tt := range []struct {
		name     string
		status   int
		response string
		err      string // expected part of the error; "" for no error
		progress string
	}{
		{"collector accepts all spans", 200, `{}`, "", "4 spans sent"},
		{"empty response body", 200, ``, "", "4 spans sent"},
		{"empty partialSuccess object", 200, `{"partialSuccess":{}}`, "", "4 spans sent"},
		{
			"collector rejects some spans", 200, `{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}`,
			"rejected 2 of 4 spans: too old", "",
		},
		{
			"rejected count is a JSON number", 200, `{"partialSuccess":{"rejectedSpans":2}}`,
			"rejected 4 of 4 spans: no reason given", "",
		},
		{"collector accepts all spans with a warning", 200, `{"partialSuccess":{"rejectedSpans":"0","errorMessage":"use gzip"}}`, "", "warning: use gzip"},
		{"collector returns HTTP 503", 503, `come back later`, "503 Service Unavailable: come back later", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := 0
			collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				var part trace.OTLP
				if err := json.NewDecoder(r.Body).Decode(&part); err != nil || r.URL.Path != "/v1/traces" {
					t.Errorf("%s: %v", r.URL, err)
				}
				got += part.NumSpans()
				w.WriteHeader(tt.status)
				_, _ = io.WriteString(w, tt.response)
			}))
			defer collector.Close()
			var progress bytes.Buffer
			err := Send(t.Context(), &progress, collector.URL+"/", parts)
			if (err == nil) != (tt.err == "") || (err != nil && !strings.Contains(err.Error(), tt.err)) ||
				!strings.Contains(progress.String(), tt.progress) {
				t.Errorf("send = %v, said %q; want %q and %q", err, progress.String(), tt.err, tt.progress)
			}
			if got != 4 && tt.status == 200 {
				t.Errorf("%d spans arrived", got)
			}
		})
	}
}
