package main

import (
	"encoding/json"
	"os"
	"path/filepath"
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
