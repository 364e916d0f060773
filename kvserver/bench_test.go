package kvserver

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"brownout/kvserver/kvload"
)

// These constants size the benchmarks. The benchmarks run three node processes on the loopback interface, with the WAL
// and its fsyncs, and send the leader 256-byte values under 10 000 keys. In the "shared" cases the clients share at
// most 16 connections, as with multiplexing client libraries. In the "own" cases each client has its own connection, as
// with redis-benchmark.
const (
	benchKeys       = 10_000
	benchValueBytes = 256
	benchConns      = 16
)

func BenchmarkPut(b *testing.B) {
	value := strings.Repeat("v", benchValueBytes)
	for _, tt := range []struct {
		name     string
		n, conns int
	}{{"clients=1", 1, 1}, {"clients=100/shared", 100, benchConns}, {"clients=100/own", 100, 100}, {"clients=500/shared", 500, benchConns}} {
		b.Run(tt.name, func(b *testing.B) {
			k := startProcesses(b, 3, nil)
			dir := b.TempDir()
			before := fsyncP50(b, dir)
			p50 := runLoad(b, k, tt.n, tt.conns,
				func(b []byte, i int64) []byte { return kvload.Append(b, "SET", benchKey(i), value) }, "+OK")
			floor := (before + fsyncP50(b, dir)) / 2
			b.ReportMetric(float64(floor.Nanoseconds())/1e3, "fsync-p50-µs")
			if tt.n == 1 {
				b.ReportMetric(float64(p50)/float64(2*floor+100*time.Microsecond), "x-floor")
			}
		})
	}
}

func BenchmarkReadLinearizable(b *testing.B) {
	value := strings.Repeat("v", benchValueBytes)
	for _, tt := range []struct {
		name     string
		n, conns int
	}{{"clients=1", 1, 1}, {"clients=100/shared", 100, benchConns}, {"clients=100/own", 100, 100}} {
		b.Run(tt.name, func(b *testing.B) {
			k := startProcesses(b, 3, nil)
			c := k.dial(k.waitForLeaderProcess())
			var fill [][]string
			for i := range int64(benchKeys) {
				fill = append(fill, []string{"SET", benchKey(i), value})
			}
			c.pipeline(fill...)
			runLoad(b, k, tt.n, tt.conns,
				func(b []byte, i int64) []byte { return kvload.Append(b, "GET", benchKey(i)) }, "$256")
		})
	}
}

func benchKey(i int64) string { return "key:" + strconv.FormatInt(i*7919%benchKeys, 10) }

// runLoad runs b.N commands from n clients on at most conns connections, and returns the median latency.
func runLoad(
	b *testing.B, k *testCluster, n, conns int, command func(b []byte, i int64) []byte, want string,
) time.Duration {
	lead := k.waitForLeaderProcess()
	lines, err := kvload.Dial(min(n, conns),
		func() (net.Conn, error) { return net.Dial("tcp", k.configs[lead].Client) })
	if err != nil {
		b.Fatal(err)
	}
	defer kvload.Close(lines)
	before := k.cpuTimes()
	b.ResetTimer()
	got, err := kvload.Run(kvload.Spec{Conns: lines, Clients: n, Count: int64(b.N), Command: command, Want: want})
	b.StopTimer()
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(got.PerSecond(), "ops/s")
	leader, others := 0.0, 0.0
	for i, after := range k.cpuTimes() {
		if d := (after - before[i]).Seconds() * 1e6 / float64(got.Ops); i == lead {
			leader = d
		} else {
			others += d
		}
	}
	b.ReportMetric(leader, "leader-cpu-µs/op")
	b.ReportMetric(others, "followers-cpu-µs/op")
	b.ReportMetric(float64(got.Quantile(0.5).Nanoseconds())/1e3, "p50-µs")
	b.ReportMetric(float64(got.Quantile(0.99).Nanoseconds())/1e3, "p99-µs")
	var m Metrics
	k.callAdmin(lead, "GET", "/metrics", "", &m)
	if m.Entries > 0 {
		b.ReportMetric(float64(m.Store.P50NS)/1e3, "leader-store-p50-µs")
		b.ReportMetric(float64(m.EntryCommands)/float64(m.Entries), "commands/entry")
	}
	return got.Quantile(0.5)
}

// cpuTimes returns the CPU time that each node has used, in /proc's resolution of 10 ms; 0 where there is no /proc.
func (tc *testCluster) cpuTimes() []time.Duration {
	used := make([]time.Duration, len(tc.procs))
	for i, cmd := range tc.procs {
		stat, err := os.ReadFile("/proc/" + strconv.Itoa(cmd.Process.Pid) + "/stat")
		if err != nil {
			continue
		}
		_, rest, _ := strings.Cut(string(stat), ") ")
		f := strings.Fields(rest) // f[0] is field 3 of proc_pid_stat(5)
		user, _ := strconv.Atoi(f[11])
		system, _ := strconv.Atoi(f[12])
		used[i] = time.Duration(user+system) * 10 * time.Millisecond
	}
	return used
}

// fsyncP50 returns the median latency of an append and fsync in dir, which is the lower bound of a write's latency.
func fsyncP50(tb testing.TB, dir string) time.Duration {
	f, err := os.Create(filepath.Join(dir, "floor"))
	if err != nil {
		tb.Fatal(err)
	}
	defer f.Close()
	var took []time.Duration
	block := make([]byte, 512)
	for range 300 {
		start := time.Now()
		if _, err := f.Write(block); err != nil {
			tb.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			tb.Fatal(err)
		}
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	return took[len(took)/2]
}
