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

// BenchmarkTracing reports the throughput that a saturated server loses to [Inspect], as the median over pairs of time
// slices with and without Inspect. "%lost-at-start" covers the first second, in which Inspect loads programs and
// symbols, and "%lost-later" the next one. "%lost" weighs the two as in an inspection of ten seconds.
//
// Each iteration is one pair and takes three seconds. This command takes under two minutes:
//
//	go test ./internal/observe -run '^$' -bench Tracing/postgres -benchtime 16x
func BenchmarkTracing(b *testing.B) {
	const postgres = "/usr/lib/postgresql/15/bin"
	needs.Host(b, needs.Root, needs.Program("ip"), needs.Program("redis-server"), needs.Program("redis-benchmark"),
		needs.File(postgres))
	pgbench := func(script string) string {
		return `export PATH=` + postgres + `:$PATH PGHOST=127.0.0.1 PGDATA=/tmp/pg PGDATABASE=postgres
			setpriv --reuid nobody sh -c 'initdb -N && pg_ctl -o "-k /tmp" start && pgbench -i -I dtGvp -s 8 &&
				pgbench -b ` + script + ` -M prepared -c 8 -T 3600'`
	}
	for _, tt := range []struct{ name, command, script string }{
		{"redis", "redis-server", `redis-server --save "" & until redis-cli ping; do sleep 0.1; done
			redis-benchmark -t get -n 2000000000 -q`},
		{"postgres-select-only", "postgres", pgbench("select-only")},
		{"postgres-tpcb-like", "postgres", pgbench("tpcb-like")},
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
			measureOverhead(b, tt.command, cmd.Process.Pid)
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
	var lostAtStart, lostLater, lost []float64
	var cpuAtStart, cpuLater time.Duration
	measure := func(cpu *time.Duration) float64 {
		began := cputime.Process()
		defer func() { *cpu += cputime.Process() - began }()
		return measureThroughput(root, cycle)
	}
	before := measureThroughput(root, cycle/2)
	for b.Loop() {
		ctx, stop := context.WithCancel(b.Context())
		var atStart, later float64
		var measuring sync.WaitGroup
		measuring.Go(func() {
			defer stop()
			atStart = measure(&cpuAtStart)
			later = measure(&cpuLater)
		})
		if in := must(Inspect(ctx, processes)); len(in.Requests) == 0 {
			b.Fatalf("no requests were traced: %q", in.Missing)
		}
		measuring.Wait()
		after := measureThroughput(root, cycle/2)
		percentLost := func(with float64) float64 { return 100 - 200*with/(before+after) }
		startWeight := cycle.Seconds() / 10
		lostAtStart = append(lostAtStart, percentLost(atStart))
		lostLater = append(lostLater, percentLost(later))
		lost = append(lost, percentLost(startWeight*atStart+(1-startWeight)*later))
		before = after
	}
	n := len(lost)
	for unit, losses := range map[string][]float64{
		"%lost": lost, "%lost-at-start": lostAtStart, "%lost-later": lostLater,
	} {
		slices.Sort(losses)
		b.ReportMetric(losses[n/2], unit)
	}
	// 95 % margin of error of the median
	b.ReportMetric(1.58*(lost[3*n/4]-lost[n/4])/math.Sqrt(float64(n)), "%margin")
	b.ReportMetric(100*cpuAtStart.Seconds()/cycle.Seconds()/float64(n), "%own-cpu-at-start")
	b.ReportMetric(100*cpuLater.Seconds()/cycle.Seconds()/float64(n), "%own-cpu-later")
	b.ReportMetric(before, "requests/s")
}
