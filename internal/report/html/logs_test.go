package html

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/run"
)

var testStartTime = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func timestampedLine(at int64, text string) string {
	return testStartTime.Add(time.Duration(at)).Format("2006-01-02T15:04:05.000Z ") + text + "\n"
}

func addEvents(t *testing.T, files fstest.MapFS, events ...run.Event) {
	t.Helper()
	for _, e := range events {
		b, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		files[run.EventsFile].Data = append(append(files[run.EventsFile].Data, b...), '\n')
	}
}

// addWallClockStart records testStartTime as the run's wall-clock start.
func addWallClockStart(t *testing.T, files fstest.MapFS) {
	t.Helper()
	data := run.Pack(run.LoadStartData{ZeroTime: testStartTime.Format(time.RFC3339Nano)})
	addEvents(t, files, run.Event{Type: run.LoadStarted, Data: data})
}

func mustBuildView(t *testing.T, files fstest.MapFS) *pageView {
	t.Helper()
	files[run.TelemetryFile] = &fstest.MapFile{}
	r, err := readRun(files)
	if err != nil {
		t.Fatal(err)
	}
	v, _ := r.buildView()
	if len(v.Gaps) > 0 {
		t.Fatal(v.Gaps)
	}
	return v
}

// summarizeLogRows returns "time node last-word" for each row that is a log line.
func summarizeLogRows(rows []logRow) (out []string) {
	for _, r := range rows {
		if r.Node != "" {
			out = append(out, strings.TrimSpace(r.Time+" "+r.Node+" "+r.Text[strings.LastIndex(r.Text, " ")+1:]))
		}
	}
	return out
}

// TestNodeLogsAreMergedByTime also checks that the logs are listed node by node if the run's wall-clock start is
// unknown.
func TestNodeLogsAreMergedByTime(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	files["nodes/n1/stderr.log"] = &fstest.MapFile{Data: []byte(timestampedLine(1e9, "a") + "\tframe\n" + timestampedLine(3e9, "d") +
		timestampedLine(2.5e9, "e"))}
	files["nodes/n2/stdout.log"] = &fstest.MapFile{Data: []byte("7:M 02 Jan 2026 03:04:07.000 * c\n")}
	files["nodes/n3/stderr.log"] = &fstest.MapFile{Data: []byte("plain\n")}
	want := []string{"n1 a", "n1 \tframe", "n1 d", "n1 e", "n2 c", "n3 plain"}
	if v := mustBuildView(t, files).Logs; !slices.Equal(summarizeLogRows(v.Rows), want) || v.Timed || v.Charted {
		t.Errorf("without a wall-clock start: %q, want %q", summarizeLogRows(v.Rows), want)
	}
	addWallClockStart(t, files)
	want = []string{"1.000s n1 a", "n1 \tframe", "2.000s n2 c", "3.000s n1 d", "2.500s n1 e", "n3 plain"}
	if v := mustBuildView(t, files).Logs; !slices.Equal(summarizeLogRows(v.Rows), want) || len(v.Excerpts) > 0 ||
		v.Shown != v.Total {
		t.Errorf("%q with %d excerpts, want %q and none", summarizeLogRows(v.Rows), len(v.Excerpts), want)
	}
}

func TestLogLinesAroundFailureAreKept(t *testing.T) {
	if testing.Short() {
		t.Skip("renders megabytes of logs")
	}
	t.Parallel()
	const n, bad = 15_000, 12_345
	var log bytes.Buffer
	for i := range int64(n) {
		text := fmt.Sprint("[WARN] retrying ", i)
		if i == bad {
			text = "the end"
		}
		log.WriteString(timestampedLine(i*5e5, text))
	}
	for name, tt := range map[string]struct {
		change func(*run.Result)
		title  string
	}{
		"lines around a node's error": {func(r *run.Result) {
			r.FailedNodes = []run.FailedNode{{Node: "n2", FirstError: strings.TrimSpace(timestampedLine(bad*5e5, "the end"))}}
		}, "Around the error of n2"},
		"lines around a consistency violation": {func(r *run.Result) {
			r.Consistency.Violations = []run.Conflict{{At: bad * 5e5}}
		}, "Around the violation"},
	} {
		files := loadRecordedRun(t, "fail")
		r, err := run.ReadResult(files)
		if err != nil {
			t.Fatal(err)
		}
		tt.change(&r)
		addWallClockStart(t, withResult(t, files, r))
		files["nodes/n2/stderr.log"] = &fstest.MapFile{Data: log.Bytes()}
		v := mustBuildView(t, files).Logs
		if len(v.Excerpts) == 0 || !strings.HasPrefix(v.Excerpts[0].Title, tt.title) {
			t.Fatalf("%s: excerpts %+v", name, v.Excerpts)
		}
		for _, rows := range [][]logRow{v.Excerpts[0].Rows, v.Rows} {
			for _, want := range []string{"12340", "end", "12350"} {
				if !slices.ContainsFunc(summarizeLogRows(rows),
					func(l string) bool { return strings.HasSuffix(l, " "+want) }) {
					t.Errorf("%s: the line %q is not among %d rows", name, want, len(rows))
				}
			}
		}
		if v.Total != n || v.Shown >= n/3 {
			t.Errorf("%s: %d of %d lines are shown", name, v.Shown, v.Total)
		}
	}
}

func TestLogTextIsEscaped(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	files["nodes/n1/stderr.log"] = &fstest.MapFile{Data: []byte(hostileMarkup + "\x1b[31m\xff")}
	b, err := Render(files)
	if err != nil || bytes.Contains(b, []byte("<img")) ||
		!bytes.Contains(b, []byte(`&lt;b&gt;&amp;amp;\u001b[31m\xff`)) {
		t.Errorf("the log's text is not shown as text, %v", err)
	}
}

func TestPageOmitsEmptySections(t *testing.T) {
	files := loadRecordedRun(t, "pass")
	files["nodes/n1/stderr.log"] = &fstest.MapFile{}
	files[run.PlanFile] = &fstest.MapFile{Data: []byte(`{"description":"why it runs","tags":["nightly"]}`)}
	b, err := Render(files)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		`href="#events"`: true, `id="topology"`: true, `why it runs <span class="tag">nightly`: true,
		`href="#logs"`: false, `id="logs"`: false, `id="nodes"`: false, `id="outages"`: false,
	} {
		if bytes.Contains(b, []byte(text)) != want {
			t.Errorf("the page has %s: %v", text, !want)
		}
	}
}

func TestTruncatedEventListKeepsUnexpectedNodeExit(t *testing.T) {
	events := []run.Event{{Type: run.HostNoise}, {T: 1, Type: "of.a.later.version"}}
	for i := range int64(maxEvents) {
		events = append(events, run.Event{T: 2 + i, Type: run.Note})
	}
	events = append(events, run.Event{
		T: 1e9, Type: run.NodeExited, Node: "n1", Text: "exit code 1", Tail: []string{"tail"},
		Data: run.Pack(run.ExitData{ExitCode: 1}),
	})
	rows, omitted := eventRows(events, run.Result{})
	first, last := rows[0], rows[len(rows)-1]
	if len(rows) != maxEvents || omitted != 2 || first.What != "of.a.later.version" ||
		last.What != "n1 exited unexpectedly" || last.Detail != "exit code 1" {
		t.Errorf("%d rows, %d left out, from %+v to %+v", len(rows), omitted, first, last)
	}
}
