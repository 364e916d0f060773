package diagnose

import (
	"slices"
	"strings"

	"brownout/internal/run"
)

// A server compares the requests at one node with its baseline. That shows whether requests queue because the work
// ahead of them became slower, or whether the queue itself causes the slowdown.
type server struct {
	now, before      requestTotals
	requestRateRatio float64 // factor by which the request rate rose; 0 without a baseline
	gcHeavy          bool    // whether garbage collection used over a third of the node's CPU time
	hasGILWaits      bool    // whether the tracer recognized waits for CPython's global interpreter lock
	fsyncSlowed      bool    // whether one fsync takes longer than in the baseline
	syncsInTurn      bool    // see [takesTurnsToSync]

	baselineCalls map[run.Endpoint]callLoad
	// longerCalls holds the peers for which a request's own calls wait longer than in the baseline. The value is false
	// if requests did not wait for that peer in the baseline.
	longerCalls map[run.Endpoint]bool
	slowerLinks map[string]bool // the peers to which the round-trip time rose
}

// growthThreshold is the factor by which a time or a rate must rise to count as changed.
const growthThreshold = 1.5

// nodeLoads compares each node with its baseline. before may be nil.
func nodeLoads(now, before *clusterTraffic) map[string]server {
	out := map[string]server{}
	for name, n := range now.nodes {
		was := before.node(name)
		s := server{now: sumRequests(n.served, anyRequest), before: sumRequests(was.served, anyRequest)}
		s.requestRateRatio = safeDiv(s.now.count/n.tracedNS, safeDiv(s.before.count, was.tracedNS))
		s.gcHeavy = max(n.gcThreadShare(), safeDiv(n.profile.gcCPUs, n.profile.cpus)) > maxHealthyGCShare
		s.fsyncSlowed = was.profile.fsyncLatency > 0 && n.profile.fsyncLatency > growthThreshold*was.profile.fsyncLatency
		s.syncsInTurn = takesTurnsToSync(n, was)
		s.hasGILWaits = slices.ContainsFunc(s.now.parts, func(p run.RequestPart) bool { return p.Queue == run.QueueGIL })
		if s.before.count > 0 {
			s.compareCalls(n, was)
			s.slowerLinks = slowerLinksOf(name, now.links, before.links)
		}
		out[name] = s
	}
	return out
}

// compareCalls sets s.baselineCalls and s.longerCalls.
func (s *server) compareCalls(now, before *nodeTraffic) {
	s.baselineCalls = map[run.Endpoint]callLoad{}
	for peer, calls := range before.calls {
		s.baselineCalls[peer] = before.loadOfCalls(calls)
	}
	s.longerCalls = map[run.Endpoint]bool{}
	usual := before.ownCallTimes()
	for peer, ns := range now.ownCallTimes() {
		if ns/s.now.count > growthThreshold*usual[peer]/s.before.count {
			s.longerCalls[peer] = usual[peer] > 0
		}
	}
}

// slowerLinksOf returns the other ends of the node's links whose round-trip time rose.
func slowerLinksOf(node string, now, before map[linkEnds]linkStats) map[string]bool {
	slower := map[string]bool{}
	for ends, l := range now {
		usual := before[ends].rtt()
		if peer, ok := ends.otherEnd(node); ok && l.rtt() > max(growthThreshold*usual, usual+minAddedWait) {
			slower[peer] = true
		}
	}
	return slower
}

// callsCauseQueue reports whether the queue in which w waits is the effect of a change in the calls ahead of it. A lock
// around calls that are new is a cause of its own. A wait for acknowledgements, as in replication, cannot be compared
// with timed calls, so a lock behind it is always taken for its effect.
func (s server) callsCauseQueue(w run.RequestWait) bool {
	existed, longer := s.longerCalls[w.Peer]
	isLock := queueState(w) == run.OnLocks
	return (longer && (existed || !isLock)) || s.slowerLinks[endpointName(w.Peer)] ||
		(isLock && w.WakerWhy == run.WhyRelayed)
}

