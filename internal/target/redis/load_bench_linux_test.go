package redis

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/internal/target/targettest"
	"brownout/internal/workload"
)

// Parameters of the load that both generators run: a closed loop of half writes and half reads.
const (
	benchClients   = 64
	benchKeys      = 1000
	benchValueSize = 256
)

// BenchmarkLoadGenerator compares the load generator's CPU time per operation, including the writing of history.jsonl,
// with that of redis-benchmark. The two run alternately against one server.
func BenchmarkLoadGenerator(b *testing.B) {
	needs.Host(b, needServerVariant(serverVariants[Kind.Name]), needs.Program("redis-benchmark"))
	port := serveOnLoopback(b)
	var ours, theirs, ratios []float64
	for b.Loop() {
		for range 5 {
			own, other := cpuPerOperation(b, port, runLoadGenerator), cpuPerOperation(b, port, runRedisBenchmark)
			ours, theirs, ratios = append(ours, own), append(theirs, other), append(ratios, own/other)
		}
	}
	b.ReportMetric(stats.Median(ours), "cpu-ns/op")
	b.ReportMetric(stats.Median(theirs), "redis-benchmark-cpu-ns/op")
	b.ReportMetric(stats.Median(ratios), "cpu-ratio")
}

// cpuPerOperation calls runLoad, and returns the CPU time per operation of its child process, in nanoseconds.
func cpuPerOperation(
	b *testing.B, port string, runLoad func(b *testing.B, port string) (ops int64, err error),
) float64 {
	var before, after syscall.Rusage
	err1 := syscall.Getrusage(syscall.RUSAGE_CHILDREN, &before)
	ops, err2 := runLoad(b, port)
	if err := errors.Join(err1, err2, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &after)); err != nil || ops == 0 {
		b.Fatalf("%d operations: %v", ops, err)
	}
	return float64(after.Utime.Nano()+after.Stime.Nano()-before.Utime.Nano()-before.Stime.Nano()) / float64(ops)
}

func runLoadGenerator(b *testing.B, port string) (int64, error) {
	ctx, dir := b.Context(), b.TempDir()
	g, err := workload.Start(ctx, "/proc/self/exe", nil, filepath.Join(dir, run.LoadLogFile), "bench")
	if err != nil {
		return 0, err
	}
	spec := workload.Spec{
		Load: plan.Load{
			Keys: benchKeys, Dist: "uniform", ValueSize: benchValueSize, Compression: 1, Timeout: time.Second,
			Mix: []plan.Share{{Kind: "get", P: 0.5}, {Kind: "put", P: 0.5}}, Closed: true, Clients: benchClients,
		},
		Target: Protocol, Endpoints: []workload.Endpoint{{Node: "n1", Addr: "127.0.0.1:" + port}}, End: time.Second,
		SpoolPath: filepath.Join(dir, run.SpoolFile), HistoryPath: filepath.Join(dir, run.HistoryFile),
	}
	var rep workload.Report
	if err = g.Dial(ctx, spec); err == nil {
		spec.ClockZero = clock.MonotonicNow()
		rep, err = g.Run(ctx, spec)
	}
	return rep.OK, errors.Join(err, g.Finish(ctx))
}

func runRedisBenchmark(b *testing.B, port string) (int64, error) {
	const requestsPerCommand = 50_000
	return 2 * requestsPerCommand, exec.CommandContext(b.Context(), "redis-benchmark", "-h", "127.0.0.1",
		"-p", port, "-q",
		"-t", "set,get", "-n", strconv.Itoa(requestsPerCommand), "-c", strconv.Itoa(benchClients), "-d",
		strconv.Itoa(benchValueSize),
		"-r", strconv.Itoa(benchKeys)).Run()
}

// serveOnLoopback runs a server without persistence until the benchmark ends.
func serveOnLoopback(b *testing.B) (port string) {
	addr := targettest.ReserveAddr(b)
	_, port, _ = net.SplitHostPort(addr)
	server := exec.CommandContext(b.Context(), "redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "",
		"--dir", b.TempDir())
	if err := server.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = server.Wait() }) // The end of the context has already killed the server.
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Second)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if conn, err := net.Dial("tcp", addr); err == nil {
			conn.Close()
			return port
		}
	}
	b.Fatal("redis-server does not listen")
	return ""
}
