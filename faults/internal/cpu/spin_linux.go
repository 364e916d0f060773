package cpu

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
)

// SpinMain is the main function of "brownout _spin", a busy loop. The process reports that it is ready, and starts the
// loop when it reads a line from stdin. It exits after the duration -for, or with its parent. With -wait it idles
// instead.
func SpinMain(args []string) int {
	fs := flag.NewFlagSet("_spin", flag.ContinueOnError)
	length := fs.Duration("for", 400*time.Millisecond, "duration of the busy loop; at most 10s")
	threads := fs.Int("threads", 1, "number of threads")
	wait := fs.Bool("wait", false, "idle until stdin is closed")
	uptime := fs.Bool("uptime", false, "only print CLOCK_MONOTONIC in nanoseconds")
	if err := fs.Parse(args); err != nil {
		return 2
	}
	if *uptime {
		fmt.Println(fault.Monotonic())
		return 0
	}
	if *wait {
		_, _ = io.Copy(io.Discard, os.Stdin)
		return 0
	}
	fmt.Print(spinnerReadyLine)
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		return 1
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(context.Background(), min(*length, 10*time.Second))
	defer cancel()
	runtime.GOMAXPROCS(*threads + 1)
	var wg sync.WaitGroup
	fmt.Println("spins")
	for range *threads {
		wg.Go(func() {
			for ctx.Err() == nil {
				for range 10_000 { // this inner loop takes a few microseconds
				}
			}
		})
	}
	select {
	case <-ctx.Done():
	case <-stop:
		cancel()
	}
	wg.Wait()
	return 0
}

// spinnerReadyLine is the line that the busy-loop process prints when it has started up and waits for the signal to
// begin.
const spinnerReadyLine = "ready\n"

// A spinner is a helper process that runs a busy loop inside a node's cgroup.
type spinner struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout io.ReadCloser // the spinner's stdout, on which it prints a line when it starts its busy loop
}

// startSpinner starts a spinner and moves it into a node's cgroup, where it waits for [spinner.begin]. The caller must
// stay on its OS thread until [spinner.kill], because Pdeathsig is tied to that thread. The spinner starts up outside
// the cgroup: startup takes 40 ms of CPU time, which would be seconds under a quota of 1% of a CPU.
func startSpinner(exe string, n *cluster.Node, threads int, length time.Duration) (*spinner, error) {
	cmd := exec.Command(exe, "_spin", "-threads", strconv.Itoa(threads), "-for", length.String())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start spin probe: %w", err)
	}
	s := &spinner{cmd, in, out}
	if _, err := io.ReadFull(out, make([]byte, len(spinnerReadyLine))); err != nil {
		s.kill()
		return nil, fmt.Errorf("start spin probe: %w", err)
	}
	if err := errors.Join(n.Group().Add(cmd.Process.Pid), copyNodeAffinity(cmd.Process.Pid, n)); err != nil {
		s.kill()
		return nil, err
	}
	return s, nil
}

// begin signals the spinner to start its busy loop.
func (s *spinner) begin() error { _, err := s.stdin.Write([]byte("\n")); return err }

// waitUntilSpinning blocks until the spinner has started its busy loop, or until it exits or is killed.
func (s *spinner) waitUntilSpinning() error { _, err := s.stdout.Read(make([]byte, 1)); return err }

// kill kills the spinner and waits for its exit.
func (s *spinner) kill() {
	s.stdin.Close()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait() // the error only reports the kill
}

// probeOverrunAllowance is how much longer than requested a measurement may take on a busy CPU.
const probeOverrunAllowance = 50 * time.Millisecond

