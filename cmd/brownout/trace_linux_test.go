package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/internal/analysis/trace"
	"brownout/internal/analysis/trace/tracetest"
	"brownout/internal/run"
)

// checkTraceExports checks the Perfetto and OTLP exports of a run that took place between the wall-clock times begun
// and ended. It derives the run's start time from the exported spans, and checks that all of the run's events then lie
// in that range.
func checkTraceExports(t *testing.T, dir, name string, begun, ended time.Time) {
	t.Helper()
	stdout, stderr, code := runBrownoutIn(t, dir, "trace", name, "--slowest", "1000000", "-o", "perfetto")
	if err := tracetest.CheckSliceNesting([]byte(stdout)); err != nil || code != 0 {
		t.Errorf("trace -o perfetto: exit %d, %v\n%s", code, err, stderr)
	}
	var stories []struct {
		Stages []trace.Stage
	}
	stdout, _, _ = runBrownoutIn(t, dir, "trace", name, "--slowest", "1", "-o", "json")
	if err := json.Unmarshal([]byte(stdout), &stories); err != nil || len(stories) != 1 {
		t.Fatalf("%d stories, %v", len(stories), err)
	}
	stdout, stderr, code = runBrownoutIn(t, dir, "trace", name, "--slowest", "1", "-o", "otlp")
	requests, err := tracetest.CheckSpanNesting([]byte(stdout))
	if err != nil || len(requests) != 1 || code != 0 || stderr != "" {
		t.Fatalf("trace -o otlp: exit %d, %d requests, %v\n%s", code, len(requests), err, stderr)
	}
	events, err := run.ReadEvents(os.DirFS(filepath.Join(dir, name)))
	if err != nil {
		t.Fatal(err)
	}
	zero := time.Unix(0, requests[0]-stories[0].Stages[0].Start)
	for _, e := range events {
		if at := zero.Add(time.Duration(e.T)); at.Before(begun) || at.After(ended) {
			t.Errorf("%s was at %v by the spans' clock, the run from %v to %v", e.Type, at, begun, ended)
		}
	}
}

// checkTraceExplainsSlowFsync checks the output of "brownout trace" for a run that added 20 ms to the leader's fsync.
// It compares latencies, so it needs a recorded run or a quiet host.
func checkTraceExplainsSlowFsync(t *testing.T, dir, name string) {
	t.Helper()
	got, code := runForJSON[struct{ Summary []trace.Summary }](t, dir, "trace", name)
	var increases []*trace.Increase
	for _, s := range got.Summary {
		if s.ExplainedShare < 0.5 {
			t.Errorf("%s in %s: %.1f %% of the latency explained, want most", s.Class, s.Phase, 100*s.ExplainedShare)
		}
		if s.Class == trace.Writes && s.Phase == "fault f1 disk.delay" {
			increases = append(increases, s.Increase)
		}
	}
	if code != 0 || len(increases) != 1 || increases[0] == nil {
		t.Fatalf("exit %d; want one summary in which writes took longer with the slow disk: %+v", code, got)
	}

	increase := increases[0]
	if increase.ExplainedShare < 0.5 || increase.NS < 10e6 {
		t.Errorf("%.1f %% of an increase of %.1f ms explained, want most of 10 or more",
			100*increase.ExplainedShare, increase.NS/1e6)
	}
	if stage := increase.Stages[0].Stage; stage != "leader's log: fsync" && stage != "proposal queue" {
		t.Errorf("most of the increase is in %s, want the leader's fsync or the queue before it", stage)
	}
}

// checkTraceFollowsSlowestWrite checks the trace of one write during a disk.delay in a cluster of three nodes.
func checkTraceFollowsSlowestWrite(t *testing.T, dir, name string) {
	t.Helper()
	out, stderr, code := runBrownoutIn(t, dir, "trace", name, "--slowest=1", "--during=disk.delay", "--kind=put")
	for _, want := range []string{"2 of 3 nodes had the entry, which is a quorum", "fsync", "during f1 disk.delay"} {
		if !strings.Contains(out, want) {
			t.Errorf("trace --slowest: exit %d, the trace lacks %q:\n%s%s", code, want, out, stderr)
		}
	}
}
