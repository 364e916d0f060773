package liveness

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/proc"
)

// ThreadSignal considers a node alive while any of its threads can run user code. It reads each thread's scheduler
// state and each process's CPU time, not the state of the cgroup freezer. It therefore distinguishes an idle program
// from a frozen one, and a fully frozen program from one that has a single running process left.
var ThreadSignal = Signal{AbsencePhrase: "was stopped", GapNoun: "full stop", watch: watchThreads}

// NewThreadSignal returns a signal like [ThreadSignal] that watches only the processes that find returns for the given
// name.
func NewThreadSignal(name string, find func(*cluster.Node, string) ([]int, error)) Signal {
	watch := func(ctx context.Context, _ *cluster.Cluster, n *cluster.Node, m *Monitor) {
		pollThreads(ctx, m, func() ([]int, error) { return find(n, name) })
	}
	return Signal{AbsencePhrase: "had " + name + " stopped", GapNoun: name + " stop", watch: watch}
}

// AllocationSignal considers a node alive while none of its threads is waiting for the memory controller.
var AllocationSignal = Signal{AbsencePhrase: "waited for memory", GapNoun: "wait for memory", watch: watchAllocations}

// isSuspended reports whether a thread is stopped by a signal, a debugger or the cgroup v2 freezer. That freezer leaves
// the thread in interruptible sleep, inside the kernel's signal delivery code.
func isSuspended(t proc.Task) bool {
	inFreezer := strings.HasPrefix(t.WaitChannel, "do_freezer_trap") || strings.HasPrefix(t.WaitChannel, "get_signal")
	return t.State == 'T' || t.State == 't' || (t.State == 'S' && inFreezer)
}

func isAtBreakpoint(t proc.Task) bool { return t.State == 't' && !proc.IsInGroupStop(t.TID) }

// readThreadState classifies a thread. Uninterruptible sleep counts as blocked: the cgroup v1 freezer appears as that
// state, and no freezer can freeze a thread that is already in it.
func readThreadState(files *proc.Reader, pid, tid int) threadState {
	switch t, err := files.Task(pid, tid); {
	case err != nil || t.State == 'Z' || t.State == 'X':
		return threadExited
	case isSuspended(t) || t.State == 'D':
		return threadBlocked
	case t.State == 'R':
		return threadRunnable
	case t.WaitChannel == "" && CanDetectFreezer():
		return threadStateUnknown
	}
	return threadAsleep
}

// CanDetectFreezer reports whether the kernel names the function in which a thread sleeps (its wait channel).
// [ThreadSignal] needs that name to recognize the cgroup v2 freezer.
var CanDetectFreezer = sync.OnceValue(func() bool {
	for range 100 { // retry, because all threads of this process may be runnable at one instant
		tasks, _ := proc.Tasks(os.Getpid())
		if slices.ContainsFunc(tasks, func(t proc.Task) bool { return t.WaitChannel != "" }) {
			return true
		}
	}
	return false
})

// FindSuspendedProcess returns a process of a node that is stopped by a signal or by the cgroup v2 freezer. ok is false
// if there is none.
func FindSuspendedProcess(n *cluster.Node) (pid int, ok bool) {
	pids, _ := n.Pids()
	for _, pid := range pids {
		tasks, _ := proc.Tasks(pid)
		if slices.ContainsFunc(slices.DeleteFunc(tasks, isAtBreakpoint), isSuspended) {
			return pid, true
		}
	}
	return 0, false
}

// A threadWatcher takes the samples of the signal [ThreadSignal]. It reads the state of every thread only when the
// node's state may have changed. One thread that is not stopped proves that the node runs, and a stopped node is still
// stopped as long as it uses no CPU time.
type threadWatcher struct {
	listPIDs func() ([]int, error) // returns the processes in the node's cgroup
	// every process that listPIDs has returned and that still exists, even if it left the cgroup
	pids []int

	pid, tid int          // a thread whose state represents the result of the latest scan
	files    *proc.Reader // keeps that thread's files open
	stopDetector
}

func watchThreads(ctx context.Context, _ *cluster.Cluster, n *cluster.Node, m *Monitor) {
	pollThreads(ctx, m, n.Pids)
}

func pollThreads(ctx context.Context, m *Monitor, listPIDs func() ([]int, error)) {
	files := proc.NewReader()
	defer files.Close()
	m.poll(ctx, (&threadWatcher{listPIDs: listPIDs, files: files}).canRun)
}

// canRun takes one sample and reports whether any thread can run user code.
func (w *threadWatcher) canRun() bool {
	switch s := readThreadState(w.files, w.pid, w.tid); {
	case !w.stopped && (s == threadRunnable || s == threadAsleep):
		return true
	case w.stopped && w.scanConclusive && s == threadBlocked && w.cpuTime() == w.cpuAtStop:
		return false
	}
	w.update(w.scanThreads(), w.cpuTime)
	return !w.stopped
}

// scanThreads counts the threads in each state. It stops at the first thread that is in an ordinary sleep.
func (w *threadWatcher) scanThreads() (seen threadCounts) {
	now, _ := w.listPIDs()
	w.pids = slices.DeleteFunc(w.pids, func(pid int) bool { _, err := proc.State(pid); return err != nil })
	w.pids = slices.Compact(slices.Sorted(slices.Values(append(w.pids, now...))))
	for _, pid := range w.pids {
		tids, _ := proc.Threads(pid) // the process may have exited
		for _, tid := range tids {
			s := readThreadState(nil, pid, tid)
			seen[s]++
			if s == threadAsleep || s == threadRunnable || (s == threadBlocked && seen[threadRunnable] == 0) {
				w.pid = pid
				w.tid = tid
			}
			if s == threadAsleep {
				return seen
			}
		}
	}
	return seen
}

func (w *threadWatcher) cpuTime() (sum time.Duration) {
	for _, pid := range w.pids {
		used, _ := proc.CPUTime(pid) // if the process has exited, the sum changes, which causes a new scan
		sum += used
	}
	return sum
}

func watchAllocations(ctx context.Context, _ *cluster.Cluster, n *cluster.Node, m *Monitor) {
	waits := func(t proc.Task) bool {
		return t.State == 'D' &&
			(strings.Contains(t.WaitChannel, "mem_cgroup") || strings.Contains(t.WaitChannel, "over_high"))
	}
	m.poll(ctx, func() bool {
		pids, _ := n.Pids()
		return !slices.ContainsFunc(pids, func(pid int) bool {
			tasks, _ := proc.Tasks(pid)
			// ignore brownout's own probe process in the node's cgroup, which always waits for memory
			return slices.ContainsFunc(tasks, waits) && tenant.InNodePIDNamespace(n, pid)
		})
	})
}
