package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// Each remedy begins with what the operator of an unmodified program can do. Advice for programmers follows inOwnCode.
const (
	inOwnCode = "; in your own code, "

	remedyCommitSooner = "find the client that keeps its transaction open between statements, and end its session or " +
		"set an idle timeout" + inOwnCode + "commit sooner"
	remedySplitLock = "find the row or lock that all these requests need, and split it or update it in batches; " +
		"a faster fsync only shortens each turn"
	remedySendLess    = "raise the link's bandwidth, or send less over it"
	remedyCheckLink   = "compare the link's traffic with its capacity, to see whether it is full; if not, repair or bypass it"
	remedyComputeLess = "find the requests or the setting that cause this work, and " +
		"limit them or make them cheaper; or spread the requests over more processes"
)

// socketRemedies holds the advice for each reason why a socket holds data back.
var socketRemedies = map[string]string{
	run.WhyNagle:  "turn on the program's setting for TCP_NODELAY" + inOwnCode + "set it, or write each message at once",
	run.WhyCork:   "turn off the program's setting for TCP_CORK" + inOwnCode + "uncork at the end of each message",
	run.WhyWindow: "enlarge the receiver's buffer (net.ipv4.tcp_rmem), or find why the receiver reads slowly",
}

// chooseRemedy sets the most specific remedy for the row r. The operator of a well-known server cannot change its
// code, so advice for that server comes before the advice from traced requests, which s may already have.
func (f *finding) chooseRemedy(s *run.Suspect, r *row) {
	s.Command = run.RemedyFor(s.Culprit).Command
	isOwnWork := r.state != run.Runnable || s.Function() != ""
	program, isWellKnown := run.ProgramRemedyFor(f.programs[s.Node], s.Culprit)
	if isWellKnown && isOwnWork {
		s.Remedy, s.Command = program.Action, program.Command
	}

	isFilledByOthers := r.state == run.OnLink && r.loadsHost
	switch {
	case s.Queue == run.QueueLock && s.Behind == run.BehindFsync:
		s.Remedy = remedySplitLock
	case s.Queue == run.QueueBandwidth, isFilledByOthers:
		s.Remedy = remedySendLess
	case s.Remedy == "" && f.linkDelays[r.delaySite].cause == delayUnexplained:
		s.Remedy = remedyCheckLink
	case s.Remedy == "" && s.Culprit == run.CulpritCPU && isOwnWork:
		s.Remedy = remedyComputeLess
	}
}

// remedyFor returns advice for the delay c that is more specific than the general advice for its cause, or "" if there
// is none. grew is the factor of the delay that rose.
func (r *requestAnalysis) remedyFor(c siteDelay, grew run.Factor) string {
	why := rootWaitReason(c.waits[0].RequestWait)
	isOwnWork := c.state == run.InDisk || c.state == run.AsleepInProgram || c.state == run.InCodec
	switch {
	case c.state == inExtraCalls:
		return "roll back the release or setting that added the calls, or cache their results" + inOwnCode + "batch them"
	case c.state == run.InDisk && grew == run.FactorCount:
		return "sync less often, if the program's durability settings allow it, or use a faster disk" +
			inOwnCode + "let several writes share one fsync"
	case socketRemedies[why] != "":
		return socketRemedies[why]
	// Packet loss also holds data back, and so does a delay that has just risen.
	case c.isHeldByCongestion() && r.before == nil:
		return remedySendLess + "; if it loses packets, repair it"
	case c.state == run.OnDownstream && why == run.WhyConnect:
		return "check the peer's listen backlog and firewall, and reuse connections"
	case c.state == run.Queued, c.state == run.OnLocks:
		return r.remedyForQueue(c)
	case c.state == run.OnCPU:
		return remedyComputeLess + c.adviceOnThreads()
	case isOwnWork && c.mainQueue() == run.QueueEventLoop && grew != run.FactorCost:
		return run.RemedyFor(culprits[c.state]).Action + "; if you can, move it off the event loop"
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
	case c.state == run.Queued:
		remedy = "add workers, enlarge the connection pool or the limit for which the requests wait, or shed load"
	case rootWaitReason(w.RequestWait) == run.WhyClient:
		return remedyCommitSooner
	case wait == run.WaitPool, wait == run.WaitChannel:
		remedy = "enlarge the pool or the limit for which the requests wait, or run the jobs that occupy it less often"
	case peer != "":
		remedy = "run the request or job that holds the lock less often; if the lock guards a pool, enlarge the pool"
	}
	if peer == "" {
		return remedy
	}

	// Without a baseline, a pool that a slow peer fills looks the same as a pool that is too small.
	if r.before == nil {
		remedy += "; if the calls to " + peerText(peer) + " are slower than usual, repair that first"
	}
	return remedy + inOwnCode + "do not hold a lock or block an event loop during a call"
}

// adviceOnThreads returns the end of a remedy that depends on where the program runs the work, or "".
func (c siteDelay) adviceOnThreads() string {
	switch w := c.waits[0]; {
	case rootWaitReason(w.RequestWait) == run.WhyChild, w.Syscall == "child":
		return inOwnCode + "do not start a child process for each request"
	case c.mainQueue() == run.QueueEventLoop:
		return inOwnCode + "move it off the event loop"
	case c.mainQueue() == run.QueueGIL, w.State == run.StateBlocked && w.Syscall == "futex":
		return "; the threads of one process take turns, so more CPUs alone do not help"
	}
	return ""
}

// leaderRemedies holds further advice for a cause on the leader of a replicated store.
var leaderRemedies = map[string]string{
	run.CulpritNetwork:    "meanwhile, move the leader closer to its quorum and clients",
	run.CulpritDisk:       "meanwhile, move the leader to a node with a healthy disk",
	run.CulpritPause:      "meanwhile, fail over",
	run.CulpritBackground: "run it on followers first",
}

// withLeaderRemedy completes the remedy of a suspect, and adds the advice that only fits a replicated store. It adds
// that only if the suspect is a leader with followers, and the store itself said so: in any other system, the role is a
// guess from the traffic.
func (o *Observations) withLeaderRemedy(s run.Suspect, a *timeBreakdown) run.Suspect {
	// A link has a remedy of its own if the problem may be its bandwidth or a socket's setting, and not its length.
	distanceIsIrrelevant := s.Culprit == run.CulpritNetwork && s.Remedy != ""
	s = s.WithRemedy()

	leaderIsKnown := len(o.leaders) > 0
	advice := leaderRemedies[s.Culprit]
	followsLeader := s.Grew == run.FactorCount || s.Shared || s.Partition
	if advice == "" || s.Role != roleLeader || followsLeader || distanceIsIrrelevant {
		return s
	}

	canTakeOver := func(node string) bool {
		hasSlowDiskToo := s.Culprit == run.CulpritDisk && a.diskWaitAt(node) > similarWaitShare*a.diskWaitAt(s.Node)
		return a.nodes[node].role == roleFollower && !hasSlowDiskToo
	}
	if leaderIsKnown && slices.ContainsFunc(a.nodeNames, canTakeOver) {
		s.Remedy += "; " + advice
	}
	return s
}

func (a *timeBreakdown) diskWaitAt(node string) (ns float64) {
	for i, m := range stateMeters {
		if m.state == run.InDisk {
			ns += a.measurementAt(node, i).wait
		}
	}
	return ns
}
