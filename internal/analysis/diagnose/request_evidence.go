package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// cause returns the key under which to look up the function in which the delay occurs.
func (c delaySite) cause() cause {
	if c.state == inExtraCalls {
		return cause{run.OnDownstream, c.node}
	}
	return cause{c.state, c.node}
}

// describe adds the evidence and the remedy for the delay c to a suspect.
func (r *requestAnalysis) describe(s *run.Suspect, c siteDelay) {
	note := func(format string, a ...any) { s.Evidence = append(s.Evidence, fmt.Sprintf(format, a...)) }
	expensive := r.expensiveRequestEvidence(c)
	for _, text := range []string{expensive, r.gcPauseEvidence(c)} {
		if text != "" {
			note("%s", text)
		}
	}
	// A higher count is the answer, so it comes first. A higher cost only confirms the time that the kernel measured.
	factors, grew := r.factorEvidence(c)
	s.Grew = grew
	countLeads := grew == run.FactorCount || c.state == inExtraCalls
	if countLeads {
		note("%s", factors)
	}
	signal := run.Signal{
		Name: "time of a request " + siteText(c), Node: c.node, Before: c.baselineSpentNS, Now: c.spentNS,
		Unit: "ns", Why: "the kernel timed each request",
	}
	if c.state == inExtraCalls {
		signal.Before = c.baselineNS
		signal.Now = c.ns
	}
	s.Signals = append(s.Signals, signal)
	note("%s %s; %s", signal.Name, r.formatChange(signal.Before, signal.Now), signal.Why)
	for i, w := range c.distinctWaits() {
		if w.State != "" && c.state != inExtraCalls && (i == 0 || w.ns >= c.ns/10) {
			note("%s of it %s", formatPercent(w.ns/c.ns), w)
		}
	}
	if waiting := signal.Now * r.now.requestRate; waiting >= 0.5 {
		note("%s requests were in this state on average", quantity.ThreeDigits(waiting))
	}
	if c.includesQueue() {
		note("a request also queued for %s in the caller, behind other requests' calls", formatNS(c.ns-c.spentNS))
	}
	if len(c.callPath) > 2 {
		note("call path: %s", strings.Join(c.callPath, " → "))
	}
	if factors != "" && !countLeads {
		note("%s", factors)
	}
	s.Evidence = append(s.Evidence, r.loadEvidence(c)...)
	s.Remedy = r.remedyFor(c, grew)
	if expensive != "" {
		s.Remedy = "find these requests in the server's slow log, and make them cheaper or send them elsewhere; " +
			"more CPUs do not help a single thread"
	}
}

// distinctWaits adds up the waits that have the same description.
func (c siteDelay) distinctWaits() (waits []measuredWait) {
	for _, w := range c.waits {
		i := slices.IndexFunc(waits, func(x measuredWait) bool { return x.String() == w.String() })
		if i < 0 {
			waits = append(waits, w)
		} else {
			waits[i].ns += w.ns
		}
	}
	return waits
}

// includesQueue reports whether a notable part of the delay was spent in a caller's queue, and not at the site itself.
func (c siteDelay) includesQueue() bool { return c.state != inExtraCalls && c.ns > 1.1*c.spentNS }

// loadEvidence describes how busy the node of the delay c was.
func (r *requestAnalysis) loadEvidence(c siteDelay) (out []string) {
	n := r.now.node(c.node)
	if name, ns := maxEntry(n.cpuByThread); (culprits[c.state] == run.CulpritCPU || c.state == run.InGC) && ns > 0 {
		out = append(out,
			fmt.Sprintf("threads named %s used %s of a CPU together", name, formatPrecisePercent(ns/n.tracedNS)))
	}
	if peer := c.peerAhead(); peer != "" {
		calls := n.callsTo(peer)
		before := r.baselineTraffic().node(c.node).callsTo(peer)
		out = append(out, fmt.Sprintf("the requests ahead were in calls to %s, which took %s; on average, %s such "+
			"calls were in progress", peerText(peer), r.formatChange(mean(before.NS, before.Count),
			mean(calls.NS, calls.Count)), quantity.ThreeDigits(float64(calls.NS)/n.tracedNS)))
	}
	if caller, share := r.newCaller(c.node); share >= minShare {
		out = append(out, fmt.Sprintf("requests from %s, which the baseline did not have, had %s of all requests' CPU time",
			caller, formatPercent(share)))
	}
	return out
}

