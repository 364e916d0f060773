package main

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/privileges"
)

const shortScenario = `version: 1
name: short
target: {kind: kvserver, nodes: 1}
workload:
  keys: {count: 30}
  value: 64B
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 100/s, clients: 16}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 500ms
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

// runForJSON runs the CLI in dir with "-o json", and returns its decoded output and its exit code.
func runForJSON[T any](t *testing.T, dir string, args ...string) (decoded T, code int) {
	t.Helper()
	stdout, stderr, code := runBrownoutIn(t, dir, slices.Concat(args, []string{"-o", "json"})...)
	if err := json.Unmarshal([]byte(stdout), &decoded); err != nil {
		t.Fatalf("%v: exit %d, %v\n%s%s", args, code, err, stdout, stderr)
	}
	return decoded, code
}

// checkOutput runs the CLI in dir. The command must succeed and print the wanted texts in order.
func checkOutput(t *testing.T, dir, commandLine string, want ...string) {
	t.Helper()
	stdout, stderr, code := runBrownoutIn(t, dir, strings.Fields(commandLine)...)
	if code != 0 {
		t.Errorf("%s: exit %d\n%s", commandLine, code, stderr)
	}
	checkContainsInOrder(t, stdout, want...)
}

func checkContainsInOrder(t *testing.T, text string, want ...string) {
	t.Helper()
	rest := text
	for _, part := range want {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Errorf("%q is missing or out of order in:\n%.5000s", part, text)
			return
		}
	}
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
	want := console.ExitUsage
	if privileges.Check() != nil {
		want = console.ExitUnsupported
	}
	if code != want || stdout != "" {
		t.Errorf("exit %d, want %d\n%s%s", code, want, stdout, stderr)
	}
	if b, err := os.ReadFile(filepath.Join(old, run.ResultFile)); err != nil || string(b) != "{}\n" {
		t.Errorf("the old result is %q now, %v", b, err)
	}
}

// The test sends SIGINT while the fault is active.
func TestLiveInterruptHealsFaultsAndWritesResult(t *testing.T) {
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
	checkNothingIsLeft(t, before)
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
