package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"brownout/internal/analysis/trace"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

const shortScenario = `version: 1
name: short
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 30}
  value: 64B
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 100/s, clients: 16}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: leader, op: fsync, add: 20ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during disk.delay > 10ms
seed: 3
`

// runBrownoutIn runs the CLI in dir and returns its stdout, stderr and exit code.
func runBrownoutIn(t *testing.T, dir string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := newCLICommand(t.Context(), dir, args...)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err := cmd.Run()
	if _, ok := err.(*exec.ExitError); err != nil && !ok {
		t.Fatal(err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

// writeScenario writes text to scenario.yaml in a new temporary directory, and returns the directory and the file's
// path.
func writeScenario(t *testing.T, text string) (dir, file string) {
	t.Helper()
	dir = t.TempDir()
	file = filepath.Join(dir, "scenario.yaml")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir, file
}

// checkTelemetryMetricsAreKnown checks that every metric in a run's telemetry is listed in run.Metrics.
func checkTelemetryMetricsAreKnown(t *testing.T, dir string) {
	t.Helper()
	unknown, sources := map[string]bool{}, map[string]bool{}
	for s, err := range run.Samples(os.DirFS(dir)) {
		if err != nil {
			t.Fatal(err)
		}
		sources[s.Source] = true
		for name := range s.Values {
			if _, ok := run.LookupMetric(s.Source, name); !ok {
				unknown[s.Source+" "+name] = true
			}
		}
	}
	if len(unknown) > 0 || len(sources) < 7 {
		t.Errorf("telemetry of %v holds what run.Metrics lacks: %v", sources, unknown)
	}
}

// checkTraceExplainsSlowFsync checks the output of "brownout trace" for a run that added 20 ms to the leader's fsync.
// It compares latencies between phases only if quiet is true, which means that the host had no other significant load.
func checkTraceExplainsSlowFsync(t *testing.T, dir, name string, quiet bool) {
	t.Helper()
	stdout, stderr, code := runBrownoutIn(t, dir, "trace", name, "-o", "json")
	var got struct{ Summary []trace.Summary }
	if err := json.Unmarshal([]byte(stdout), &got); err != nil || code != 0 {
		t.Fatalf("trace: exit %d, %v\n%s", code, err, stderr)
	}
	slower := 0
	for _, s := range got.Summary {
		if s.ExplainedShare < 0.5 {
			t.Errorf("%s in %s: %.1f %% of the median response time explained, want most", s.Class, s.Phase,
				100*s.ExplainedShare)
		}
		if s.Class != trace.Writes || s.Phase != "fault f1 disk.delay" {
			continue
		}
		slower++
		switch inc := s.Increase; {
		case !quiet:
			t.Logf("on a busy host: %+v", inc)
		case inc == nil:
			t.Errorf("writes took no longer with a slow disk: %+v", s)
		case inc.ExplainedShare < 0.5 || inc.NS < 10e6:
			t.Errorf("%.1f %% of an increase of %.1f ms explained, want most of 10 or more",
				100*inc.ExplainedShare, inc.NS/1e6)
		case inc.Stages[0].Stage != "leader's log: fsync" && inc.Stages[0].Stage != "proposal queue":
			t.Errorf("most of the increase is in %s, want the leader's fsync or the queue before it",
				inc.Stages[0].Stage)
		}
	}
	if slower != 1 {
		t.Errorf("%d summaries of writes while the disk was slow", slower)
	}
	out, stderr, code := runBrownoutIn(t, dir, "trace", name, "--slowest", "1", "--during", "disk.delay",
		"--kind", "put")
	for _, words := range []string{
		"2 of 3 nodes had the entry, which is a quorum", "fsync",
		"during f1 disk.delay",
	} {
		if !strings.Contains(out, words) {
			t.Errorf("trace --slowest: exit %d, the story lacks %q:\n%s%s", code, words, out, stderr)
		}
	}
}

// The test passes the directory of an earlier run as --out.
func TestRunDoesNotOverwriteExistingRunDirectory(t *testing.T) {
	dir, file := writeScenario(t, shortScenario)
	old := filepath.Join(dir, "old")
	if err := os.Mkdir(old, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{run.ManifestFile, run.HistoryFile, run.ResultFile} {
		if err := os.WriteFile(filepath.Join(old, name), []byte("{}\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	stdout, stderr, code := runBrownoutIn(t, dir, "run", file, "--out", "old")
	if want := map[bool]int{true: 2, false: 5}[os.Geteuid() == 0]; code != want || stdout != "" {
		t.Errorf("exit %d, want %d\n%s%s", code, want, stdout, stderr)
	}
	if b, err := os.ReadFile(filepath.Join(old, run.ResultFile)); err != nil || string(b) != "{}\n" {
		t.Errorf("the old result is %q now, %v", b, err)
	}
}

// The test sends SIGINT while the fault is active.
func TestInterruptHealsFaultsAndWritesResult(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	before := listHostResources(t)
	dir, file := writeScenario(t, shortScenario)
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "--set", "timeline.faults[0].for=5m")
	var errOut bytes.Buffer
	cmd.Stderr = &errOut
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	awaitRunEvent(t, dir, run.FaultFired)
	_ = cmd.Process.Signal(syscall.SIGINT)
	_ = cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != 130 {
		t.Errorf("exit %d, want 130\n%s", code, errOut.String())
	}
	checkReproduceLineRepeatsPlan(t, dir, "r")
	b, err := os.ReadFile(filepath.Join(dir, "r", run.ResultFile))
	var res run.Result
	if err == nil {
		err = json.Unmarshal(b, &res)
	}
	if err != nil || res.Verdict != run.Inconclusive || !strings.Contains(res.Why, "interrupted") {
		t.Errorf("result = %s %q, %v; want inconclusive, interrupted", res.Verdict, res.Why, err)
	}
	if res.Consistency.Ops == 0 {
		t.Error("the operations before the interrupt were lost")
	}
	if left := awaitHostCleanup(t, before); len(left) > 0 {
		t.Errorf("left behind:\n  %s", strings.Join(left, "\n  "))
	}
}