// newCaller returns the caller of a node that the baseline did not have, and its share of the requests' CPU time.
func (r *requestAnalysis) newCaller(node string) (caller string, share float64) {
	if r.before == nil {
		return "", 0
	}
	times := map[string]float64{}
	all := 0.0
	for _, g := range r.now.node(node).served {
		for _, p := range g.Parts {
			ns := float64(p.NS) * float64(btoi(p.Root() == run.StateCPU && p.State != run.StateUnread))
			times[endpointName(g.Caller)] += ns
			all += ns
		}
	}
	for _, g := range r.before.node(node).served {
		delete(times, endpointName(g.Caller))
	}
	caller, ns := maxEntry(times)
	return caller, safeDiv(ns, all)
}

// peerAhead returns the peer whose calls occupy the lock or the workers for which requests wait in the delay c. It
// returns "" if c is no such queue.
func (c siteDelay) peerAhead() string {
	behind := map[string]float64{}
	for _, w := range c.waits {
		if w.WakerState == run.StatePeer && (c.state == run.OnLocks || c.state == run.Queued) {
			behind[endpointName(w.Peer)] += w.ns
		}
	}
	if peer, ns := maxEntry(behind); 2*ns > c.ns {
		return peer
	}
	return ""
}

// gcPauseEvidence describes the pauses of the garbage collector, if c is time in GC and such pauses were measured.
// Otherwise it returns "".
func (r *requestAnalysis) gcPauseEvidence(c siteDelay) string {
	n := r.now.node(c.node)
	switch {
	case c.state != run.InGC:
	case n.gcPauses.Max >= significantWait:
		return fmt.Sprintf("GC pause of %s, the longest of %d that took %s in all",
			quantity.Time(n.gcPauses.Max), n.gcPauses.Count, quantity.Time(n.gcPauses.NS))
	case n.profile.longestGCPause > 0:
		return fmt.Sprintf("GC pause of about %s, the longest in the stack samples", formatNS(n.profile.longestGCPause))
	}
	return ""
}

// formatChange formats a duration, preceded by its baseline value if there is a baseline.
func (r *requestAnalysis) formatChange(before, now float64) string {
	if r.before == nil {
		return formatNS(now)
	}
	return formatNS(before) + " → " + formatNS(now)
}

// factorEvidence describes the count and the cost of the calls in which the delay c occurred, and says which of the two
// grew. These calls are the node's fsyncs, or else the calls that lead to the node or link. text is "" if there are
// none.
func (r *requestAnalysis) factorEvidence(c siteDelay) (text string, grew run.Factor) {
	if c.state == run.InDisk && rootWaitReason(c.waits[0].RequestWait) == run.WhySync {
		now := r.now.node(c.node).loadOfFsyncs()
		before := r.baselineTraffic().node(c.node).loadOfFsyncs()
		grew = now.grownFactor(before)
		if r.before != nil && before.perRequest == 0 && now.perRequest > fewCalls && now.cost < fsyncLatencyLimit {
			grew = run.FactorCount
		}
		if now.perRequest > 0 {
			return r.describeCalls("fsyncs", before, now, grew), grew
		}
	}
	from := c.node
	to := c.peer
	if to == "" {
		from = c.callPath[len(c.callPath)-2]
		to = c.node
	}
	caller := r.now.node(from)
	baselineCaller := r.baselineTraffic().node(from)
	calls := caller.callsTo(to)
	if calls.Count == 0 || (c.state == run.OnLink && calls.Failed == 0 && !caller.areFrequent(calls)) {
		return "", ""
	}
	now := caller.loadOfCalls(calls)
	before := baselineCaller.loadOfCalls(baselineCaller.callsTo(to))
	grew = now.grownFactor(before)
	switch {
	case c.state == inExtraCalls && grew != run.FactorBoth:
		grew = run.FactorCount // also if only the calls to one of the peer's ports became more numerous
	case c.state != inExtraCalls && grew == run.FactorCount:
		grew = "" // the higher count is a delay of its own
	}
	text = r.describeCalls("calls from "+from+" to "+to, before, now, grew)
	if calls.Failed > 0 {
		text += fmt.Sprintf("; %d of %d got no reply", calls.Failed, calls.Count)
	}
	return text, grew
}

