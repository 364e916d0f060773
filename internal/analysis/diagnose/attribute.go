package diagnose

import (
	"slices"
	"strings"

	"brownout/internal/run"
)

// A server holds the totals of all requests at one node, in a period and in its baseline. The totals show whether
// requests queue because the work ahead of them became slower, or whether the queue itself causes the slowdown.
type server struct {
	now, before      requestTotals
	requestRateRatio float64 // factor by which the request rate rose; 0 without a baseline
	gcHeavy          bool    // whether garbage collector threads used over a third of the node's CPU time
}

// growthThreshold is the factor by which a time or a rate must rise to count as changed.
const growthThreshold = 1.5

// blockingWorkSlowed reports whether the work that w is queued behind takes longer per request than in the baseline.
func (s server) blockingWorkSlowed(w run.RequestWait) bool {
	return s.before.count > 0 && s.now.meanBlockingWorkTime(w) > growthThreshold*s.before.meanBlockingWorkTime(w)
}

// blockingWorkUnchanged reports whether the work that w is queued behind was already a significant part of a request in
// the baseline, and has not become slower since.
func (s server) blockingWorkUnchanged(w run.RequestWait) bool {
	return s.before.meanBlockingWorkTime(w) > minShare*s.before.meanLatency() && !s.blockingWorkSlowed(w)
}

// stateOf returns the state to which a wait that the kernel measured is attributed. [run.OnDownstream] means that the
// time must be broken down further at the peer that was called.
func (s server) stateOf(w run.RequestWait) run.State {
	root := rootState(w)
	switch {
	case root == run.Throttled, root == run.OnMemory, root == run.NotRunning:
		return root
	case hasAnyPrefix(w.WakerName, gcThreadPrefixes), s.gcHeavy && w.Syscall == "futex" &&
		(root == run.OnCPU || root == run.Runnable):
		return run.InGC
	case w.State == run.StateBlocked:
		return s.blockedState(w, root)
	case w.State != run.StateUnread && w.State != run.StateQueued:
		return root
	case root == run.OnCPU && s.requestRateRatio > 2*growthThreshold && !s.blockingWorkSlowed(w):
		return run.Queued
	case (root == run.OnDownstream || root == run.AsleepInProgram) && s.blockingWorkUnchanged(w) &&
		w.State == run.StateUnread:
		return run.Queued
	case w.State == run.StateUnread && w.WakerWhy == run.WhyClient:
		return run.Queued // the worker is occupied by another connection
	case w.Why == run.WhyAccept && (root == run.Unexplained || (root == run.AsleepInProgram && w.Syscall == "epoll")):
		return run.Queued // the server has reached its connection limit
	}
	return root
}

// blockedState returns the state to which the time of a blocked thread is attributed. It distinguishes a contended lock
// from a lock whose holder is delayed by a resource, such as the disk.
func (s server) blockedState(w run.RequestWait, root run.State) run.State {
	switch {
	case w.WakerState == "", root == run.Runnable, w.Syscall == "child", w.Syscall == "pipe", w.Why == run.WhyChild:
		return root
	case root == run.OnCPU && w.Syscall == "futex" && hasAnyPrefix(w.WakerName, interpreterPrefixes):
		return root
	case root == run.InDisk && (w.WakerWhy == run.WhySync || s.blockingWorkSlowed(w) || w.Why == run.WhyThread):
		return root
	case root == run.OnDownstream &&
		(s.blockingWorkSlowed(w) || w.Why == run.WhyThread || w.WakerWhy == run.WhyRelayed):
		return root
	case root == run.OnLink && s.blockingWorkSlowed(w):
		return root
	}
	return run.OnLocks
}

// rootState returns the state of the last thread in a chain of threads that wait for each other.
func rootState(w run.RequestWait) run.State {
	why := rootWaitReason(w)
	switch w.Root() {
	case run.StateCPU:
		return run.OnCPU
	case run.StateDisk:
		return run.InDisk
	case run.StatePeer:
		return run.OnDownstream
	case run.StateUnsent:
		return run.OnLink
	case run.StateRunnable:
		if why == run.WhyThrottled {
			return run.Throttled
		}
		return run.Runnable
	case run.StateBlocked:
		switch {
		case why == run.WhyMemory:
			return run.OnMemory
		case why == run.WhyStopped:
			return run.NotRunning
		case why == run.WhyClient:
			// the thread waited for its client, so the cause is the client or the link to the client
			return run.Unexplained
		case why == run.WhyRequest, w.Syscall == "lock", why == run.WhyThread && w.Syscall == "futex":
			return run.OnLocks
		}
		return run.AsleepInProgram
	}
	return run.Unexplained
}

// Prefixes of thread names.
var (
	// gcThreadPrefixes match the JVM threads that stop the other threads for garbage collection and wake them again.
	gcThreadPrefixes = []string{"VM Thread", "GC Thread", "G1 ", "ZDriver", "Shenandoah"}
	// interpreterPrefixes match interpreters that run one thread at a time, so waiting for their global lock is
	// queueing for one CPU.
	interpreterPrefixes = []string{"python", "gunicorn", "uwsgi", "uvicorn", "ruby", "puma"}
)

func hasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}