// measureWithBusyLoop runs a busy loop in a node's cgroup for about length, and measures the cgroup's CPU usage. It
// measures between two quota period boundaries, because a throttled cgroup gets its CPU time in a burst at the start of
// each period.
//
// If competitorUsage is not nil, it must return the cumulative CPU time of the competing processes, which is measured
// too. The measurement then starts after the loop has run for settle. If the loop was slow to start, the measurement is
// shortened to meet ctx's deadline, to no less than half of length.
func measureWithBusyLoop(
	ctx context.Context, exe string, n *cluster.Node, threads int, length time.Duration,
	competitorUsage func() (time.Duration, error), settle time.Duration,
) (sample spinSample, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	s, err := startSpinner(exe, n, threads, settle+length+time.Second)
	if err != nil {
		return sample, err
	}
	defer s.kill()
	if err := s.begin(); err != nil {
		return sample, fmt.Errorf("start spin probe: %w", err)
	}
	type counters struct {
		when            time.Time
		usage           time.Duration
		periods         uint64
		throttled       uint64
		competitorUsage time.Duration
		stolen          time.Duration
	}
	cpus := allowedCPUList(n)
	read := func() (a counters, err error) {
		st, err := n.Group().Stat()
		if err == nil && !st.Has.CPU {
			err = errors.New("the cgroup has no CPU accounting")
		}
		a = counters{when: time.Now(), usage: st.Usage, periods: st.Periods, throttled: st.Throttled}
		if err == nil && competitorUsage != nil {
			a.competitorUsage, err = competitorUsage()
		}
		return a, err
	}
	if competitorUsage != nil {
		if err := s.waitUntilSpinning(); err != nil {
			return sample, fmt.Errorf("start spin probe: %w", err)
		}
		if end, ok := ctx.Deadline(); ok && settle > 0 { // starting takes a while on a contended CPU
			length = max(length/2, min(length, time.Until(end)-settle-probeOverrunAllowance))
		}
		if !fault.Sleep(ctx, settle) {
			return sample, ctx.Err()
		}
	}
	begin, err := read()
	if err != nil {
		return sample, err
	}
	begin.stolen = readStealTime(cpus)
	// first and last are the counters just after the start of a quota period. The first two periods are skipped,
	// because they compensate for earlier overruns.
	var first, last counters
	before := begin
	for time.Since(begin.when) < length {
		if !fault.Sleep(ctx, time.Millisecond) {
			return sample, ctx.Err()
		}
		now, err := read()
		if err != nil {
			return sample, err
		}
		if now.periods > before.periods {
			now.stolen = readStealTime(cpus)
			if first.when.IsZero() && now.periods >= begin.periods+2 {
				first = now
			}
			last = now
		}
		before = now
	}
	before.stolen = readStealTime(cpus)
	sample.Periods = before.periods - begin.periods
	sample.ThrottledPeriods = before.throttled - begin.throttled
	if first.when.IsZero() || last.periods < first.periods+2 { // no quota is enforced, so measure the whole length
		first, last = begin, before
	}
	sample.WallTime = last.when.Sub(first.when)
	sample.Usage = last.usage - first.usage
	sample.CompetitorUsage = last.competitorUsage - first.competitorUsage
	if sample.WallTime <= 0 {
		return sample, errors.New("too short to measure: no time was left for the probe")
	}
	sample.Percent = percentOf(sample.Usage, sample.WallTime)
	sample.StealPercent = min(100, percentOf(last.stolen-first.stolen, sample.WallTime)/float64(max(len(cpus), 1)))
	return sample, nil
}

// allowedCPUList returns the CPUs that a node may use, or nil if they cannot be read.
func allowedCPUList(n *cluster.Node) []int {
	list, err := AllowedCPUs(n)
	if err != nil {
		return nil
	}
	cpus, _ := tenant.ParseCPUs(list)
	return cpus
}

// readStealTime returns the cumulative steal time of the CPUs, accurate to one timer tick.
func readStealTime(cpus []int) (sum time.Duration) {
	h, err := proc.ReadHost()
	if err != nil {
		return 0
	}
	for _, i := range cpus {
		sum += h.PerCPU[i].Steal
	}
	return sum
}

// BusyThreadsFor returns the smallest number of busy threads that together demand more than percent of a CPU on a
// shared host. More threads would reduce accuracy: each thread overruns the quota by up to a timer tick per period,
// which the kernel subtracts from later periods.
func BusyThreadsFor(percent float64) int {
	return min(int(percent/60)+1, NumUsableCPUs())
}

// NumUsableCPUs returns the number of CPUs that this process may use.
func NumUsableCPUs() int { return len(tenant.UsableCPUs()) }
