// Package sysmon reduces the CPU cost of sysmon, the Go runtime's monitor thread, by raising its timer slack.
package sysmon

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/sys/beat"
	"brownout/internal/sys/proc"
)

const (
	// relaxedTimerSlack is sysmon's timer slack during [Relax]. A goroutine in a system call may keep other goroutines
	// from running for that much longer.
	relaxedTimerSlack = 5 * time.Millisecond
	// DozeTimerSlack is sysmon's timer slack while every caller of [Relax] has also called [Doze]. It lets sysmon sleep
	// much longer than relaxedTimerSlack does.
	DozeTimerSlack = 100 * time.Millisecond
	// extraProcs is added to GOMAXPROCS to make up for the Ps that system calls hold for longer. With two extra Ps on
	// two CPUs, a garbage collection took three times as long.
	extraProcs = 1
	// numIdleThreads is how many idle threads are started in advance. sysmon starts a thread for a waiting goroutine
	// only if none is idle, and such a thread would inherit sysmon's timer slack.
	numIdleThreads = 16
	// slackResetInterval is how often the default timer slack is restored on threads that have inherited sysmon's
	// slack.
	slackResetInterval = 500 * time.Millisecond
	// threadListStride is the number of those intervals after which the threads are listed even if their number is
	// unchanged, because a new thread may have replaced another.
	threadListStride = 10
)

var (
	mu sync.Mutex
	// Numbers of calls of Relax and of Doze that are still in effect.
	numRelaxCalls int
	numDozeCalls  int
	sysmonTID     int    // sysmon's thread ID while it is relaxed, otherwise 0
	stopRelaxing  func() // stops resetInheritedSlack and restores sysmon's timer slack
)

// Relax lets the runtime's sysmon thread sleep longer until restore is called. After each long system call, sysmon
// polls every 20 µs, 50 times or more. A wake-up costs about 30 µs on a virtual machine, which took a third of a file
// system server's CPU time.
//
// Relax is best effort: if the kernel refuses, nothing changes.
func Relax() (restore func()) {
	addRelaxCalls(+1)
	return sync.OnceFunc(func() { addRelaxCalls(-1) })
}

// Doze raises sysmon's timer slack further, to [DozeTimerSlack], until wake is called. It takes effect only while every
// caller of [Relax] has called Doze. A goroutine in a system call then keeps its P (a scheduler slot; see GOMAXPROCS)
// for that long, so the caller must have spare Ps.
func Doze() (wake func()) {
	doze := func(delta int) {
		mu.Lock()
		defer mu.Unlock()
		numDozeCalls += delta
		updateSlack()
	}
	doze(+1)
	return sync.OnceFunc(func() { doze(-1) })
}

// Demote is like [Relax] for a real-time process whose goroutines rarely block in system calls. It adds no P. It gives
// sysmon normal scheduling, because the kernel ignores the timer slack of a real-time thread. It lasts until the
// scheduling of all threads is set again.
func Demote() {
	if tid, ok := findSysmon(); ok {
		_ = unix.SchedSetAttr(tid, &unix.SchedAttr{Policy: unix.SCHED_NORMAL}, 0) // If this fails, nothing changes.
		setSlack(tid, relaxedTimerSlack)
	}
}

// updateSlack sets sysmon's timer slack according to the current callers of Relax and Doze. The caller holds mu.
func updateSlack() {
	switch {
	case sysmonTID == 0:
	case numDozeCalls >= numRelaxCalls:
		setSlack(sysmonTID, DozeTimerSlack)
	default:
		setSlack(sysmonTID, relaxedTimerSlack)
		// interrupts a long sleep that is in progress; the runtime ignores the signal
		_ = unix.Tgkill(os.Getpid(), sysmonTID, unix.SIGURG)
	}
}

// addRelaxCalls adds delta to the number of active [Relax] calls. The first call relaxes sysmon, and the end of the
// last one restores it.
func addRelaxCalls(delta int) {
	mu.Lock()
	defer mu.Unlock()
	defer updateSlack()
	before := numRelaxCalls
	numRelaxCalls += delta
	switch {
	case before == 0:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + extraProcs)
		startThreads(numIdleThreads)
		tid, ok := findSysmon()
		if !ok {
			return
		}
		sysmonTID = tid
		ctx, cancel := context.WithCancel(context.Background())
		var done sync.WaitGroup
		done.Go(func() { resetInheritedSlack(ctx, tid) })
		stopRelaxing = func() {
			cancel()
			done.Wait()
			sysmonTID = 0
			setSlack(tid, 0) // 0 restores the thread's default slack
		}
	case numRelaxCalls == 0:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - extraProcs)
		if stopRelaxing != nil {
			stopRelaxing()
			stopRelaxing = nil
		}
	}
}

// startThreads makes the runtime create threads until it has n idle ones.
func startThreads(n int) {
	var started, finished sync.WaitGroup
	started.Add(n)
	for range n {
		finished.Go(func() {
			runtime.LockOSThread() // locking makes each waiting goroutine occupy its own thread
			defer runtime.UnlockOSThread()
			started.Done()
			started.Wait()
		})
	}
	finished.Wait()
}

// resetInheritedSlack periodically restores the default timer slack of the threads that inherited sysmon's, until ctx
// ends.
func resetInheritedSlack(ctx context.Context, monitorTID int) {
	t := beat.New(slackResetInterval, 0)
	defer t.Stop()
	known := map[int]bool{monitorTID: true}
	lastCount := 0
	for round, more := 0, true; more; round++ {
		select {
		case <-t.C:
		case <-ctx.Done():
			more = false // make one final pass
		}
		count, _ := runtime.ThreadCreateProfile(nil) // much cheaper than a listing
		if more && count == lastCount && round%threadListStride != 0 {
			continue
		}
		lastCount = count
		for _, tid := range listThreads() {
			if !known[tid] && readSlack(tid) >= relaxedTimerSlack {
				setSlack(tid, proc.DefaultTimerSlack)
			}
			known[tid] = true
		}
	}
}

func slackFile(tid int) string { return fmt.Sprintf("/proc/%d/timerslack_ns", tid) }

func readSlack(tid int) time.Duration {
	b, _ := os.ReadFile(slackFile(tid))
	ns, _ := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	return time.Duration(ns)
}

func setSlack(tid int, to time.Duration) {
	_ = os.WriteFile(slackFile(tid), strconv.AppendInt(nil, to.Nanoseconds(), 10), 0)
}

// findSysmon returns sysmon's thread ID. sysmon is the first thread that the runtime starts, so its ID is the next one
// after the main thread's.
func findSysmon() (tid int, ok bool) { return nextThreadID(os.Getpid(), listThreads()) }

// listThreads returns the IDs of this process's threads.
func listThreads() (tids []int) {
	tasks, _ := os.ReadDir("/proc/self/task")
	for _, t := range tasks {
		if tid, err := strconv.Atoi(t.Name()); err == nil {
			tids = append(tids, tid)
		}
	}
	return tids
}

// nextThreadID returns the ID in tids that follows pid. It wraps around after the highest ID, as the kernel does when
// it assigns IDs.
func nextThreadID(pid int, tids []int) (tid int, ok bool) {
	slices.Sort(tids)
	i := slices.Index(tids, pid)
	if i < 0 || len(tids) < 2 {
		return 0, false
	}
	return tids[(i+1)%len(tids)], true
}
