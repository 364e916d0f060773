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
	// relaxedSlack is sysmon's timer slack during [Relax]. A goroutine in a system call may keep other goroutines from
	// running for that much longer.
	late = 5 * time.Millisecond
	// Dozing is sysmon's timer slack while every caller of [Relax] has also called [Doze].
	Dozing = 100 * time.Millisecond
	// extraProcs is added to GOMAXPROCS to make up for the Ps that system calls hold for longer. With two extra Ps on
	// two CPUs, a garbage collection took three times as long.
	spare = 1
	// numIdleThreads is how many idle threads are started in advance. sysmon starts a thread for a waiting goroutine
	// only if none is idle, and such a thread would inherit sysmon's timer slack.
	idle = 16
	// slackResetInterval is how often the threads that sysmon did start get the default timer slack back.
	mendEvery = 500 * time.Millisecond
)

var (
	mu     sync.Mutex
	users  int
	dozers int
	thread int    // sysmon's thread ID while it is relaxed, otherwise 0
	settle func() // stops resetInheritedSlack and restores sysmon's timer slack
)

// Relax lets the runtime's sysmon thread sleep longer until restore is called. After each long system call, sysmon
// polls every 20 µs, 50 times or more. A wake-up costs about 30 µs on a virtual machine, which took a third of a file
// system server's CPU time.
//
// Relax is best effort: if the kernel refuses, nothing changes.
func Relax() (restore func()) {
	change(+1)
	return sync.OnceFunc(func() { change(-1) })
}

// Doze lets sysmon sleep for [Dozing], until wake is called. It takes effect only while every caller of [Relax] has
// called Doze. A goroutine in a system call then keeps its P for that long, so the caller must have Ps to spare.
func Doze() (wake func()) {
	doze := func(by int) {
		mu.Lock()
		defer mu.Unlock()
		dozers += by
		adjust()
	}
	doze(+1)
	return sync.OnceFunc(func() { doze(-1) })
}

// updateSlack sets sysmon's timer slack according to the current callers of Relax and Doze. The caller holds mu.
func adjust() {
	switch {
	case thread == 0:
	case dozers >= users:
		setSlack(thread, Dozing)
	default:
		setSlack(thread, late)
		_ = unix.Tgkill(os.Getpid(), thread, unix.SIGURG) // ends a longer sleep; the runtime ignores the signal
	}
}

// addRelaxers adds delta to the number of active [Relax] calls. The first call relaxes sysmon, and the end of the last
// one restores it.
func change(by int) {
	mu.Lock()
	defer mu.Unlock()
	defer adjust()
	before := users
	users += by
	switch {
	case before == 0:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spare)
		startThreads(idle)
		tid, ok := monitor()
		if !ok {
			return
		}
		thread = tid
		ctx, cancel := context.WithCancel(context.Background())
		var done sync.WaitGroup
		done.Go(func() { mend(ctx, tid) })
		settle = func() {
			cancel()
			done.Wait()
			thread = 0
			setSlack(tid, 0) // 0 restores the thread's default slack
		}
	case users == 0:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - spare)
		if settle != nil {
			settle()
			settle = nil
		}
	}
}

// startThreads makes the runtime create threads until it has n idle ones.
func startThreads(n int) {
	var here, gone sync.WaitGroup
	here.Add(n)
	for range n {
		gone.Go(func() {
			runtime.LockOSThread() // locking makes each waiting goroutine occupy its own thread
			defer runtime.UnlockOSThread()
			here.Done()
			here.Wait()
		})
	}
	gone.Wait()
}

// resetInheritedSlack periodically restores the default timer slack of the threads that inherited sysmon's, until ctx
// ends.
func mend(ctx context.Context, monitor int) {
	t := beat.New(mendEvery, 0)
	defer t.Stop()
	known := map[int]bool{monitor: true}
	for more := true; more; {
		select {
		case <-t.C:
		case <-ctx.Done():
			more = false // make one final pass
		}
		for _, tid := range threads() {
			if !known[tid] && slack(tid) >= late {
				setSlack(tid, proc.TimerSlack)
			}
			known[tid] = true
		}
	}
}

func slackFile(tid int) string { return fmt.Sprintf("/proc/%d/timerslack_ns", tid) }

func slack(tid int) time.Duration {
	b, _ := os.ReadFile(slackFile(tid))
	ns, _ := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	return time.Duration(ns)
}

func setSlack(tid int, to time.Duration) {
	_ = os.WriteFile(slackFile(tid), strconv.AppendInt(nil, to.Nanoseconds(), 10), 0)
}

// findSysmon returns sysmon's thread ID. sysmon is the first thread that the runtime starts, so its ID is the next one
// after the main thread's.
func monitor() (tid int, ok bool) { return after(os.Getpid(), threads()) }

// listThreads returns the IDs of this process's threads.
func threads() (tids []int) {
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
func after(pid int, tids []int) (tid int, ok bool) {
	slices.Sort(tids)
	i := slices.Index(tids, pid)
	if i < 0 || len(tids) < 2 {
		return 0, false
	}
	return tids[(i+1)%len(tids)], true
}
