package tracepoint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/dev/needs"
	"brownout/internal/sys/proc"
)

func TestWaitTimeCounterIncludesWaitsInProgress(t *testing.T) {
	const boot = 1<<48 - 150 // chosen so that the shifted time wraps around during the test
	start := func(at uint64) uint64 { return 1 - (boot+at)<<waiterBits }
	var c waitTimeCounter
	for _, tt := range []struct{ word, now, want uint64 }{
		{0, 50, 0},
		{start(100), 130, 30},
		{start(100) + start(140), 200, 160},
		{start(100) + start(140) - start(190), 200, 160}, // one wait ended just before the previous reading
		{start(100) + start(140) - start(190), 300, 250},
	} {
		if got := c.read(tt.word, boot+tt.now); got != tt.want {
			t.Errorf("at %d: %d, want %d", tt.now, got, tt.want)
		}
	}
}

// startShell starts a shell in a group. The shell runs script once release is called.
func startShell(t *testing.T, threads *ThreadTracer, group int, script string) (cmd *exec.Cmd, release func() error) {
	t.Helper()
	cmd = exec.CommandContext(t.Context(), "sh", "-c", "read _; "+script)
	cmd.Dir = t.TempDir()
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil && threads != nil {
		err = threads.Add(group, cmd.Process.Pid)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd, in.Close
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timeout: %s", what)
		}
	}
}

func TestThreadTracerCountsIOLockAndRunQueueWaits(t *testing.T) {
	needs.Host(t, needs.Root)
	threads, err := OpenThreads(5)
	needs.Supported(t, err)
	defer threads.Close()

	t.Run("synced writes of a child are counted, and pipes are not", func(t *testing.T) {
		cmd, release := startShell(t, threads, 0, "dd if=/dev/zero bs=512 count=7 status=none | "+
			"dd of=a bs=512 iflag=fullblock oflag=dsync status=none; dd if=a of=b bs=512 conv=fsync status=none")
		release()
		if err := cmd.Wait(); err != nil {
			t.Fatal(err)
		}
		got := threads.Totals(0)
		if got[NumSyncs] != 8 || got[NumWrites] != 7 || got[NumReads] < 8 || got[SyncTime] == 0 ||
			got[LockWaitTime] != 0 {
			t.Errorf("%d syncs in %d ns, %d writes, %d reads, %d ns on locks; want 8 syncs and 7 writes",
				got[NumSyncs], got[SyncTime], got[NumWrites], got[NumReads], got[LockWaitTime])
		}
		if again := threads.Totals(0); again[SyncTime] != got[SyncTime] || again[DiskWaitTime] != got[DiskWaitTime] {
			t.Errorf("times grow after the exit: %v, then %v", got, again)
		}
	})
	t.Run("a lock wait is counted while it is in progress", func(t *testing.T) {
		f, err := os.Create(filepath.Join(t.TempDir(), "lock"))
		if err == nil {
			defer f.Close()
			err = unix.Flock(int(f.Fd()), unix.LOCK_EX)
		}
		if err != nil {
			t.Fatal(err)
		}
		_, release := startShell(t, threads, 1, "exec flock "+strconv.Quote(f.Name())+" true")
		release()
		eventually(t, "50 ms on the lock", func() bool { return threads.Totals(1)[LockWaitTime] > 50e6 })
		if n := threads.Totals(1)[NumLockWaits]; n != 1 {
			t.Errorf("%d lock waits, want 1", n)
		}
	})
	t.Run("run-queue wait is charged to the task that had the CPU", func(t *testing.T) {
		for group, owner := range map[int]*ThreadTracer{0: nil, 2: threads, 3: threads} {
			cmd, release := startShell(t, owner, group, "printf spinner >/proc/$$/comm; while :; do :; done")
			if err := proc.PinToCPUs(cmd.Process.Pid, proc.AllowedCPUs()[:1]); err != nil {
				t.Fatal(err)
			}
			release()
		}
		eventually(t, "waits behind the other group and the neighbour", func() bool {
			a, b := threads.Totals(2), threads.Totals(3)
			return a[WaitBehindOtherGroups]+b[WaitBehindOtherGroups] > 10e6 &&
				threads.WaitsBehindExternalTasks(2)["spinner"]+threads.WaitsBehindExternalTasks(3)["spinner"] > 10e6
		})
		got := threads.Totals(2)
		if split := got[WaitBehindOtherGroups] + got[WaitBehindExternal] +
			got[WaitOnIdleCPU]; got[WaitBehindOwnGroup] > split/10 ||
			split > got[RunnableTime]+1e6 || got[ThrottledTime] != 0 {
			t.Errorf("totals = %v", got)
		}
	})
	t.Run("an eventfd is not a file", func(t *testing.T) {
		fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
		if err == nil {
			defer unix.Close(fd)
			err = threads.Add(4, os.Getpid())
		}
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			_, _ = unix.Write(fd, []byte{1, 0, 0, 0, 0, 0, 0, 0})
		}
		if n := threads.Totals(4)[NumWrites]; n > 50 {
			t.Errorf("%d writes to files", n)
		}
	})
}

// A lock wait that ends while the BPF programs are detached must stop adding to the wait time.
func TestLockWaitTimeStopsGrowingIfTheWaitEndsWhileTracingIsPaused(t *testing.T) {
	needs.Host(t, needs.Root)
	threads, err := OpenThreads(1)
	needs.Supported(t, err)
	defer threads.Close()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	lock := func() *os.File {
		f, err := os.Create(filepath.Join(t.TempDir(), "lock"))
		check(err)
		t.Cleanup(func() { f.Close() })
		check(unix.Flock(int(f.Fd()), unix.LOCK_EX))
		return f
	}
	grows := func(what string) {
		was := threads.Totals(0)[LockWaitTime]
		eventually(t, what, func() bool { return threads.Totals(0)[LockWaitTime] > was+10e6 })
	}
	wait := func(f *os.File) *exec.Cmd {
		cmd, release := startShell(t, threads, 0, "exec flock "+strconv.Quote(f.Name())+" true")
		check(release())
		eventually(t, "the wait", func() bool {
			call, _ := os.ReadFile("/proc/" + strconv.Itoa(cmd.Process.Pid) + "/syscall")
			return strings.HasPrefix(string(call), strconv.Itoa(unix.SYS_FLOCK)+" ")
		})
		return cmd
	}
	first := lock()
	second := lock()
	during := wait(first)
	after := wait(second)
	grows("the measurement")
	check(threads.Rest())
	check(first.Close())
	check(during.Wait())
	grows("the estimate")
	check(threads.Resume())
	was := threads.Totals(0)[LockWaitTime]
	check(second.Close())
	check(after.Wait())
	if now := threads.Totals(0)[LockWaitTime]; now != was || was < 20e6 || threads.AttachedFraction() >= 1 {
		t.Errorf("%d ns on locks, then %d, with coverage %v", was, now, threads.AttachedFraction())
	}
	wait(lock())
	grows("the next measurement")
}
