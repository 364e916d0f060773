package tool

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// The files are the output of pgbench 15, sysbench 1.0.20 and k6 1.2.3.
func TestBuiltInFormatsParsePgbenchSysbenchAndK6Output(t *testing.T) {
	for _, tt := range []struct {
		tool, file string
		ok, failed int
		first      time.Duration // the latency of the first request; 0 if the output has no mean latency
	}{
		{"pgbench", "pgbench.txt", 205, 0, 4113 * time.Microsecond},
		{"pgbench", "pgbench-failures.txt", 592, 273 + 10, 2800 * time.Microsecond},
		{"sysbench", "sysbench.txt", 296, 0, 0},
		{"sysbench", "sysbench-errors.txt", 101, 20, 0},
		{"k6", "k6.txt", 2, 2, 2243 * time.Microsecond},
	} {
		text, err := os.ReadFile(filepath.Join("testdata", tt.file))
		if err != nil {
			t.Fatal(err)
		}
		p, err := newOutputParser(plan.Output{Format: tt.tool})
		if err != nil {
			t.Fatal(err)
		}
		got := tt
		got.ok = 0
		got.failed = 0
		at := time.Second
		for line := range bytes.Lines(text) {
			at += p.parseLine(line, at, time.Now(), func(r request) {
				if got.ok+got.failed == 0 {
					got.first = (r.done - r.due).Round(time.Microsecond)
				}
				if r.outcome == history.OK {
					got.ok++
				} else {
					got.failed++
				}
			})
		}
		if got != tt {
			t.Errorf("got %+v, want %+v", got, tt)
		}
	}
}

func TestParserDoesNotTreatPercentileAsMeanLatency(t *testing.T) {
	for label, untimed := range map[string]bool{
		"lat (ms,95%): ": true, "p99=": true, "p(95)=": true, "99.9th percentile: ": true, "p50_ms ": true,
		"max ": true,
		"lat ": false, "p99=7 avg=": false, "cpu 95%, latency ": false, "admin ": false,
	} {
		p, _ := newOutputParser(plan.Output{Regex: `n=(?P<count>\d) .*(?P<latency_ms>\d)$`})
		var got []bool
		p.parseLine([]byte("n=1 "+label+"5"), time.Second, time.Now(), func(r request) { got = append(got, r.noLatency) })
		if len(got) != 1 || got[0] != untimed {
			t.Errorf("%q: untimed %v", label, got)
		}
	}
}

// If the tool prints only summaries, the history must also hold the round trips from the captured traffic.
func TestLatenciesComeFromPacketCaptureIfLoadToolPrintsOnlySummaries(t *testing.T) {
	dir := t.TempDir()
	m := &requestRecorder{spoolPath: filepath.Join(dir, "spool"), source: run.FromLink, timelineEnd: never}
	if m.spool, m.err = createSpool(m.spoolPath); m.err != nil {
		t.Fatal(m.err)
	}
	p, _ := newOutputParser(plan.Output{Format: "sysbench"})
	for i := range time.Duration(2) {
		at := i * time.Second
		m.add(run.FromLink, request{due: at, call: at, done: at + 7 + i, outcome: history.OK})
		m.addLine(p, fmt.Appendf(nil, "[ %ds ] thds: 1 tps: 1.00 lat (ms,95%%): 9.00", i+1), at+time.Second)
	}
	if err := m.spool.close(); err != nil {
		t.Fatal(err)
	}
	ops, _, err := history.ReadFiles(os.DirFS(dir), "spool")
	got := ""
	for _, op := range ops {
		got += fmt.Sprintf("%s/%s %d;", op.Kind, op.Phase, op.Return-op.Due)
	}
	if want := "request/background 7;interval_mean/ 7;request/background 8;interval_mean/ 8;"; got != want ||
		err != nil {
		t.Errorf("history %q, %v; want %q", got, err, want)
	}
	if report := m.completeReport(run.Tool{}); !report.LinkLatency || !report.LinkMean || m.counts.OK != 2 {
		t.Errorf("report %+v of %d requests", report, m.counts.OK)
	}
}
