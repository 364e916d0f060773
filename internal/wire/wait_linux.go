package wire

import (
	"fmt"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// The loop sleeps for forcedSleep if it has not slept for maxBusyTime, to stay below realTimeCPULimit.
	maxBusyTime = 100 * time.Millisecond
	forcedSleep = 50 * time.Microsecond

	// The Go scheduler preempts a goroutine every 10 ms, which could happen just when the loop wakes up to send. The
	// loop therefore yields every yieldInterval, before a sleep of at least yieldMargin.
	yieldInterval = 5 * time.Millisecond
	yieldMargin   = 200 * time.Microsecond

	idleTimeout = 50 * time.Millisecond // the loop counts as idle after this long without a frame
)

// wait returns when the loop may have a frame to read, a frame to write or a request.
func (l *forwardingLoop) wait(now time.Duration) error {
	due, hasFrames := l.engine.Next()
	if hasFrames && due <= now {
		return nil
	}
	if !l.pacer.isCoalescing() { // otherwise the loop postpones work
		defer func() { l.saturation.recordWait(l.clock.Now() - now) }()
	}

	p := l.pacer.nextPause(now, due, l.engine.MinDelay())
	if p.spin {
		for l.clock.Now() < p.until {
		}
		l.pacer.recordSpin(p.until - now)
		l.stats.Spun += p.until - now
		return nil
	}

	if now-l.lastYield > yieldInterval && p.until-now > yieldMargin {
		runtime.Gosched()
		l.lastYield = now
	}
	return l.sleep(p)
}

// sleep blocks until the pause ends. It uses ppoll, because a TAP device in an epoll set makes every sender run a
// callback, even while the loop is awake. The deadline is a timerfd, which has no slack and stays armed across sleeps.
func (l *forwardingLoop) sleep(p pause) error {
	if err := l.setTimer(p.until); err != nil {
		return err
	}

	const timer, request, tap = 0, 1, 2
	fds := []unix.PollFd{
		timer:   {Fd: int32(l.timerFD), Events: unix.POLLIN},
		request: {Fd: int32(l.wakeFD), Events: unix.POLLIN},
		tap:     {Fd: tapFD, Events: unix.POLLIN},
	}
	if p.ignoreTAP {
		fds = fds[:tap]
	}

	idle := p.until == 0 && !l.pacer.readSinceSleep
	if errno := poll(fds, idle); errno != 0 && errno != unix.EINTR {
		return fmt.Errorf("ppoll: %w", errno)
	}

	now := l.clock.Now()
	l.stats.Wakeups++
	l.pacer.recordWakeup(now)
	if fds[timer].Revents != 0 {
		l.pacer.recordTimerLateness(now - p.until)
	}
	if fds[request].Revents != 0 {
		rawRead(l.wakeFD, l.scratch[:8])
	}
	return nil
}

// setTimer arms the timer, or disarms it if deadline is 0. Either clears an expiry, so the timer is never read.
func (l *forwardingLoop) setTimer(deadline time.Duration) error {
	if deadline == l.timerDeadline {
		return nil
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(deadline))}
	if err := unix.TimerfdSettime(l.timerFD, unix.TFD_TIMER_ABSTIME, &spec, nil); err != nil {
		return fmt.Errorf("timerfd_settime: %w", err)
	}
	l.timerDeadline = deadline
	return nil
}

// poll waits for one of fds. Unless the loop is idle, it waits for at most idleTimeout and bypasses the Go scheduler,
// whose monitor thread would otherwise wake up with each frame and use more CPU time than the loop.
func poll(fds []unix.PollFd, idle bool) unix.Errno {
	if idle {
		_, _, errno := unix.Syscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&fds[0])), uintptr(len(fds)), 0, 0, 0, 0)
		return errno
	}
	timeout := unix.NsecToTimespec(int64(idleTimeout))
	_, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&fds[0])), uintptr(len(fds)),
		uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
	return errno
}

// sleepIfAlwaysBusy sleeps briefly if the thread has not blocked since the previous check. Only the kernel knows that,
// because ppoll returns at once if a frame is waiting.
func (l *forwardingLoop) sleepIfAlwaysBusy(now time.Duration) {
	if now-l.lastBusyCheck < maxBusyTime {
		return
	}

	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_THREAD, &usage) != nil || int64(usage.Nvcsw) == l.timesBlocked {
		l.stats.Yields++
		length := unix.NsecToTimespec(int64(forcedSleep))
		unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &length, nil)
	}
	l.lastBusyCheck = now
	l.timesBlocked = int64(usage.Nvcsw)
}
