package seccomp

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// MeasureOverhead returns the latency that interception adds to a system call that is continued immediately. It
// compares the medians of n fdatasync calls on a memfd, with and without a filter.
func MeasureOverhead(n int) (cost time.Duration, err error) {
	onDisposableThread(func() { cost, err = measureCostOnThisThread(max(n, 1)) })
	return cost, err
}

func measureCostOnThisThread(n int) (time.Duration, error) {
	fd, err := unix.MemfdCreate("trap", unix.MFD_CLOEXEC)
	if err != nil {
		return 0, fmt.Errorf("create memfd: %w", err)
	}
	defer unix.Close(fd)
	median := func() time.Duration {
		took := make([]time.Duration, n)
		for i := range took {
			begin := time.Now()
			_ = unix.Fdatasync(fd)
			took[i] = time.Since(begin)
		}
		slices.Sort(took)
		return took[n/2]
	}
	baseline := median()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, fmt.Errorf("set no_new_privs: %w", err)
	}
	l, err := Install(SyncCalls)
	if err != nil {
		return 0, err
	}
	go func() { // this goroutine returns when the filtered thread exits
		defer l.Close()
		_ = l.Serve(func(c Call) { l.Continue(c.ID) })
	}()
	return median() - baseline, nil
}

// onDisposableThread runs f on a thread that exits afterwards. It never uses the main thread, which cannot exit.
func onDisposableThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the changes that f makes to the thread end with the thread
		if unix.Gettid() == os.Getpid() {
			onDisposableThread(f) // the nested call gets another thread, since this goroutine occupies the main thread
			runtime.UnlockOSThread()
			return
		}
		f()
	}()
	<-done
}
