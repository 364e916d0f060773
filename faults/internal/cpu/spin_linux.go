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

// SpinMain is "brownout _spin", a busy loop. It reports that it is ready, starts when it reads a line from stdin, and
// exits after -for or with its parent. With -wait it idles.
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
	fmt.Print(spinReady)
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
				for range 10_000 { // some microseconds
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

// spinReady is what a spinner says when all that is left to do is to spin.
const spinReady = "ready\n"

// A spinner is a helper process that spins inside a node's cgroup.
type spinner struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out io.ReadCloser // a line, when it spins
}

// startSpin puts a spinner into a node's cgroup; begin lets it go. The caller
// must stay on its OS thread until end: the death signal is the thread's. It gets
// ready outside: a program's start takes 40 ms of CPU time, which is seconds in a
// group that gets a hundredth of a CPU.
func startSpin(exe string, n *cluster.Node, threads int, length time.Duration) (*spinner, error) {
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
	if _, err := io.ReadFull(out, make([]byte, len(spinReady))); err != nil {
		s.end()
		return nil, fmt.Errorf("start spin probe: %w", err)
	}
	if err := errors.Join(n.Group().Add(cmd.Process.Pid), joinCPUs(cmd.Process.Pid, n)); err != nil {
		s.end()
		return nil, err
	}
	return s, nil
}

func (s *spinner) begin() error { _, err := s.in.Write([]byte("\n")); return err }

// begun returns when it spins. It ends by itself, at the latest when it is killed.
func (s *spinner) begun() error { _, err := s.out.Read(make([]byte, 1)); return err }

func (s *spinner) end() {
	s.in.Close()
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait() // killed: what it says is known
}

// A spinSample is what a node's cgroup got while a spinner wanted everything.
type spinSample struct {
	percent   float64 // of one CPU, of the whole group
	wall      time.Duration
	periods   uint64
	throttled uint64
	beside    time.Duration // what others used in the same time, if that was asked
	usage     time.Duration // and the group
	stolen    float64       // of each CPU by the hypervisor, in percent: nobody here had it
}

// spinSlack is what a look may take beyond its length on a busy CPU.
const spinSlack = 50 * time.Millisecond

// spin lets a spinner run for about length and measures between the ends of two
// enforcement periods, because the group gets its share in lumps: one at the
// begin of each period. If what others used is to be compared with it, their
// clock is beside, and the look begins when the spinner has spun for settle; it is
// shorter, down to a half, if the spinner took long to begin.
func spin(
	ctx context.Context, exe string, n *cluster.Node, threads int, length time.Duration,
	beside func() (time.Duration, error), settle time.Duration,
) (look spinSample, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	s, err := startSpin(exe, n, threads, settle+length+time.Second)
	if err != nil {
		return look, err
	}
	defer s.end()
	if err := s.begin(); err != nil {
		return look, fmt.Errorf("start spin probe: %w", err)
	}
	type at struct {
		when      time.Time
		usage     time.Duration
		periods   uint64
		throttled uint64
		beside    time.Duration
		stolen    time.Duration
	}
	cpus := cpusOf(n)
	read := func() (a at, err error) {
		st, err := n.Group().Stat()
		if err == nil && !st.Has.CPU {
			err = errors.New("the cgroup has no CPU accounting")
		}
		a = at{when: time.Now(), usage: st.Usage, periods: st.Periods, throttled: st.Throttled}
		if err == nil && beside != nil {
			a.beside, err = beside()
		}
		return a, err
	}
	if beside != nil {
		if err := s.begun(); err != nil {
			return look, fmt.Errorf("start spin probe: %w", err)
		}
		if end, ok := ctx.Deadline(); ok && settle > 0 { // on a CPU that others want to begin takes a while
			length = max(length/2, min(length, time.Until(end)-settle-spinSlack))
		}
		if !fault.Sleep(ctx, settle) {
			return look, ctx.Err()
		}
	}
	begin, err := read()
	if err != nil {
		return look, err
	}
	begin.stolen = stolen(cpus)
	var first, last at // right after a period's begin; the first two repay what was overrun before
	before := begin
	for time.Since(begin.when) < length {
		if !fault.Sleep(ctx, time.Millisecond) {
			return look, ctx.Err()
		}
		now, err := read()
		if err != nil {
			return look, err
		}
		if now.periods > before.periods {
			now.stolen = stolen(cpus)
			if first.when.IsZero() && now.periods >= begin.periods+2 {
				first = now
			}
			last = now
		}
		before = now
	}
	before.stolen = stolen(cpus)
	look.periods = before.periods - begin.periods
	look.throttled = before.throttled - begin.throttled
	if first.when.IsZero() || last.periods < first.periods+2 { // nothing enforces: the whole length will do
		first, last = begin, before
	}
	look.wall = last.when.Sub(first.when)
	look.usage = last.usage - first.usage
	look.beside = last.beside - first.beside
	if look.wall <= 0 {
		return look, errors.New("too short to measure: no time was left for the probe")
	}
	look.percent = percentOf(look.usage, look.wall)
	look.stolen = min(100, percentOf(last.stolen-first.stolen, look.wall)/float64(max(len(cpus), 1)))
	return look, nil
}

// cpusOf are those that a node may use; none if nobody knows.
func cpusOf(n *cluster.Node) []int {
	list, err := AllowedCPUs(n)
	if err != nil {
		return nil
	}
	cpus, _ := tenant.ParseCPUs(list)
	return cpus
}

// stolen is what the hypervisor has withheld from some CPUs so far, to a tick.
func stolen(cpus []int) (sum time.Duration) {
	h, err := proc.ReadHost()
	if err != nil {
		return 0
	}
	for _, i := range cpus {
		sum += h.PerCPU[i].Steal
	}
	return sum
}

// SpinThreads returns the fewest threads that demand more than percent of a CPU on a shared host. More would hurt
// accuracy: each overruns the quota by up to a timer tick per period, which the cgroup repays later.
func SpinThreads(percent float64) int {
	return min(int(percent/60)+1, Usable())
}

// Usable returns the number of CPUs that this process may use.
func Usable() int { return len(tenant.UsableCPUs()) }
