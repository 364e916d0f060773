package proc

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The precision of a target's timers must not depend on which thread started the target.
func TestChildProcessGetsDefaultTimerSlackAfterReset(t *testing.T) {
	var got string
	RunOnDisposableThread(func() {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(5*time.Millisecond), 0, 0, 0)
		ResetTimerSlack()
		out, err := exec.Command("cat", "/proc/self/timerslack_ns").Output()
		if err != nil {
			t.Error(err)
		}
		got = strings.TrimSpace(string(out))
	})
	if got != "50000" {
		t.Errorf("a process that this thread started has a timer slack of %s ns, want 50000", got)
	}
}

func TestDisposableThreadHasExitedOnReturn(t *testing.T) {
	for range 200 {
		var tid int
		RunOnDisposableThread(func() { tid = unix.Gettid() })
		if unix.Tgkill(unix.Getpid(), tid, 0) == nil {
			t.Fatalf("thread %d still exists", tid)
		}
	}
}
