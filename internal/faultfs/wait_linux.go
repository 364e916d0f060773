package faultfs

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"brownout/internal/sys/proc"
)

const (
	// PreciseSleepWindow is the length of the final part of a wait, which uses the kernel's timer because Go's timer
	// wakes up to 1.7 ms late (p99). It is short, since a goroutine in a system call keeps its P until the runtime
	// takes it away.
	PreciseSleepWindow = 2 * time.Millisecond
	// busyWaitTime is the final part of a delay, which is spent in a busy loop. Even with minimal slack, the kernel's
	// timer wakes 50 µs late at the median.
	busyWaitTime = 70 * time.Microsecond
	// killPollInterval is how often a wait checks whether its interrupted caller has been killed.
	killPollInterval = 5 * time.Millisecond
	// abandonPollInterval is the same for an intercepted call, whose caller can exit before the wait ends.
	abandonPollInterval = 100 * time.Millisecond
)

// waitBeforeCall blocks until an operation may begin. It waits for a hang to end, for the operations queued ahead at a
// rate limit, and for the operation's own delay. It returns early with EINTR if the caller was killed, and without an
// error if [Rules.Release] ends the wait.
func (s *Server) waitBeforeCall(ctx context.Context, call Call, d Decision, receipt Receipt) syscall.Errno {
	s.counters.waitingOps.Add(1)
	defer s.counters.waitingOps.Add(-1)
	w := waiter{server: s, ctx: ctx, release: *s.releaseWaits.Load()}
	whileRule := func(rule func(*Engine, Op) bool) func(*Engine) bool {
		return func(e *Engine) bool { return e.anyEngineFor(call, func(e *Engine) bool { return rule(e, call.Op) }) }
	}
	if d.Hang {
		if errno := w.waitUntil(farFuture(), whileRule((*Engine).Hangs)); errno != 0 || w.released {
			return errno
		}
	}
	if d.QueuedUntil > 0 {
		if errno := w.waitUntil(s.epoch.Add(d.QueuedUntil), whileRule((*Engine).HasRateLimit)); errno != 0 ||
			w.released {
			return errno
		}
	}
	if d.Delay > 0 {
		return w.delay(call, d, receipt)
	}
	return 0
}

func (s *Server) logHold(call Call, began time.Time, held time.Duration) {
	s.opt.Holds.Add(call, s.counters.epochNanos+int64(began.Sub(s.epoch)), held)
}

func farFuture() time.Time { return time.Now().Add(100 * 365 * 24 * time.Hour) }

// A waiter holds the state of one waiting operation.
type waiter struct {
	server   *Server
	ctx      context.Context
	release  chan struct{}
	released bool
}

// delay holds a call for its delay, and records how long that took.
func (w *waiter) delay(call Call, d Decision, receipt Receipt) syscall.Errno {
	if call.Own && call.Op != Read && !isIntercepted(w.ctx) {
		w.server.counters.lockingOps.Add(1)
		defer w.server.counters.lockingOps.Add(-1)
	}

	began := time.Now()
	errno := w.waitUntil(began.Add(d.Delay), nil)
	if errno == 0 && !w.released {
		held := time.Since(began)
		w.server.logHold(call, began, held)
		receipt.Held(d, held)
	}
	return errno
}

// waitUntil waits until end. If stillApplies is not nil, the wait also ends when it returns false for the active rules.
// Otherwise the wait continues when the rules change.
func (w *waiter) waitUntil(end time.Time, stillApplies func(*Engine) bool) syscall.Errno {
	w.server.conn.ensureIdleListener()
	for left := time.Until(end); left > PreciseSleepWindow; left = time.Until(end) {
		change := *w.server.rulesChanged.Load() // load the channel before the rules, so that no change is missed
		if stillApplies == nil {
			change = nil
		} else if !stillApplies(w.server.engine.Load()) {
			return 0
		}
		interrupted := w.ctx.Done()
		pause := left - PreciseSleepWindow
		if w.ctx.Err() != nil {
			// Any signal interrupts a request, including Go's preemption signals and the freezer's, but only once. The
			// wait ends only if the caller is being killed. The kernel does not report a later SIGKILL, so poll for it.
			if callerKilled(w.ctx) {
				w.server.killedWaits.Add(1)
				return syscall.EINTR
			}
			interrupted = nil
			pause = min(pause, killPollInterval)
		}
		if isAbandoned(w.ctx) {
			w.server.killedWaits.Add(1)
			return syscall.EINTR
		}
		if isIntercepted(w.ctx) {
			pause = min(pause, abandonPollInterval)
		}
		t := time.NewTimer(pause)
		select {
		case <-t.C:
		case <-interrupted:
			t.Stop()
		case <-change:
			t.Stop()
		case <-w.release:
			t.Stop()
			w.server.releasedWaits.Add(1)
			w.released = true
			return 0
		case <-w.server.conn.ended:
			t.Stop()
			return syscall.EINTR
		}
	}
	SleepPreciselyUntil(end)
	return 0
}

var preciseSleepers atomic.Int32 // the number of goroutines in [SleepPreciselyUntil]

// SleepPreciselyUntil sleeps until end with high precision, and blocks its thread meanwhile. end must be at most
// [PreciseSleepWindow] away.
func SleepPreciselyUntil(end time.Time) {
	// Reduce the timer slack from 50 µs to 1 ns. The thread keeps this setting, which is harmless.
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)

	// Concurrent busy loops would take the CPUs from the node.
	busyWait := busyWaitTime
	defer preciseSleepers.Add(-1)
	if preciseSleepers.Add(1) > 1 {
		busyWait = 0
	}
	for left := time.Until(end) - busyWait; left > 0; left = time.Until(end) - busyWait {
		ts := unix.NsecToTimespec(int64(left))
		_ = unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &ts, nil) // after EINTR the loop sleeps again
	}
	for time.Now().Before(end) {
	}
}

// callerKilled reports whether the calling thread has a pending SIGKILL or has exited. If that cannot be determined (no
// /proc, or a caller in another PID namespace), it returns false. Interrupting a call that was not killed would inject
// an unrequested fault, whereas a wait that continues ends within [MaxDelay].
func callerKilled(ctx context.Context) bool {
	caller, ok := fuse.FromContext(ctx)
	if !ok || caller.Pid == 0 {
		return false
	}
	st, err := proc.ReadStatus(int(caller.Pid)) // caller.Pid is a thread ID
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	return (st.SigPending|st.SharedPending)&(1<<(syscall.SIGKILL-1)) != 0
}