// holderAwaitsSlowerLink reports whether w waits for a lock whose holder waits for its own client, over a link that
// became slower. An open transaction holds its locks for longer if its client is further away.
func (s server) holderAwaitsSlowerLink(w run.RequestWait) bool {
	return w.State == run.StateBlocked && w.WakerWhy == run.WhyClient && s.slowerLinks[endpointName(w.Peer)]
}

// blockingWorkSlowed reports whether the work that w is queued behind takes longer per request than in the baseline.
func (s server) blockingWorkSlowed(w run.RequestWait) bool {
	return s.before.count > 0 && s.now.meanBlockingWorkTime(w) > growthThreshold*s.before.meanBlockingWorkTime(w)
}

// blockingWorkUnchanged reports whether the work that w is queued behind was already a significant part of a request in
// the baseline, and has not become slower since.
func (s server) blockingWorkUnchanged(w run.RequestWait) bool {
	return s.before.meanBlockingWorkTime(w) > minShare*s.before.meanLatency() && !s.blockingWorkSlowed(w)
}

// lacksWorkers reports whether the unread requests of w wait because workers are too few, and not because the workers
// sleep for longer. Without a baseline, a worker's sleep counts as its usual work. An event loop should never sleep,
// and a futex may be a pause of the whole runtime.
func (s server) lacksWorkers(w run.RequestWait) bool {
	if s.before.count == 0 {
		return w.Why == run.WhyAccept || (w.Queue != run.QueueEventLoop && w.Syscall != "futex")
	}
	return s.blockingWorkUnchanged(w)
}

// stateOf returns the state to which a wait that the kernel measured is attributed. [run.OnDownstream] means that the
// request waits for a call to a peer, either its own or that of a request ahead of it.
func (s server) stateOf(w run.RequestWait) run.State {
	root := rootState(w)
	switch {
	case root == run.Throttled, root == run.OnMemory, root == run.NotRunning:
		return root
	case hasAnyPrefix(w.WakerName, gcThreadPrefixes), w.Syscall == string(run.WaitGC):
		return run.InGC
	case w.Queue == run.QueueGIL && root != run.Runnable:
		return run.OnCPU // the thread that holds the GIL is computing
	case root == run.OnDownstream:
		return root
	case s.gcHeavy && w.Syscall == "futex" && w.Why != run.WhyRequest && (root == run.OnCPU || root == run.Runnable):
		return run.InGC
	case w.State == run.StateBlocked:
		return s.blockedState(w, root)
	case w.State != run.StateUnread && w.State != run.StateQueued:
		return root
	case root == run.OnCPU && s.requestRateRatio > 2*growthThreshold && !s.blockingWorkSlowed(w):
		return run.Queued
	case root == run.AsleepInProgram && w.State == run.StateUnread && s.lacksWorkers(w):
		return run.Queued
	case w.State == run.StateUnread && w.WakerWhy == run.WhyClient,
		w.State == run.StateQueued && w.WakerWhy == run.WhyMessage:
		return run.Queued // another client occupies the worker or the pooled connection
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
	case root == run.OnCPU && w.Syscall == "futex" && !s.hasGILWaits && hasAnyPrefix(w.WakerName, interpreterPrefixes):
		return root
	case root == run.OnCPU && w.Syscall == string(run.WaitChannel): // a goroutine waits for a worker's result
		return root
	case w.WakerWhy == run.WhySync && s.syncsInTurn:
		return run.OnLocks
	case root == run.InDisk && (s.fsyncSlowed || s.blockingWorkSlowed(w) || w.Why == run.WhyThread):
		return root
	case root == run.InDisk && w.WakerWhy == run.WhySync && !s.blockingWorkUnchanged(w): // usually a group commit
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
	// queueing for one CPU. The names matter only where the tracer did not recognize that lock.
	interpreterPrefixes = []string{"python", "gunicorn", "uwsgi", "uvicorn", "ruby", "puma"}
)

func hasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}
