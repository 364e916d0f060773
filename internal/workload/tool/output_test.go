package tool

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestRequestTimesAndOutcomesAreParsedFromLoadToolOutput(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 10, 0, time.UTC)
	progress := plan.Output{Regex: `(?P<elapsed_s>[\d.]+) s, (?P<rate>[\d.]+) tps, lat (?P<latency_ms>[\d.]+) ms`}
	for _, tt := range []struct {
		output plan.Output
		line   string // a line of output, which arrives at the time 10 s
		want   string // the expected requests, each as "due done outcome;" with times in ms
	}{
		{line: `{"latency_ms":2}`, want: "9998 10000 ok;"},
		{line: `{"latency":"1.5s","status":200}`, want: "8500 10000 ok;"},
		{line: `{"latency_us":3000,"status":503}`, want: "9997 10000 unknown;"},
		{line: `{"latency_s":1,"error":"timeout"}`, want: "9000 10000 unknown;"},
		{line: `{"ok":false}`, want: "10000 10000 unknown;"},
		{line: `{"latency_ms":2,"start":"2030-01-01T00:00:04Z"}`, want: "4000 4002 ok;"},
		{line: fmt.Sprintf(`{"latency_ms":2,"end":%d}`, now.UnixMilli()-3000), want: "6998 7000 ok;"},
		{line: `{"level":"warn","error":"a log line"}`},
		{line: `{"latency":5}`}, // ignored, because the latency has no unit
		{line: `{"latency_ms":-1}`},
		{line: `{"count":1e15,"latency_ms":1}`},
		{line: `{"count":1,"errors":1,"latency_ms":4}`, want: "4996 5000 ok;4996 5000 unknown;"},
		{plan.Output{Keys: map[string]string{"latency_ns": "t.total"}}, `{"t":{"total":2000000}}`, "9998 10000 ok;"},
		{plan.Output{Regex: `took (?P<latency>\S+)`}, "GET took 7ms", "9993 10000 ok;"},
		{progress, "progress: 1.0 s, 2.0 tps, lat 5.0 ms", "9245 9250 ok;9745 9750 ok;"},
		{progress, "progress: 1.0 s, 0.0 tps, lat 0.0 ms", ""},
		{progress, "starting vacuum", ""},
		{line: `{"count":0,"skipped":2}`, want: "2500 2500 fail;7500 7500 fail;"},
		{line: `{"skipped":2,"end":"2030-01-01T00:00:04Z"}`, want: "4000 4000 fail;4000 4000 fail;"},
		{line: `{"skipped":1,"ok":false,"latency_ms":0}`, want: "10000 10000 fail;"},
		{line: `{"skipped":true,"latency_ms":2}`, want: "9999 9999 fail;"},
		{line: `{"skipped":false,"latency_ms":2}`, want: "9998 10000 ok;"},
		{line: `{"skipped":2,"latency_s":4}`, want: "7000 7000 fail;9000 9000 fail;6000 10000 ok;"},
		{line: `{"skipped":-1}`},
		{line: `{"skipped":1,"end":"2030-01-01 01:00:04.5+0100"}`, want: "4500 4500 fail;"},
		{line: "\ufeff" + `{"latency_ms":2}`, want: "9998 10000 ok;"},
		{plan.Output{Regex: `(?P<latency_us>\d+)|(?P<skipped>skipped)`}, "skipped", "10000 10000 fail;"},
		{plan.Output{Format: "k6"}, k6Dropped, "4000 4000 fail;"},
		{plan.Output{Format: "k6"}, `{"type":"Metric","data":{"type":"counter"},"metric":"dropped_iterations"}`, ""},
		{plan.Output{Where: map[string]string{"data.tags.scenario": "other"}}, k6Dropped, ""},
	} {
		p, err := newOutputParser(tt.output)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		p.parseLine([]byte(tt.line), 10*time.Second, now, func(r request) {
			ms := func(d time.Duration) int64 { return d.Round(time.Millisecond).Milliseconds() }
			got += fmt.Sprintf("%d %d %s;", ms(r.due), ms(r.done), r.outcome)
		})
		if got != tt.want {
			t.Errorf("%s: %q, want %q", tt.line, got, tt.want)
		}
	}
}

func FuzzParseLine(f *testing.F) {
	f.Add(`{"latency_ms":2,"start":1e9,"ok":true}`)
	f.Add(`{"rate":10,"latency":"1ms","elapsed_s":2}`)
	f.Fuzz(func(t *testing.T, line string) {
		p, _ := newOutputParser(plan.Output{})
		p.parseLine([]byte(line), time.Second, time.Now(), func(r request) {
			if r.done > time.Second || r.done-r.due < 0 {
				t.Fatalf("%+v", r)
			}
		})
	})
}

func TestExpandReplacesKnownPlaceholdersAndKeepsOthers(t *testing.T) {
	v := PlaceholderValues{Leader: "n2", LeaderIP: "10.77.0.2", Port: 80, Left: 9500 * time.Millisecond}
	got := v.Expand("{leader}:{port} {leader.name} -T {duration} ${port} {{port}} %{http_code} {n1.ip}")
	if want := "10.77.0.2:80 n2 -T 12 ${port} {{port}} %{{http_code}} {n1.ip}"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestLineWriterSplitsAtCarriageReturnsAndStripsColours(t *testing.T) {
	var got []string
	w := &lineWriter{onLine: func(b []byte) { got = append(got, string(b[:min(len(b), 5)])) }}
	for _, part := range []string{"a\r\x1b[1mb", "c\x1b[0m\r\n", strings.Repeat("x", 3*maxLineLength), "\nd"} {
		fmt.Fprint(w, part)
	}
	w.flush()
	if d := cmp.Diff([]string{"a", "bc", "xxxxx", "d"}, got); d != "" {
		t.Error(d)
	}
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

func TestBoundedLogKeepsStartAndEndOfOutput(t *testing.T) {
	var b bytes.Buffer
	l := &boundedLog{w: nopCloser{&b}}
	fmt.Fprint(l, "first", strings.Repeat(".", 2*logHeadSize))
	fmt.Fprint(l, "last")
	l.Close()
	s := b.String()
	if len(s) > logHeadSize+3*logTailSize || !strings.HasPrefix(s, "first") || !strings.HasSuffix(s, "last") ||
		!strings.Contains(s, "bytes omitted") {
		t.Errorf("%d bytes: %.10s … %s", len(s), s, s[len(s)-10:])
	}
}

// Requests may be added in any order, and must be read back sorted by call time.
func TestRecordedRequestsAreSortedByCallTime(t *testing.T) {
	path := filepath.Join(t.TempDir(), "spool")
	s, err := createSpool(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, call := range []time.Duration{5, 3, 8, 1, 9, 4} {
		s.add(request{due: call, call: call, done: 10, outcome: history.OK})
	}
	if err := s.close(); err != nil {
		t.Fatal(err)
	}
	ops, _, err := history.ReadFiles(os.DirFS(filepath.Dir(path)), "spool")
	var got []int64
	for _, op := range ops {
		got = append(got, op.Call)
	}
	if d := cmp.Diff([]int64{1, 3, 4, 5, 8, 9}, got); d != "" || err != nil {
		t.Error(d, err)
	}
}
