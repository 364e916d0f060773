package observe

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/cputime"
	"brownout/internal/sys/proc"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// BenchmarkTracing reports the throughput that a saturated server loses to [Inspect]. The result is the median over
// pairs of time slices, one with Inspect and one without. The start of Inspect, which loads programs and symbols, is
// not measured. Each iteration is one pair: use -benchtime 40x.
func BenchmarkTracing(b *testing.B) {
	const postgres = "/usr/lib/postgresql/15/bin"
	needs.Host(b, needs.Root, needs.Program("ip"), needs.Program("redis-server"), needs.Program("redis-benchmark"),
		needs.File(postgres))
	for _, tt := range []struct{ name, script string }{
		{"redis-server", `redis-server --save "" & until redis-cli ping; do sleep 0.1; done
			redis-benchmark -t get -n 2000000000 -q`},
		{"postgres", `export PATH=` + postgres + `:$PATH PGHOST=127.0.0.1 PGDATA=/tmp/pg PGDATABASE=postgres
			setpriv --reuid nobody sh -c 'initdb -N && pg_ctl -o "-k /tmp" start && pgbench -i &&
				pgbench -S -M prepared -c 8 -T 3600'`},
	} {
		b.Run(tt.name, func(b *testing.B) {
			const setup = "set -e; ip link set lo up; mount -t tmpfs none /tmp; cd /tmp; "
			cmd := exec.CommandContext(b.Context(), "sh", "-c", setup+tt.script)
			cmd.SysProcAttr = &syscall.SysProcAttr{
				Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS,
				Pdeathsig: syscall.SIGKILL,
			}
			must(0, cmd.Start())
			b.Cleanup(func() { _ = cmd.Wait() })
			measureOverhead(b, tt.name, cmd.Process.Pid)
		})
	}
}

// measureThroughput measures requests per second in a process's network namespace, counting two loopback packets as one
// request.
func measureThroughput(pid int, length time.Duration) float64 {
	packets := func() (n float64) {
		_, counters, _ := strings.Cut(string(must(os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", pid)))), "lo:")
		must(fmt.Sscan(counters, new(float64), &n))
		return n
	}
	before := packets()
	began := time.Now()
	time.Sleep(length)
	return (packets() - before) / 2 / time.Since(began).Seconds()
}

func measureOverhead(b *testing.B, command string, root int) {
	const cycle = attachedDuration + maxDetachedSteps*detachedStep
	// Wait for the load to start. If the script fails and exits, measureThroughput panics.
	for measureThroughput(root, cycle/2) < 3000 {
	}
	pids := slices.DeleteFunc(must(proc.Children(root)), func(pid int) bool {
		return must(proc.ReadStat(pid)).Comm != command
	})
	processes := must(FindProcesses(pids[:1], nil))
	var losses []float64
	var reader time.Duration
	before := measureThroughput(root, cycle/2)
	for b.Loop() {
		ctx, stop := context.WithCancel(b.Context())
		measured := make(chan float64, 1)
		measure := func() {
			defer stop()
			reader -= cputime.Process()
			with := measureThroughput(root, cycle)
			reader += cputime.Process()
			measured <- with
		}
		start := sync.OnceFunc(func() { time.AfterFunc(3*cycle/2, measure) })
		if in := must(Inspect(notifyingContext{ctx, start}, processes)); len(in.Requests) == 0 {
			b.Fatalf("no requests were traced: %q", in.Missing)
		}
		with := <-measured
		after := measureThroughput(root, cycle/2)
		losses = append(losses, 100-200*with/(before+after))
		before = after
	}
	slices.Sort(losses)
	n := len(losses)
	b.ReportMetric(losses[n/2], "%lost")
	// 95 % margin of error of the median
	b.ReportMetric(1.58*(losses[3*n/4]-losses[n/4])/math.Sqrt(float64(n)), "%margin")
	b.ReportMetric(100*reader.Seconds()/cycle.Seconds()/float64(n), "%reader-cpu")
	b.ReportMetric(before, "requests/s")
}
