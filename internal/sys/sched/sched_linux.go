// Package sched raises and lowers the CPU scheduling priority of processes.
package sched

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// SetRealTimePriority gives all current and future threads of this process a SCHED_FIFO priority (1 to 99). If a thread
// runs for longer than limit without sleeping (RLIMIT_RTTIME), the kernel sends SIGXCPU repeatedly, or kills the
// process if kill is set.
//
// All threads need the priority: on a busy host, a real-time thread stalled for up to 140 ms while it waited for a
// runtime thread of normal priority.
func SetRealTimePriority(priority uint32, limit time.Duration, kill bool) error {
	rlimit := unix.Rlimit{Cur: uint64(limit.Microseconds()), Max: unix.RLIM_INFINITY}
	if kill {
		rlimit.Max = rlimit.Cur
	}
	if err := unix.Setrlimit(unix.RLIMIT_RTTIME, &rlimit); err != nil {
		return fmt.Errorf("limit real-time threads: %w", err)
	}
	fifo := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: priority}
	return forEachThread("give real-time priority to", func(tid int) error { return unix.SchedSetAttr(tid, &fifo, 0) })
}

// SetOwnNice gives all current and future threads of this process normal scheduling and a nice value (-20 to 19). With
// autogroups (sched(7)), the nice value counts only within the session, so a session leader also sets the autogroup's
// value.
func SetOwnNice(nice int32) error {
	if err := setSessionNice(nice); err != nil {
		return err
	}
	ordinary := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: nice}
	return forEachThread("favour", func(tid int) error {
		// Minimize the timer slack; by default a sleep ends up to 50 µs late.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/timerslack_ns", tid), []byte("1"), 0)
		return unix.SchedSetAttr(tid, &ordinary, 0)
	})
}

// setSessionNice sets the nice value of this process's autogroup, if the process leads its session.
func setSessionNice(nice int32) error {
	if sid, _ := unix.Getsid(0); sid != os.Getpid() {
		return nil
	}
	err := os.WriteFile("/proc/self/autogroup", strconv.AppendInt(nil, int64(nice), 10), 0)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("set nice value of the session: %w", err)
	}
	return nil
}

// forEachThread calls f for each current thread of this process. action describes f in error messages.
func forEachThread(action string, f func(tid int) error) error {
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return fmt.Errorf("%s all threads: %w", action, err)
	}
	for _, t := range tasks {
		tid, err := strconv.Atoi(t.Name())
		if err != nil {
			continue
		}
		if err := f(tid); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("%s thread %d: %w", action, tid, err)
		}
	}
	return nil
}

// SetNormalScheduling gives a newly started child normal scheduling and a nice value, whatever priority it inherited.
func SetNormalScheduling(pid int, nice int32) error {
	ordinary := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: nice}
	if err := unix.SchedSetAttr(pid, &ordinary, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("reset scheduling of process %d: %w", pid, err)
	}
	return nil
}

// helperNice gives a thread three times the default weight.
const helperNice = -5

// KeepUpWithNodes raises the CPU weight of this process and its future children. It is for a process that requests pass
// through, and that runs outside the nodes' prioritized cgroup. Without the permission, the process only waits longer.
func KeepUpWithNodes() {
	_ = setSessionNice(helperNice)
	_ = forEachThread("favour", func(tid int) error { return unix.Setpriority(unix.PRIO_PROCESS, tid, helperNice) })
}

// ResetThreadNice undoes [KeepUpWithNodes] for the calling thread, so that a process that it starts has the default.
func ResetThreadNice() { _ = unix.Setpriority(unix.PRIO_PROCESS, 0, 0) }
