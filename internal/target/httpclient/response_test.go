package httpclient

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestBodyIsDecompressedAndBounded(t *testing.T) {
	const limit = 100
	compress := func(size int) []byte {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		z.Write(make([]byte, size))
		z.Close()
		return b.Bytes()
	}

	for _, tt := range []struct {
		name, encoding string
		body           []byte
		truncated      bool
	}{
		{"at the limit", "", make([]byte, limit), false},
		{"beyond it", "", make([]byte, 100*limit), true},
		{"compressed", "gzip", compress(limit), false},
		{"expands beyond the limit", "gzip", compress(100 * limit), true},
		{"damaged", "gzip", make([]byte, limit), true},
	} {
		head := &http.Response{
			Header: http.Header{"Content-Encoding": {tt.encoding}}, Body: io.NopCloser(bytes.NewReader(tt.body)),
		}
		r, err := readBody(head, limit)
		if err != nil || r.Truncated != tt.truncated || len(r.Body) < limit || len(r.Body) > limit+1 {
			t.Errorf("%s: %d bytes, truncated: %t, error %v", tt.name, len(r.Body), r.Truncated, err)
		}
	}
}

func TestResponseMatchesADescription(t *testing.T) {
	type match = plan.ReplyMatch
	for _, tt := range []struct {
		match  match
		status int
		body   string
		want   bool
	}{
		{match{Status: []string{"4xx"}}, 404, "", true},
		{match{Status: []string{"410"}}, 404, "", false},
		{match{Empty: true}, 200, "\n", true},
		{match{Empty: true}, 200, "0", false},
		{match{Empty: true}, 503, "", false},
		{match{Value: "*No results*"}, 200, "<p>\nNo results</p>", true},
		{match{Header: "x-saved"}, 200, "", true},
		{match{Header: "x-saved", Value: "no"}, 200, "no", false},
		{match{Header: "x-error", Empty: true}, 200, "text", true},
		{match{Field: "a.b"}, 200, `{"a":{"b":true}}`, true},
		{match{Field: "a.b"}, 200, `{"a":{"b":false}}`, false},
		{match{Field: "code", Value: "0"}, 200, `{"code":0}`, true},
		{match{Field: "errors", Empty: true}, 200, `{"errors":{}}`, true},
		{match{Field: "errors", Empty: true}, 200, `<html>`, false},
	} {
		r := Response{Status: tt.status, Header: http.Header{"X-Saved": {"yes"}}, Body: []byte(tt.body)}
		if r.Matches(tt.match, strings.Clone) != tt.want {
			t.Errorf("%+v", tt)
		}
	}
}

func FuzzPatternFitsItsSamples(f *testing.F) {
	f.Add(`{"a":[{"b":1}],"errors":[]}`, `{"a":null}`, 200)
	f.Add("/a/1?b=c", "<p>a", 303)
	f.Fuzz(func(t *testing.T, first, second string, status int) {
		var p Pattern
		var forms []Form
		for _, text := range []string{first, second} {
			form := Response{Status: status, Header: http.Header{"Location": {text}}, Body: []byte(text)}.Form(AllLevels)
			p = p.With(form)
			forms = append(forms, form)
		}

		for _, form := range forms {
			if !p.Fits(form) || p.Deviations(form) != nil {
				t.Errorf("%+v does not fit %+v", form, p)
			}
		}
	})
}
