// Package sched raises and lowers the CPU scheduling priority of processes.
package sched

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"brownout/internal/sys/cgroup"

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
	AdmitProcess(os.Getpid())
	fifo := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: priority}
	return forEachThread("give real-time priority to", func(tid int) error { return unix.SchedSetAttr(tid, &fifo, 0) })
}

func normal(nice int32) *unix.SchedAttr {
	return &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: nice}
}

// SetNormal gives all current and future threads of this process normal scheduling and exact timers. The nice value
// ranks them only among the processes of their cgroup.
func SetNormal(nice int32) error {
	err := forEachThread("reset scheduling of", func(tid int) error {
		err := unix.SchedSetAttr(tid, normal(nice), 0)
		// Minimize the timer slack; by default a sleep ends up to 50 µs late.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/timerslack_ns", tid), []byte("1"), 0)
		return err
	})
	returnToOwnCgroup(os.Getpid())
	leftCgroup.Store(nil)
	return err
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

// SetChildNormal gives a newly started child normal scheduling, whatever priority it inherited.
func SetChildNormal(pid int) error {
	if err := unix.SchedSetAttr(pid, normal(0), 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("reset scheduling of process %d: %w", pid, err)
	}
	returnToOwnCgroup(pid)
	return nil
}

// leftCgroup is the directory of the cgroup that this process has left to get real-time priority, or nil.
var leftCgroup atomic.Pointer[string]

// AdmitProcess moves a process to a cgroup that admits real-time threads, if necessary; see [cgroup.RealTimeDirs].
func AdmitProcess(pid int) {
	own, top := cgroup.RealTimeDirs(pid)
	move(top, "cgroup.procs", pid)
	if own != "" && pid == os.Getpid() {
		leftCgroup.Store(&own)
	}
}

// AdmitThread is like [AdmitProcess] for the calling thread, which must be locked, and exit afterwards.
func AdmitThread() {
	if unix.Gettid() != os.Getpid() { // the main thread never exits
		_, top := cgroup.RealTimeDirs(os.Getpid())
		move(top, "tasks", 0)
	}
}

func returnToOwnCgroup(pid int) {
	if own := leftCgroup.Load(); own != nil {
		move(*own, "cgroup.procs", pid)
	}
}

// move moves a task to the cgroup at dir, unless dir is "". After an error, the task merely has a lower priority.
func move(dir, file string, id int) {
	if dir != "" {
		_ = os.WriteFile(filepath.Join(dir, file), []byte(strconv.Itoa(id)), 0)
	}
}
