package telemetry

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// Threads of the test process block in system calls of different kinds.
func TestThreadsAreClassifiedByBlockingSyscall(t *testing.T) {
	needs.Host(t, needs.Root)
	if !canReadThreadSyscalls() {
		t.Skip("this kernel has no /proc/PID/syscall")
	}
	var pair, pipe [2]int
	var err error
	if pair, err = unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0); err != nil {
		t.Fatal(err)
	}
	if err := unix.Pipe(pipe[:]); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, fd := range []int{pair[0], pair[1], pipe[0], pipe[1]} {
			_ = unix.Close(fd)
		}
	})
	one := make([]byte, 1)
	for _, tt := range []struct {
		what       string
		wait, wake func()
	}{
		{run.ThreadsInSocketCall, func() { _, _ = unix.Read(pair[0], make([]byte, 1)) }, func() { _, _ = unix.Write(pair[1], one) }},
		{"", func() { _, _ = unix.Read(pipe[0], make([]byte, 1)) }, func() { _, _ = unix.Write(pipe[1], one) }},
		{
			run.ThreadsInPoll, func() { _, _ = unix.Poll([]unix.PollFd{{Fd: int32(pair[0]), Events: unix.POLLIN}}, -1) },
			func() { _, _ = unix.Write(pair[1], one) },
		},
	} {
		tid, done := make(chan int), make(chan struct{})
		go func() {
			defer close(done)
			runtime.LockOSThread()
			tid <- unix.Gettid()
			tt.wait()
		}()
		id := <-tid
		awaitSystemCall(t, id, unix.SYS_READ, unix.SYS_PPOLL)
		p := newProcessPoller(nil, selfPids, nil)
		p.pids = []int{os.Getpid()}
		if err := p.listThreads(); err != nil {
			t.Fatal(err)
		}
		p.stateCounts = map[string]float64{}
		for _, th := range p.threads {
			if th.tid == id {
				p.classifyThread(th)
				for _, what := range th.states {
					p.stateCounts[what]++
				}
			}
		}
		if len(p.stateCounts) > 1 || (tt.what != "" && p.stateCounts[tt.what] != 1) ||
			(tt.what == "" && len(p.stateCounts) > 0) {
			t.Errorf("a thread that waits for %q counts as %v", tt.what, p.stateCounts)
		}
		tt.wake()
		<-done
	}
}

func TestThreadsOfFrozenOrStoppedProcessCountAsStopped(t *testing.T) {
	cmd := exec.Command("sleep", "60")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	frozen := false
	p := newProcessPoller(nil, func() ([]int, error) { return []int{cmd.Process.Pid}, nil },
		func() bool { return frozen })
	want := func(stopped float64) {
		t.Helper()
		if err := p.poll(); err != nil {
			t.Fatal(err)
		}
		if p.stateCounts[run.Threads] != 1 || p.stateCounts[run.ThreadsStopped] != stopped {
			t.Errorf("threads are %v, want %g stopped", p.stateCounts, stopped)
		}
	}
	want(0)
	frozen = true
	want(1)
	frozen = false
	if err := cmd.Process.Signal(unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for st, err := proc.ReadStat(cmd.Process.Pid); st.State != 'T'; st, err = proc.ReadStat(cmd.Process.Pid) {
		if err != nil {
			t.Fatal(err)
		}
	}
	want(1)
}

func TestIOTotalKeepsTheCountsOfAProcessThatHasExited(t *testing.T) {
	var totals runningTotals
	for _, step := range []struct{ sum, want float64 }{{100, 100}, {150, 150}, {90, 150}, {100, 160}, {0, 160}, {5, 165}} {
		if got := totals.add(map[string]float64{run.WriteBytes: step.sum})[run.WriteBytes]; got != step.want {
			t.Errorf("with a sum of %v, the total is %v, want %v", step.sum, got, step.want)
		}
	}
}

// Threads use CPU time, are polled, and exit. The total run time must never decrease.
func TestTotalCPUTimeDoesNotDecreaseWhenThreadsExit(t *testing.T) {
	p := newProcessPoller(nil, selfPids, nil)
	var last float64
	poll := func() {
		t.Helper()
		if err := p.poll(); err != nil {
			t.Fatal(err)
		}
		if now := p.sched[run.SchedOnCPUTime]; now < last {
			t.Fatalf("threads ran for %g ns, and before for %g", now, last)
		}
		last = p.sched[run.SchedOnCPUTime]
	}
	for range 3 {
		busy, end := make(chan int), make(chan struct{})
		go func() {
			runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
			for began := time.Now(); time.Since(began) < 20*time.Millisecond; {
			}
			busy <- unix.Gettid()
			<-end
		}()
		tid := <-busy
		poll()
		close(end)
		// wait until the thread is gone; the main thread never exits
		for err := error(nil); err == nil && tid != os.Getpid(); {
			_, err = os.Stat(fmt.Sprintf("/proc/self/task/%d", tid))
		}
		poll()
	}
}

func TestNumberOfThreadsReadInOnePollIsBoundedAfterTheFirstPoll(t *testing.T) {
	var waiting []chan struct{}
	for range maxThreadsPerRound + 20 {
		started, end := make(chan struct{}), make(chan struct{})
		waiting = append(waiting, end)
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			close(started)
			<-end
		}()
		<-started
	}
	defer func() {
		for _, end := range waiting {
			close(end)
		}
	}()
	p := newProcessPoller(nil, selfPids, nil)
	if err := p.poll(); err != nil {
		t.Fatal(err)
	}
	countReadIn := func(round int) (count int) {
		for _, th := range p.threads {
			if th.lastPollRound == round {
				count++
			}
		}
		return count
	}
	// The thread of an earlier test may exit during the poll, so only those of this test are required.
	if got := countReadIn(1); got < len(waiting) {
		t.Errorf("the first poll read the CPU time of %d threads, want at least %d", got, len(waiting))
	}
	if err := p.poll(); err != nil {
		t.Fatal(err)
	}
	seen := countReadIn(2)
	n := len(p.threads)
	// number of the Go runtime's other threads
	runtimeThreads := n - len(waiting)
	if runtimeThreads < 0 || seen > maxThreadsPerRound || seen < maxThreadsPerRound-runtimeThreads ||
		(canReadThreadSyscalls() && p.stateCounts[run.ThreadsInFutex] < float64(len(waiting))*0.8) {
		t.Errorf("of %d threads %d were looked at, want %d; they are %v", n, seen, maxThreadsPerRound, p.stateCounts)
	}
}

// awaitSystemCall waits until a thread of this process sleeps in one of the given system calls. Before that, Go's
// scheduler may have put it to sleep on a futex.
func awaitSystemCall(t *testing.T, tid int, calls ...int) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/syscall", tid))
		if err != nil {
			t.Fatal(err)
		}
		number, _, _ := strings.Cut(string(text), " ")
		if n, err := strconv.Atoi(number); err == nil && slices.Contains(calls, n) {
			return
		}
	}
	t.Fatalf("thread %d is in none of the system calls %v", tid, calls)
}
