package diagnose

import (
	"slices"

	"brownout/internal/run"
)

const (
	remedyCommitSooner = "commit sooner: the lock is held while its holder waits for the client's next statement"
	remedySendLess     = "send less over the link, or raise its bandwidth"
	remedyComputeLess  = "find the requests or the setting that cause this work, and limit them or make them cheaper; " +
		"or spread the requests over more processes"
)

// chooseRemedy sets the most specific remedy for the row r. The operator of a well-known server cannot change its
// code, so advice for that server comes before the advice from traced requests, which s may already have.
func (f *finding) chooseRemedy(s *run.Suspect, r *row) {
	s.Command = run.RemedyFor(s.Culprit).Command
	isOwnWork := r.state != run.Runnable || s.Function() != ""
	if remedy, ok := run.ProgramRemedyFor(f.programs[s.Node], s.Culprit); ok && isOwnWork {
		s.Remedy, s.Command = remedy.Action, remedy.Command
	} else if s.Remedy == "" && s.Culprit == run.CulpritCPU && isOwnWork {
		s.Remedy = remedyComputeLess
	}
}

// remedyFor returns advice for the delay c that is more specific than the general advice for its cause, or "" if there
// is none. grew is the factor of the delay that rose.
func (r *requestAnalysis) remedyFor(c siteDelay, grew run.Factor) string {
	w := c.waits[0]
	switch why := rootWaitReason(w.RequestWait); {
	case c.state == inExtraCalls:
		return "make fewer calls for each request: batch or join them, or cache their results"
	case c.state == run.InDisk && grew == run.FactorCount:
		return "sync less often: write once for each request, or let several requests share one fsync"
	case why == run.WhyNagle:
		return "set TCP_NODELAY on the socket, or send each message with one write"
	case why == run.WhyCork:
		return "clear TCP_CORK, or leave out MSG_MORE, at the end of each message"
	case why == run.WhyWindow:
		return "make the receiver read faster, enlarge its receive buffer, or send less"
	// Packet loss also holds data back, but leaves the link's queue empty. Only a run has probes that measure that queue.
	case c.isHeldByCongestion() && r.now.links[newLinkEnds(c.node, c.peer)].queueDelay >= significantWait:
		return remedySendLess
	case c.isHeldByCongestion() && r.before == nil:
		return remedySendLess + "; if it loses packets, repair it"
	case c.state == run.OnDownstream && why == run.WhyConnect:
		return "check the peer's listen backlog and firewall, and reuse connections"
	case c.state == run.Queued, c.state == run.OnLocks:
		return r.remedyForQueue(c)
	case c.state == run.InDisk && c.mainQueue() == run.QueueEventLoop && grew != run.FactorCost:
		return "take the file I/O off the event loop, or use a faster disk"
	case c.state == run.AsleepInProgram && c.mainQueue() == run.QueueEventLoop:
		return run.RemedyFor(run.CulpritBlocked).Action + "; in your own code, do not wait on the event loop"
	case c.state == run.InCodec:
		return remedyForSerialization(c)
	case c.state == run.OnCPU:
		return remedyForCPUWork(c)
	}
	return ""
}

// isHeldByCongestion reports whether TCP's congestion control held data back for a notable part of the delay.
func (c siteDelay) isHeldByCongestion() bool {
	return slices.ContainsFunc(c.waits,
		func(w measuredWait) bool { return w.Why == run.WhyCongestion && w.ns >= minShare*c.ns })
}

// remedyForQueue returns advice for requests that wait for a lock, a pool or a worker, or "" if there is only the
// general advice.
func (r *requestAnalysis) remedyForQueue(c siteDelay) (remedy string) {
	w := c.waits[0]
	peer := c.peerAhead()
	switch wait := run.GoroutineWait(w.Syscall); {
	case c.state == run.Queued && peer != "" && c.mainQueue() == run.QueueEventLoop:
		remedy = "do not block the event loop during a call"
	case c.state == run.Queued && peer != "" && w.State == run.StateQueued: // the program has read the requests
		remedy = "let more calls run at once: enlarge the connection pool or the limit, and hold no lock during a call"
	case c.state == run.Queued && peer != "":
		remedy = "add workers, or enlarge the pool or the limit for which the requests wait"
	case c.state == run.Queued:
		remedy = "add workers or raise the connection limit, or shed load"
	case rootWaitReason(w.RequestWait) == run.WhyClient:
		return remedyCommitSooner
	case wait == run.WaitPool:
		remedy = "enlarge the pool, or return its connections sooner"
	case wait == run.WaitChannel:
		remedy = "raise the limit that the channel enforces, or add workers behind it"
	case wait == run.WaitMutex && peer != "":
		remedy = "do not hold the mutex during a call"
	case peer != "":
		remedy = "do not hold the lock during a call; if it guards a connection pool, enlarge the pool"
	}
	// Without a baseline, a pool that a slow peer fills looks the same as a pool that is too small.
	if r.before == nil && peer != "" {
		remedy += "; if the calls to " + peerText(peer) + " are slower than usual, repair that first"
	}
	return remedy
}

func remedyForSerialization(c siteDelay) string {
	if c.mainQueue() == run.QueueEventLoop {
		return "encode and decode less (smaller messages, cached results), or do it outside the event loop"
	}
	return ""
}

func remedyForCPUWork(c siteDelay) string {
	w := c.waits[0]
	switch {
	case rootWaitReason(w.RequestWait) == run.WhyChild, w.Syscall == "child":
		return "make the child process cheaper, or do not start one for each request"
	case c.mainQueue() == run.QueueEventLoop:
		return "make this work cheaper, or move it off the event loop, to a worker thread or another process"
	case c.mainQueue() == run.QueueGIL:
		return "make this work cheaper, or run more processes: only one thread holds the GIL, so more CPUs do not help"
	case w.State == run.StateBlocked && w.Syscall == "futex":
		return "run more processes or do less work: the threads take turns on one CPU, so more CPUs do not help"
	}
	return remedyComputeLess
}

// leaderRemedies holds further advice for a cause on the leader of a replicated store.
var leaderRemedies = map[string]string{
	run.CulpritNetwork:    "meanwhile, move the leader closer to its quorum and clients",
	run.CulpritDisk:       "meanwhile, move the leader to a node with a healthy disk",
	run.CulpritPause:      "meanwhile, fail over",
	run.CulpritBackground: "run it on followers first",
}

// withLeaderRemedy adds the advice that only fits a replicated store to the remedy of a suspect. It does so
// only if the suspect is a leader with followers, and the store itself said so: in any other system, the role is a
// guess from the traffic.
func (o *Observations) withLeaderRemedy(s run.Suspect, a *timeBreakdown) run.Suspect {
	leaderIsKnown := len(o.leaderEvents) > 0 || o.nodes[s.Node]["runtime.raft_role"] != nil
	hasFollower := slices.ContainsFunc(a.nodeNames, func(name string) bool { return a.nodes[name].role == roleFollower })
	if advice := leaderRemedies[s.Culprit]; advice != "" && s.Role == roleLeader && leaderIsKnown && hasFollower &&
		s.Grew != run.FactorCount && !s.Shared && !s.Partition {
		s.Remedy += "; " + advice
	}
	return s
}
