package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// suspectsFromRequests returns the causes that the traced requests show for a slowdown, with supporting evidence from
// node metrics and stack samples.
func (f *finding) suspectsFromRequests() (out []run.Suspect) {
	waits := f.now.addedWaits(f.before)
	for _, c := range f.requests.mainDelays() {
		s := f.requests.buildSuspect(c)
		s.Onset = f.Start
		s.End = f.End
		var signals []run.Signal
		for _, w := range waits {
			if w.state != c.state || (w.node != c.node && w.node != c.peer) || w.rawWait < minAddedWait {
				continue
			}
			if w.node == c.peer && c.node == f.now.leader && f.now.nodes[w.node].role == roleFollower {
				s.Node, s.Peer = s.Peer, s.Node // blame the follower, because the leader's other links are fast
			}
			s.Shared = w.causedByHost && w.state != run.OnCPU
			signals = f.now.evidenceMetrics(w.cause(), f.before)
		}
		if sig, ok := f.functionEvidence[cause{c.state, c.node}]; ok {
			signals = append(signals, sig)
		}
		for _, sig := range signals {
			s.Evidence = append(s.Evidence, fmt.Sprintf("%s: %s; %s", sig.Node, formatMetric(sig, f.before), sig.Why))
		}
		// Put the node metrics first, because package causes takes a device's latency from the first entry of Signals.
		s.Signals = append(signals, s.Signals...)
		out = append(out, s)
	}
	return out
}

// buildSuspect returns the suspected cause to report for the delay c, with its evidence and remedy.
func (r *requestAnalysis) buildSuspect(c siteDelay) run.Suspect {
	share := min(r.latencyShare(c), 1)
	s := run.Suspect{
		Culprit: rootCauseOf(c.state), Node: c.node, Peer: c.peer, Share: &share, Confidence: confidenceOf(share),
	}
	if 2*c.inferredNS > c.ns || c.state == run.Runnable {
		s.Confidence = min(s.Confidence, confidencePossible)
	}
	name := "time of a request " + siteText(c.delaySite)
	s.Signals = []run.Signal{
		{Name: name, Node: c.node, Before: c.baselineNS, Now: c.ns, Unit: "ns", Why: "the kernel timed each request"},
	}
	note := func(format string, a ...any) { s.Evidence = append(s.Evidence, fmt.Sprintf(format, a...)) }
	if text := r.expensiveRequestEvidence(c); text != "" {
		note("%s", text)
		s.Remedy = "find these requests in the server's slow log, and make them cheaper or send them elsewhere; " +
			"more CPUs do not help a single thread"
	}
	note("%s %s; %s", name, r.formatChange(c.baselineNS, c.ns), s.Signals[0].Why)
	for i, w := range c.waits {
		if w.State != "" && (i == 0 || w.ns >= c.ns/10) {
			note("%s of it %s", formatPercent(w.ns/c.ns), w)
		}
	}
	if waiting := c.ns * r.now.requestRate; waiting >= 0.5 {
		note("%s requests were in this state on average", quantity.ThreeDigits(waiting))
	}
	if len(c.callPath) > 2 {
		note("call path: %s", strings.Join(c.callPath, " → "))
	}
	s.Evidence = append(s.Evidence, r.callEvidence(c)...)
	n := r.now.node(c.node)
	name, ns := maxEntry(n.cpuByThread)
	if (s.Culprit == run.CulpritCPU || c.state == run.InGC) && ns > 0 {
		note("threads named %s used %s of a CPU together", name, formatPrecisePercent(ns/n.tracedNS))
	}
	if demand := r.now.loads[c.node].requestRateRatio; demand > growthThreshold {
		note("%s got %s times as many requests as in the baseline", c.node, quantity.ThreeDigits(demand))
	}
	s.Remedy = cmp.Or(s.Remedy, remedyFor(c))
	s.Command = run.RemedyFor(s.Culprit).Command
	return s.WithRemedy()
}

// formatChange formats a duration, preceded by its baseline value if there is a baseline.
func (r *requestAnalysis) formatChange(before, now float64) string {
	if r.before == nil {
		return formatNS(now)
	}
	return formatNS(before) + " → " + formatNS(now)
}

// callEvidence describes the calls that lead to the node or link where the delay c occurred. Those calls may have
// become slower or more frequent.
func (r *requestAnalysis) callEvidence(c siteDelay) (out []string) {
	from := c.node
	to := c.peer
	if to == "" {
		from = c.callPath[len(c.callPath)-2]
		to = c.node
	}
	now := r.now.node(from).callsTo(to)
	before := r.baselineTraffic().node(from).callsTo(to)
	if now.Count == 0 {
		return nil
	}
	text := fmt.Sprintf("a call from %s to %s took %s", from, to,
		r.formatChange(mean(before.NS, before.Count), mean(now.NS, now.Count)))
	if now.Failed > 0 {
		text += fmt.Sprintf("; %d of %d got no reply", now.Failed, now.Count)
	}
	out = append(out, text)
	s := r.now.loads[from]
	each := safeDiv(float64(now.Count), s.now.count)
	if usual := safeDiv(float64(before.Count), s.before.count); each > growthThreshold*max(usual, 1) {
		out = append(out, fmt.Sprintf("%s made %s such calls for each request", from, quantity.ThreeDigits(each)))
	}
	return out
}