var factorAdjectives = map[run.Factor]string{
	run.FactorCount: "more ", run.FactorCost: "slower ", run.FactorBoth: "more and slower ",
}

// describeCalls formats the count and the cost of some calls. what names the calls, as in "fsyncs".
func (r *requestAnalysis) describeCalls(what string, before, now callLoad, grew run.Factor) string {
	count, cost := quantity.ThreeDigits(now.perRequest), formatNS(now.cost)
	if r.before != nil {
		what = factorAdjectives[grew] + what
		count = quantity.ThreeDigits(before.perRequest) + " → " + count
	}
	if before.cost > 0 {
		cost = r.formatChange(before.cost, now.cost)
	}
	return fmt.Sprintf("%s: %s per request, which took %s each", what, count, cost)
}

// expensiveRequestEvidence describes the request with the most CPU time, if a few requests far above the mean used much
// of the CPU time. Otherwise it returns "".
func (r *requestAnalysis) expensiveRequestEvidence(c siteDelay) string {
	if c.state != run.OnCPU {
		return ""
	}
	all := r.now.loads[c.node].now
	usual := all.meanBlockingWorkTime(run.RequestWait{WakerState: run.StateCPU})
	longest := map[string]float64{} // by caller
	total := 0.0
	for _, request := range r.now.node(c.node).slowRequests {
		ns := 0.0
		for _, step := range request.Steps {
			ns += float64(step.NS * int64(btoi(step.State == run.StateCPU)))
		}
		if caller := cmp.Or(request.Caller.Addr, request.Caller.Node); ns >= max(slowRequestLatency, 5*usual) {
			longest[caller] = max(longest[caller], ns)
			total += ns
		}
	}
	if total == 0 || total < minShare*usual*all.count {
		return ""
	}
	caller, ns := maxEntry(longest)
	return fmt.Sprintf("a few expensive requests computed for up to %s each, the longest from %s", formatNS(ns), caller)
}

// siteText describes where the time of the delay c is spent. The text follows "time of a request".
func siteText(c siteDelay) string {
	switch c.state {
	case run.OnLink:
		return "between " + c.node + " and " + c.peer
	case run.OnDownstream:
		return "waiting for " + peerText(c.peer)
	case inExtraCalls:
		return "in or behind the extra calls"
	}
	text := siteTexts[c.state]
	switch queue := c.mainQueue(); {
	case queue == run.QueueEventLoop && c.state == run.Queued:
		return "waiting for the event loop"
	case c.state == run.Runnable, c.state == run.Throttled: // the host delays the thread, whatever queues behind it
	case queue == run.QueueEventLoop:
		return text + " (blocking the event loop)"
	case queue == run.QueueGIL:
		return text + " (holding the GIL)"
	case c.state == run.OnLocks:
		return cmp.Or(goroutineLockTexts[run.GoroutineWait(c.waits[0].Syscall)], text)
	}
	return text
}

// mainQueue returns the queue, such as [run.QueueGIL], in which a notable part of the delay was spent, or "".
func (c siteDelay) mainQueue() string {
	queues := map[string]float64{}
	unreadElsewhere := 0.0
	for _, w := range c.waits {
		if w.Queue != "" {
			queues[w.Queue] += w.ns
		} else if w.State == run.StateUnread {
			unreadElsewhere += w.ns
		}
	}
	// A worker looks like an event loop until the tracer has seen another worker serve one of its connections.
	if unreadElsewhere > queues[run.QueueEventLoop] {
		delete(queues, run.QueueEventLoop)
	}
	if queue, ns := maxEntry(queues); ns >= minShare*c.ns {
		return queue
	}
	return ""
}

var goroutineLockTexts = map[run.GoroutineWait]string{
	run.WaitMutex: "waiting for a mutex", run.WaitPool: "waiting for a pool", run.WaitChannel: "waiting on a channel",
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
	switch w.Queue {
	case run.QueueGIL:
		text = "waiting for the GIL"
	case run.QueueEventLoop:
		text = "waiting for the event loop"
	}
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
