package scrape

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/run"
)

type values = map[string]float64

const sampleResponse = `# HELP jobs_total Jobs.
# TYPE jobs_total counter
jobs_total{queue="a\"b",code="200"} 7 1700000000000
# TYPE wait_seconds histogram
wait_seconds_bucket{le="0.5"} 1
wait_seconds_bucket{le="+Inf"} 2
wait_seconds_sum 1.25
wait_seconds_count 2
# TYPE gc_seconds summary
gc_seconds{quantile="0.5"} 1e-3
gc_seconds{quantile="0.99"} NaN
up 0
# EOF`

func TestFirstScrapeRecordsAllSelectedSeries(t *testing.T) {
	histogram := values{
		`wait_seconds_bucket{le="0.5"}`: 1, `wait_seconds_bucket{le="+Inf"}`: 2,
		"wait_seconds_sum": 1.25, "wait_seconds_count": 2,
	}
	for _, tt := range []struct {
		recorder Recorder
		want     values
	}{
		{Recorder{Keep: []string{"wait_seconds"}}, histogram},
		{Recorder{Keep: []string{"j*", "up"}}, values{`jobs_total{code="200",queue="a\"b"}`: 7, "exported_up": 0}},
		{Recorder{Keep: []string{"x"}, Required: []string{"gc_seconds"}}, values{`gc_seconds{quantile="0.5"}`: 0.001}},
	} {
		tt.want[run.ScrapeUp], tt.want[run.ScrapeHasAllSeries] = 1, 1
		got, err := tt.recorder.Sample([]byte(sampleResponse))
		if diff := cmp.Diff(tt.want, got); err != nil || diff != "" {
			t.Errorf("keep %v: %v\n%s", tt.recorder.Keep, err, diff)
		}
	}
}

func TestUnchangedSeriesAreOmittedAndFilledInOnRead(t *testing.T) {
	var r Recorder
	var file strings.Builder
	stored := 0
	for i, text := range []string{"a 1\nb 2\n", "a 1\nb 3\n", "", "a 1\nb 3\n", "b 3\n", "b 3\n"} {
		sample := values{run.ScrapeUp: 0} // a failed scrape
		if text != "" {
			sample, _ = r.Sample([]byte(text))
		}
		stored += len(sample) - int(sample[run.ScrapeHasAllSeries]) - 1
		line := run.Sample{T: int64(i), Node: "n1", Source: run.PrometheusSource, Values: sample}
		if err := json.NewEncoder(&file).Encode(line); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	err := run.EachFilledValue(fstest.MapFS{run.TelemetryFile: {Data: []byte(file.String())}},
		func(_, name string) bool { return name != run.ScrapeUp },
		func(v run.Value) { got = append(got, fmt.Sprint(v.T, ":", v.Name, "=", v.V)) })
	const want = "0:a=1 0:b=2 1:a=1 1:b=3 3:a=1 3:b=3 4:b=3 5:b=3"
	if strings.Join(got, " ") != want || stored != 4 || err != nil {
		t.Errorf("read %v, %v from %d stored values; want %s from 4", got, err, stored, want)
	}
}

func TestMetricsBeyondSeriesLimitAreDroppedUnlessRequired(t *testing.T) {
	text := func(n int) (b []byte) {
		for i := range n {
			b = fmt.Appendf(b, "big{id=\"%d\"} 1\n", i)
		}
		return append(b, "small 1\n"...)
	}
	var all Recorder
	if got, err := all.Sample(text(MaxSeries)); err != nil || got["small"] != 1 || all.DroppedSeries != MaxSeries {
		t.Errorf("%d values, %d dropped, %v; want only the small metric", len(got), all.DroppedSeries, err)
	}
	required := Recorder{Required: []string{"big"}}
	if _, err := required.Sample(text(MaxSeries)); err != nil || required.DroppedSeries != 0 {
		t.Errorf("a required metric: %d dropped, %v", required.DroppedSeries, err)
	}
	if _, err := required.Sample(text(2 * MaxSeries)); err == nil {
		t.Error("a part of a required metric was recorded as if it were the whole")
	}
}

func TestFailedScrapeReportsHTTPStatusOrParseErrorLine(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, "# a page\n<html>\n")
	}))
	defer server.Close()
	dial := func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}
	for path, want := range map[string]string{"/metric": "HTTP status 404", "/": "error in line 2"} {
		e := NewEndpoint(server.URL+path, dial)
		text, err := e.Get(t.Context())
		if err == nil {
			_, err = new(Recorder).Sample(text)
		}
		if e.Close(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

// FuzzParse checks that readers can split each name into the metric and the labels that it was made of.
func FuzzParse(f *testing.F) {
	f.Add(sampleResponse)
	f.Add("a{b=\"},\\n\",} 1")
	f.Fuzz(func(t *testing.T, text string) {
		got, _ := Parse([]byte(text), func([]byte) bool { return true })
		for name := range got {
			if metric, labels, ok := run.ParseSeries(name); !ok || run.SeriesName(metric, labels) != name {
				t.Errorf("%q does not parse back: %q, %q", name, metric, labels)
			}
		}
	})
}

// FuzzUpdate checks that parsing only the changed lines gives the same values as parsing all lines.
func FuzzUpdate(f *testing.F) {
	f.Add("a 1\nb{c=\"d e\"} 2\n", "a 1\nb{c=\"d e\"} 3\n")
	f.Add("a 1\nb 2\n", "a NaN\nb 2\n")
	f.Add("a NaN\nb 2\n", "a 1\nb 2\n")
	f.Add("a 1\nb 2\n", "a 1\n#b 2\n")
	f.Add("a 1\nb 2\n", "a 1\n")
	f.Add("a{b=\"}\"} 1\n", "a{b=\"}}\"} 1\n")
	f.Fuzz(func(t *testing.T, first, second string) {
		var both, alone Recorder
		_, _ = both.Sample([]byte(first))
		_, err := both.Sample([]byte(second))
		_, want := alone.Sample([]byte(second))
		seen := map[string]bool{}
		for line := range strings.Lines(second) {
			one, _, _ := alone.parse([]byte(line))
			for name := range one {
				if seen[name] {
					return // the format does not allow duplicate series
				}
				seen[name] = true
			}
		}
		if diff := cmp.Diff(alone.lastValues, both.lastValues); (err == nil) != (want == nil) ||
			(err == nil && diff != "") {
			t.Errorf("%v, want %v\n%s", err, want, diff)
		}
	})
}
