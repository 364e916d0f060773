package telemetry_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"brownout/internal/run"
	"brownout/internal/sys/proc"
	"brownout/internal/telemetry"
)

const (
	costBenchmarkNodes    = 3
	costBenchmarkDuration = 10 * time.Second
)

// faultFreeScenario is the format string of a scenario without faults.
const faultFreeScenario = `
version: 1
name: calm
target: {kind: kvserver, nodes: %d}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%%, put: 50%%}
  load: {rate: 500/s, clients: 32}
  timeout: 1s
timeline: {warmup: 2s, baseline: %v}
`

// BenchmarkWatchingARun measures the cost of observing the nodes during a run, in percent of a core per node. The cost
// has three parts:
//   - the CPU time of brownout's supervisor
//   - the time that a node spends responding to the supervisor and detecting its own stalls, from a profile of the
//     leader
//   - the time in the supervisor's BPF programs, whichever process they ran for
//
// Run it with:
//
//	go test ./internal/telemetry -run '^$' -bench WatchingARun -count 3
func BenchmarkWatchingARun(b *testing.B) {
	binary, dir := brownoutBinary(b), b.TempDir()
	scenario, out := filepath.Join(dir, "calm.yaml"), filepath.Join(dir, "run")
	if err := os.WriteFile(scenario, fmt.Appendf(nil, faultFreeScenario, costBenchmarkNodes, costBenchmarkDuration+6*time.Second),
		0o644); err != nil {
		b.Fatal(err)
	}
	enableBPFStats(b)
	for range b.N {
		supervisor := exec.CommandContext(b.Context(), binary, "run", scenario, "--out", out)
		if err := supervisor.Start(); err != nil {
			b.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- supervisor.Wait() }()
		for began := false; !began; {
			select {
			case err := <-ended:
				b.Fatalf("the run ended before its baseline: %v", err)
			case <-time.After(50 * time.Millisecond):
				events, _ := os.ReadFile(filepath.Join(out, run.EventsFile))
				began = strings.Contains(string(events), `"baseline"`)
			}
		}
		began, before := time.Now(), telemetry.CPUTime(supervisor.Process.Pid)
		inBPF := -bpfTime(supervisor.Process.Pid)
		profileLeader(b, supervisor.Process.Pid, filepath.Join(dir, "cpu.pprof"))
		used, took := telemetry.CPUTime(supervisor.Process.Pid)-before, time.Since(began)
		inBPF += bpfTime(supervisor.Process.Pid)
		answering, watching := profiledCPUPercent(b, dir, `kvserver\.\(\*server\)\.answer`), profiledCPUPercent(b, dir,
			`stages\.\(\*Recorder\)\.watchStill`)
		if err := <-ended; err != nil {
			b.Logf("the run: %v", err) // a busy host can fail the run, and also inflates the measurements
		}
		if err := os.RemoveAll(out); err != nil {
			b.Fatal(err)
		}
		share := 100 * float64(used) / float64(took) / costBenchmarkNodes
		b.ReportMetric(share, "supervisor-%/node")
		b.ReportMetric(answering, "answers-%/node")
		b.ReportMetric(watching, "own-watch-%/node")
		tracing := 100 * float64(inBPF) / float64(took) / costBenchmarkNodes
		b.ReportMetric(tracing, "bpf-%/node")
		b.ReportMetric(share+answering+watching+tracing, "all-%/node")
		b.ReportMetric(0, "ns/op")
	}
}

// enableBPFStats makes the kernel time all BPF programs until the benchmark ends.
func enableBPFStats(b *testing.B) {
	b.Helper()
	kind := uint32(unix.BPF_STATS_RUN_TIME)
	fd, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_ENABLE_STATS, uintptr(unsafe.Pointer(&kind)), 4)
	if errno != 0 {
		b.Fatalf("enable BPF statistics: %v", errno)
	}
	b.Cleanup(func() { unix.Close(int(fd)) })
}

// bpfTime returns the run time of a process's tracing programs.
func bpfTime(pid int) (sum time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	for _, file := range files {
		text, _ := os.ReadFile(file) // the descriptor may have been closed
		_, rest, _ := strings.Cut(string(text), "run_time_ns:")
		var ns time.Duration
		if _, err := fmt.Sscan(rest, &ns); err == nil &&
			strings.Contains(string(text), fmt.Sprintf("prog_type:\t%d\n", unix.BPF_PROG_TYPE_TRACING)) {
			sum += ns
		}
	}
	return sum
}

// profileLeader writes a CPU profile to file. It profiles the first kvserver process among the supervisor's
// descendants.
func profileLeader(b *testing.B, supervisor int, file string) {
	b.Helper()
	node := 0
	for queue := []int{supervisor}; len(queue) > 0 && node == 0; queue = queue[1:] {
		words, _ := os.ReadFile("/proc/" + strconv.Itoa(queue[0]) + "/cmdline")
		if slices.Contains(strings.Split(string(words), "\x00"), "kvserver") {
			node = queue[0]
		}
		children, _ := proc.Children(queue[0]) // the process may have exited
		queue = append(queue, children...)
	}
	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", fmt.Sprintf("/proc/%d/root/run/admin.sock", node))
	}}}
	resp, err := client.Get(fmt.Sprintf("http://node/debug/pprof/profile?seconds=%d", int(costBenchmarkDuration.Seconds())))
	if err != nil {
		b.Fatal(err)
	}
	defer resp.Body.Close()
	profile, err := io.ReadAll(resp.Body)
	if err == nil {
		err = os.WriteFile(file, profile, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}

// profiledCPUPercent returns the percentage of a core that the profiled node spent in a function and its callees.
func profiledCPUPercent(b *testing.B, dir, function string) float64 {
	b.Helper()
	text, err := exec.CommandContext(b.Context(), "go", "tool", "pprof", "-top", "-cum", "-unit=ms", "-nodefraction=0",
		"-focus="+function, filepath.Join(dir, "cpu.pprof")).Output()
	if err != nil {
		b.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		// Parse a line such as "Showing nodes accounting for 120ms, 5.1% of 2350ms total".
		if rest, ok := strings.CutPrefix(line, "Showing nodes accounting for "); ok {
			number, _, _ := strings.Cut(rest, ",")
			ms, err := strconv.ParseFloat(strings.TrimSuffix(number, "ms"), 64)
			if err != nil {
				b.Fatalf("read profile: %q", line)
			}
			return ms / float64(costBenchmarkDuration.Milliseconds()) * 100
		}
	}
	return 0 // the profile has no samples in the function
}
