package proc

import (
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// DefaultTimerSlack is Linux's default timer slack: the time by which a thread's sleep may overrun.
const DefaultTimerSlack = 50 * time.Microsecond

// ResetTimerSlack resets the calling thread's timer slack to the default. A new process inherits the slack of the
// thread that starts it, and some of brownout's threads change their slack. A slack of 5 ms triples the latency of a
// program under test.
func ResetTimerSlack() {
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(DefaultTimerSlack), 0, 0, 0)
}

// RunOnDisposableThread runs f on a thread that exits afterwards, so that permanent changes to the thread (cgroups, a
// time namespace for children) affect nothing else. That thread is never the main thread, and has the default timer
// slack. The call waits for its exit, because a v1 cgroup lists the whole process while it holds one of its threads.
func RunOnDisposableThread(f func()) {
	const pollInterval, exitTimeout = 50 * time.Microsecond, 5 * time.Second
	tid := runOnLockedThread(f)

	pause := unix.NsecToTimespec(int64(pollInterval))
	deadline := time.Now().Add(exitTimeout)
	for unix.Tgkill(os.Getpid(), tid, 0) == nil && time.Now().Before(deadline) {
		_ = unix.Nanosleep(&pause, nil) // a signal only shortens the pause
	}
}

// runOnLockedThread runs f, and returns the id of its thread, which is about to exit.
func runOnLockedThread(f func()) (tid int) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the thread ends with this goroutine
		tid = unix.Gettid()
		if tid == os.Getpid() {
			tid = runOnLockedThread(f) // the nested call gets another thread, since this goroutine occupies the main thread
			runtime.UnlockOSThread()
			return
		}
		ResetTimerSlack()
		f()
	}()
	<-done
	return tid
}