// expensiveRequestEvidence describes the request with the most CPU time, if a few requests far above the mean used much
// of the CPU time. Otherwise it returns "".
func (r *requestAnalysis) expensiveRequestEvidence(c siteDelay) string {
	if c.state != run.OnCPU {
		return ""
	}
	var worst run.SlowRequest
	var times []float64
	maxCPU := 0.0
	for _, request := range r.now.node(c.node).slowRequests {
		ns := 0.0
		for _, step := range request.Steps {
			ns += float64(step.NS * int64(btoi(step.State == run.StateCPU)))
		}
		times = append(times, ns)
		if ns > maxCPU {
			worst = request
			maxCPU = ns
		}
	}
	all := r.now.loads[c.node].now
	usual := all.meanBlockingWorkTime(run.RequestWait{WakerState: run.StateCPU})
	times = slices.DeleteFunc(times, func(ns float64) bool { return ns < max(slowRequestLatency, 5*usual) })
	if len(times) == 0 || sumOf(times) < minShare*usual*all.count {
		return ""
	}
	return fmt.Sprintf("a few expensive requests computed for up to %s each, the longest from %s",
		formatNS(maxCPU), cmp.Or(worst.Caller.Addr, worst.Caller.Node))
}

func siteText(s delaySite) string {
	switch s.state {
	case run.OnLink:
		return "between " + s.node + " and " + s.peer
	case run.OnDownstream:
		return "waiting for " + peerText(s.peer)
	}
	return siteTexts[s.state]
}

func peerText(peer string) string {
	if strings.HasSuffix(peer, ":53") {
		return "the DNS server " + peer
	}
	return cmp.Or(peer, "a peer")
}

var siteTexts = map[run.State]string{
	run.OnCPU: "in or behind CPU work", run.Runnable: "waiting for a CPU", run.Throttled: "under CPU throttling",
	run.InDisk: "waiting for the disk", run.InGC: "waiting for the garbage collector",
	run.OnLocks: "waiting for a lock", run.OnMemory: "in memory stalls", run.NotRunning: "in a stopped process",
	run.InCodec:         "in or behind encoding and decoding",
	run.AsleepInProgram: "asleep in the program", run.Queued: "waiting for a free worker or connection slot",
}

// waitTexts describes each state of a request, keyed by "state" or "state/why".
var waitTexts = map[string]string{
	"unread": "unread in the socket", "unread/accept": "in the accept queue", "queued": "queued in the program",
	"cpu": "on a CPU", "cpu/child": "on a CPU in a child process", "runnable/throttled": "throttled",
	"disk": "in file I/O", "disk/sync": "in fsync",
	"blocked/timer": "asleep until a timer expired", "blocked/request": "blocked by another request",
	"blocked/thread": "blocked by another thread", "blocked/child": "waiting for a child process",
	"blocked/message": "waiting for another client", "blocked/client": "waiting for its own client",
	"blocked/memory": "in a memory stall", "blocked/stopped": "stopped",
	"peer": "waiting for a reply", "peer/connect": "in a TCP handshake", "peer/noreply": "in a call without a reply",
	"peer/relayed":      "waiting for an acknowledgement",
	"unsent/nagle":      "unsent, held by Nagle's algorithm until the peer's delayed ACK",
	"unsent/cork":       "unsent, held by TCP_CORK or MSG_MORE",
	"unsent/window":     "unsent, because the receiver did not read",
	"unsent/congestion": "unsent, held by congestion control or retransmission",
}

func (w measuredWait) String() string {
	words := func(state run.RequestState, why string) string {
		return cmp.Or(waitTexts[string(state)+"/"+why], waitTexts[string(state)], string(state))
	}
	text := words(w.State, w.Why)
	if w.WakerState != "" {
		text += ", behind a thread that was " + words(w.WakerState, w.WakerWhy)
	}
	var facts []string
	if w.Syscall != "" {
		facts = append(facts, "in "+w.Syscall)
	}
	if peer := endpointName(w.Peer); peer != "" {
		facts = append(facts, "peer "+peer)
	}
	switch {
	case w.WakerName == "":
	case rootWaitReason(w.RequestWait) == run.WhyChild:
		facts = append(facts, "child "+w.WakerName)
	default:
		facts = append(facts, fmt.Sprintf("released by %s[%d]", w.WakerName, w.pid))
	}
	if len(facts) > 0 {
		text += " (" + strings.Join(facts, ", ") + ")"
	}
	return text
}

const remedyCommitSooner = "commit sooner: the lock is held while its holder waits for the client's next statement"

// remedyFor returns advice for the delay c that is more specific than the general advice for its cause, or "" if there
// is none.
func remedyFor(c siteDelay) string {
	w := c.waits[0]
	switch why := rootWaitReason(w.RequestWait); {
	case why == run.WhyNagle:
		return "set TCP_NODELAY on the socket, or send each message with one write"
	case why == run.WhyCork:
		return "clear TCP_CORK, or leave out MSG_MORE, at the end of each message"
	case why == run.WhyWindow:
		return "make the receiver read faster, enlarge its receive buffer, or send less"
	case c.state == run.Queued:
		return "add workers or raise the connection limit, or shed load"
	case c.state == run.OnDownstream && why == run.WhyConnect:
		return "check the peer's listen backlog and firewall, and reuse connections"
	case c.state == run.OnLocks && why == run.WhyClient:
		return remedyCommitSooner
	case c.state == run.OnLocks && w.WakerState == run.StatePeer:
		return "do not hold the lock during a call; if it guards a connection pool, enlarge the pool"
	case c.state == run.OnCPU && (why == run.WhyChild || w.Syscall == "child"):
		return "make the child process cheaper, or do not start one for each request"
	case c.state == run.OnCPU && w.State == run.StateBlocked && w.Syscall == "futex":
		return "run more processes or do less work: the threads take turns on one CPU, so more CPUs do not help"
	case c.state == run.OnCPU:
		return "profile the program and do less work for each request, or spread the requests over more processes"
	}
	return ""
}
