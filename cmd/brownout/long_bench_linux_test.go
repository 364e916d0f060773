package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

var shortRunLength = flag.Duration("short-run", 15*time.Second, "length of the shortest run in BenchmarkLongRun")

// longScenario is a format string for a scenario with a baseline, one fault and a recovery. Its argument is the length
// of each of the three phases.
const longScenario = `version: 1
name: long
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 1000}
  value: 256B
  mix: {get: 50%%, put: 40%%, cas: 4%%, append: 3%%, delete: 3%%}
  load: {rate: 3000/s, clients: 64}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: %[1]v
  faults:
    - {at: 0s, for: %[1]v, disk.delay: {on: leader, op: fsync, add: 5ms}}
  recovery: %[1]v
expect:
  - linearizable
  - no acknowledged write is lost
  - p99(put) during f1 < 1000x baseline
  - throughput during f1 > 10%% of baseline
seed: 1
`

// BenchmarkLongRun measures real runs at 3000 operations a second. Peak memory is that of the largest process, as
// time(1) reports it. The sub-benchmark ten_times takes 3 minutes, and ten_minutes takes 11 minutes.
func BenchmarkLongRun(b *testing.B) {
	needs.Host(b, needs.Root)
	b.Run("ten_times", func(b *testing.B) {
		_, _, short := recordLongRun(b, *shortRunLength)
		dir, ops, long := recordLongRun(b, 10**shortRunLength)
		b.ReportMetric(short, "short-MB")
		b.ReportMetric(long, "long-MB")
		b.ReportMetric(long/short, "memory-ratio")
		reportCheckMetrics(b, dir, ops)
	})
	b.Run("ten_minutes", func(b *testing.B) {
		dir, ops, peak := recordLongRun(b, 40**shortRunLength)
		b.ReportMetric(peak, "peak-MB")
		reportCheckMetrics(b, dir, ops)
	})
}

// recordLongRun runs longScenario for the given total length. It returns the working directory, the number of
// operations and the peak memory in MB.
func recordLongRun(b *testing.B, length time.Duration) (dir string, ops int, peak float64) {
	dir = b.TempDir()
	scenario := fmt.Appendf(nil, longScenario, (length / 3).Round(time.Millisecond))
	if err := os.WriteFile(filepath.Join(dir, "scenario.yaml"), scenario, 0o644); err != nil {
		b.Fatal(err)
	}
	state := runAllowingInconclusive(b, dir, "run", "scenario.yaml", "--out", "r")
	res, err := run.ReadResult(os.DirFS(filepath.Join(dir, "r")))
	if err != nil {
		b.Fatal(err)
	}
	if want := 0.9 * 3000 * length.Seconds(); float64(res.Consistency.Ops) < want || res.Consistency.Verdict != "ok" {
		b.Fatalf("%d operations, want at least %.0f, all checked: %s", res.Consistency.Ops, want, res.Why)
	}
	return dir, res.Consistency.Ops, peakMemoryMB(state)
}

// reportCheckMetrics measures the time and memory that "brownout check" needs for the run in dir, including process
// startup.
func reportCheckMetrics(b *testing.B, dir string, ops int) {
	start := time.Now()
	state := runAllowingInconclusive(b, dir, "check", "r")
	b.ReportMetric(float64(time.Since(start).Microseconds())/float64(ops), "check-us/op")
	b.ReportMetric(float64((state.UserTime()+state.SystemTime()).Microseconds())/float64(ops), "check-cpu-us/op")
	b.ReportMetric(peakMemoryMB(state), "check-MB")
}

func runAllowingInconclusive(b *testing.B, dir string, args ...string) *os.ProcessState {
	cmd := newCLICommand(b.Context(), dir, args...)
	out, err := cmd.CombinedOutput()
	// accept an inconclusive run, which a busy host can cause
	if err != nil && cmd.ProcessState.ExitCode() != run.Inconclusive.ExitCode() {
		b.Fatalf("%v: %v\n%s", args, err, out)
	}
	return cmd.ProcessState
}

func peakMemoryMB(state *os.ProcessState) float64 {
	return float64(state.SysUsage().(*syscall.Rusage).Maxrss) * 1024 / 1e6
}
