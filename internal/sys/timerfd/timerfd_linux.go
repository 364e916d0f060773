package timerfd

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A Timer sleeps precisely by means of a timerfd. Only one goroutine may use it at a time.
type Timer struct {
	f       *os.File
	rawConn syscall.RawConn
	// the armUnlessExpired method, stored so that each sleep does not create a new method value
	pollFunc func(fd uintptr) bool

	deadline time.Time
	errno    syscall.Errno
}

// New returns a timer that uses CLOCK_MONOTONIC.
func New() (*Timer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create timerfd: %w", err)
	}
	t := &Timer{f: os.NewFile(uintptr(fd), "timerfd")}
	t.pollFunc = t.armUnlessExpired
	if t.rawConn, err = t.f.SyscallConn(); err != nil {
		t.f.Close()
		return nil, fmt.Errorf("create timerfd: %w", err)
	}
	return t, nil
}

// Close releases the timer.
func (t *Timer) Close() error { return t.f.Close() }

// Sleep waits until the given time. If ctx ends first, it returns the error of ctx.
func (t *Timer) Sleep(ctx context.Context, until time.Time) error {
	d := time.Until(until)
	if err := ctx.Err(); err != nil || d <= 0 {
		return err
	}
	// Watching ctx is too expensive for a short sleep. A cancellation is then noticed when the sleep ends.
	if d > 50*time.Millisecond {
		interrupted := make(chan struct{})
		stop := context.AfterFunc(ctx, func() {
			_ = t.f.SetReadDeadline(time.Unix(1, 0))
			close(interrupted)
		})
		defer func() {
			if !stop() {
				<-interrupted // wait for the callback, or its deadline would interrupt the next sleep
				_ = t.f.SetReadDeadline(time.Time{})
			}
		}()
	}
	t.deadline = until
	t.errno = 0
	if err := t.rawConn.Read(t.pollFunc); err != nil && ctx.Err() == nil {
		return fmt.Errorf("wait for timerfd: %w", err)
	}
	if t.errno != 0 {
		return fmt.Errorf("set timerfd: %w", t.errno)
	}
	return ctx.Err()
}

// armUnlessExpired returns true if the deadline has passed or the timer cannot be set. Otherwise it sets the timer to
// the deadline, which also clears earlier expirations, so the file is never read. It makes a raw system call, so that
// the runtime's sysmon thread is not woken.
func (t *Timer) armUnlessExpired(fd uintptr) bool {
	d := time.Until(t.deadline)
	if d <= 0 {
		return true
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}
	_, _, t.errno = unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
	return t.errno != 0
}
