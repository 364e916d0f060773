package tracer

import (
	"os"
	"os/signal"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Every stop of a traced thread adds to the length of a call, so the server's thread waits for stops itself, and not
// through a channel. It sleeps until it gets SIGCHLD, which the kernel sends at each stop.

// A ptraceEvent reports that a traced thread has stopped or exited.
type ptraceEvent struct {
	tid    int
	status unix.WaitStatus
	at     time.Time // when the tracer collected it
}

// prepareForEvents makes the calling thread the one that waits for events. wake ends its current or next wait.
func prepareForEvents() (wake func()) {
	pid, tid := os.Getpid(), unix.Gettid()
	wake = func() { _ = unix.Tgkill(pid, tid, unix.SIGCHLD) }

	// While the thread is not waiting, the kernel delivers the signal to another thread.
	missed := make(chan os.Signal, 1)
	signal.Notify(missed, unix.SIGCHLD)
	go func() {
		for range missed {
			wake()
		}
	}()
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, onlySIGCHLD(), nil) // fails only for invalid arguments
	return wake
}

// setRealTimePriority sets whether the calling thread preempts the traced ones. If the kernel refuses, a busy host only
// makes the delays less exact, which their measured lengths show.
func setRealTimePriority(on bool) {
	policy, priority := unix.SCHED_NORMAL, int32(0)
	if on {
		policy, priority = unix.SCHED_FIFO|unix.SCHED_RESET_ON_FORK, 1
	}
	// Unlike sched_setattr, this call keeps the nice value.
	_, _, _ = unix.Syscall(unix.SYS_SCHED_SETSCHEDULER, 0, uintptr(policy), uintptr(unsafe.Pointer(&priority)))
}

func onlySIGCHLD() *unix.Sigset_t {
	var set unix.Sigset_t
	set.Val[0] = 1 << (unix.SIGCHLD - 1)
	return &set
}

// handleEventsUntil handles the events of traced threads, and releases the calls that are due, until done returns true
// or the time limit has passed.
func (t *server) handleEventsUntil(limit time.Duration, done func() bool) {
	deadline := time.Now().Add(limit)
	for {
		t.collectEvents()
		for len(t.events) > 0 {
			e := t.events[0]
			t.events = t.events[1:]
			t.handleEvent(e)
		}
		t.releaseDueCalls()

		timeout := time.Until(deadline)
		if done() || timeout <= 0 {
			return
		}
		if len(t.held) > 0 {
			timeout = min(timeout, time.Until(t.held[0].due))
		}
		awaitSIGCHLD(max(timeout, 0))
	}
}

func awaitSIGCHLD(timeout time.Duration) {
	const kernelSigsetBytes = 8
	limit := unix.NsecToTimespec(int64(timeout))
	_, _, _ = unix.Syscall6(unix.SYS_RT_SIGTIMEDWAIT, uintptr(unsafe.Pointer(onlySIGCHLD())), 0,
		uintptr(unsafe.Pointer(&limit)), kernelSigsetBytes, 0, 0)
}

// collectEvents appends all pending events to t.events. Taking one at a time would starve the threads that the kernel
// lists last.
func (t *server) collectEvents() {
	for {
		var status unix.WaitStatus
		tid, _ := unix.Wait4(-1, &status, unix.WALL|unix.WNOHANG, nil)
		if tid <= 0 {
			return
		}
		t.events = append(t.events, ptraceEvent{tid, status, time.Now()})
	}
}

// collectEventsInBackground collects events until stop is called. The caller must not use t.events meanwhile.
func (t *server) collectEventsInBackground() (stop func()) {
	stopped := make(chan struct{})
	go func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(time.Millisecond):
				t.collectEvents()
			}
		}
	}()
	return func() { stopped <- struct{}{} }
}
