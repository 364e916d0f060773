package diagnose

import (
	"maps"
	"slices"

	"brownout/internal/run"
)

// A requestAnalysis holds the kernel's measurements of the clients' requests in one period and in its baseline.
type requestAnalysis struct {
	now, before *callGraphWalk // before is nil without a baseline
	// latency is the mean request latency seen by the clients, in ns. Index 0 is the period, and index 1 its baseline.
	latency          [2]float64
	delays           []siteDelay // sorted by increase over the baseline, largest first
	droppedLongPolls bool        // whether an [Inspection] excluded long polls
}

// Reasons why a diagnosis used node metrics instead of the traced requests.
const (
	reasonNotTraced          = "requests were not traced in the kernel"
	reasonMultiplexed        = "the clients' connections are multiplexed or pipelined"
	reasonFewRequests        = "too few requests were seen"
	reasonMismatch           = "the requests at the nodes do not match the clients' operations"
	reasonInstrumented       = "the store times its own work, in more detail than the kernel can"
	reasonMetricsExplainMore = "the nodes' counters explain more than the requests do"
)

// minTracedRequests is the smallest number of requests whose mean is meaningful.
const minTracedRequests = 3

// withoutEdges returns s without one scan window at each end, because its edges are known only that precisely. A short
// span is returned unchanged.
func withoutEdges(s run.Span) run.Span {
	if s.Length() < 6*scanWindow {
		return s
	}
	return run.Span{Start: s.Start + scanWindow, End: s.End - scanWindow}
}

// representativePart returns the part of a slowdown whose requests are analyzed. That is the slowdown without its
// edges, unless most of the clients' added time lies in them, as with a single stall near the end.
func (o *Observations) representativePart(slowdown, baseline run.Span) run.Span {
	inner := withoutEdges(slowdown)
	if baseline.Length() == 0 {
		return inner
	}
	usual := o.meanOpsInFlight(baseline)
	if 2*(o.meanOpsInFlight(inner)-usual) < o.meanOpsInFlight(slowdown)-usual {
		return slowdown
	}
	return inner
}

// analyzeRequests breaks down the time of the traced requests in f's period along the call graph. It returns nil if the
// requests cannot be used. The string is the reason to report if the diagnosis uses node metrics instead.
func (o *Observations) analyzeRequests(f *finding) (*requestAnalysis, string) {
	read := func(s, traced run.Span) *clusterTraffic {
		t := collectTraffic(o.requests, traced)
		o.addProfiles(t)
		t.links = (&period{observed: o, Span: s}).readLinks()
		if len(o.ops) > 0 {
			t.limitClientLinks(o.meanOpsInFlight(t.Span))
		}
		return t
	}
	now := read(f.Span, o.representativePart(f.Span, f.baselineSpan))
	if len(now.nodes) == 0 {
		return nil, reasonNotTraced
	}
	var before *clusterTraffic
	if f.before == nil {
		now.dropLongPolls(now)
	} else {
		before = read(f.baselineSpan, withoutEdges(f.baselineSpan))
		now.dropLongPolls(before)
		before.dropLongPolls(before)
		before.resolveGuessedWaits()
	}
	now.resolveGuessedWaits()
	r := &requestAnalysis{now: now.walkCallGraph(nodeLoads(now, before), isFromClient)}
	if before != nil && 2*r.now.latency*r.now.requestRate < o.meanOpsInFlight(now.Span) {
		now.addHangingRequests(isResourceWait)
		r.now = now.walkCallGraph(nodeLoads(now, before), isFromClient)
	}
	if before != nil {
		r.before = before.walkCallGraph(r.now.loads, isFromClient)
	}
	for i, d := range []*callGraphWalk{r.now, r.before} {
		if d == nil {
			break
		}
		streams := 0.0
		for _, n := range d.nodes {
			streams += n.streamMessages[clientEnd]
		}
		switch {
		case streams > d.requestCount:
			return nil, reasonMultiplexed
		case d.requestCount < minTracedRequests:
			return nil, reasonFewRequests
		}
		// One operation can consist of several requests, so compare clients and nodes by their total time in flight.
		seen := o.meanOpsInFlight(d.Span) / d.requestRate
		if len(o.ops) > 0 && d.latency > 3*seen+minAddedWait {
			return nil, reasonMismatch
		}
		r.latency[i] = max(seen, d.latency)
	}
	r.delays = r.now.delaysComparedWith(r.before)
	return r, reasonMetricsExplainMore
}

// limitClientLinks lowers the queueing delay of the clients' links to what the requests can have spent on them. The
// delay is measured by probes, and one late probe can dominate its mean. opsInFlight is the mean number of operations
// that the clients were waiting for.
func (t *clusterTraffic) limitClientLinks(opsInFlight float64) {
	var atNodes, rate float64
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) { // the order affects the rounding of the sums
		n := t.nodes[name]
		served := sumRequests(n.served, func(g run.RequestTotals) bool { return isFromClient(name, g) })
		atNodes += served.ns / n.tracedNS
		rate += served.count / n.tracedNS
	}
	for ends, l := range t.links {
		if _, ok := ends.otherEnd(clientEnd); ok && rate > 0 {
			l.queueDelay = min(l.queueDelay, max((opsInFlight-atNodes)/rate-l.baseRTT, 0))
			t.links[ends] = l
		}
	}
}

// isResourceWait reports whether w is a wait for a resource. Long polls and one-way messages have no such waits.
func isResourceWait(w run.RequestWait) bool {
	return w.State == run.StateUnread || w.State == run.StateDisk || w.State == run.StatePeer || w.Syscall == "lock"
}

// meanOpsInFlight returns the mean number of operations in flight: the total service time of the operations sent in s,
// divided by the length of s.
func (o *Observations) meanOpsInFlight(s run.Span) (n float64) {
	for _, op := range o.opsDue(run.Span{Start: s.Start - o.maxLatency, End: s.End}) {
		if sent := op.due + op.latency() - int64(op.serviceTime()); s.Start <= sent && sent < s.End {
			n += op.serviceTime()
		}
	}
	return n / float64(s.Length())
}

// usesTracedRequests reports whether the slowdown is explained from the traced requests. An estimate from node metrics
// never replaces what the requests measured. Node metrics are used only if they show a cause that requests cannot show,
// or if the requests' own answer is a guess or leaves most of the latency unattributed.
func (f *finding) usesTracedRequests() bool {
	named := f.requests.mainDelays()
	if len(named) == 0 || f.now.stages != nil || f.targetIsInstrumented || f.beganWithReplicaExit() {
		return false
	}
	lead := named[0]
	waits, total := f.mainWaits()
	if len(waits) == 0 {
		return true
	}
	w := waits[0]
	linkExplains := w.ns >= total/2 || f.requests.isLinkSlower(lead.node, lead.peer)
	switch {
	case f.isHiddenFromRequests(waits, lead):
		return false
	case lead.state == run.OnDownstream && (w.node == lead.peer || (w.state == run.OnLink && linkExplains)):
		return false // the peer's requests were not traced, and the metrics look further
	case lead.isMeasured() && f.requests.unattributedShare() <= 0.5, slices.ContainsFunc(named, w.agreesWith):
		return true
	}
	return w.mayBeNoise() || (w.mayBeSideEffect() && w.state != run.OnDownstream)
}

// isHiddenFromRequests reports whether the waits from node metrics show a cause that requests cannot show, and that
// explains the requests' largest delay. A node that is down or stopped has no requests, and a node that has lost its
// peers makes no calls. Memory reclaim, a flood of packets and an exhausted CPU quota slow down whatever else the node
// does.
func (f *finding) isHiddenFromRequests(waits []stateWait, lead siteDelay) bool {
	w := waits[0]
	sameNode := w.node == lead.node || w.node == lead.peer
	usesHostResource := slices.Contains(hostStates, lead.state)
	switch {
	case w.loadsHost, w.state == run.Exited && f.failing:
		return true
	case usesHostResource && slices.ContainsFunc(waits, stateWait.isReclaim):
		return true // memory reclaim on any node loads the host's disk
	}
	return sameNode && (w.state == run.Exited || w.state == run.NotRunning || w.isDisconnected || w.isReclaim() ||
		(w.state == run.Throttled && usesHostResource))
}

// agreesWith reports whether a wait from node metrics and a delay of the traced requests are at the same node, and have
// the same cause or are both kinds of CPU work.
func (w stateWait) agreesWith(c siteDelay) bool {
	cpuWork := []run.State{run.OnCPU, run.InGC, run.InCodec}
	atSameNode := w.node == c.node || w.node == c.peer || slices.Contains(c.mergedPeers, w.node)
	return atSameNode && (rootCauseOf(w.state) == rootCauseOf(c.state) ||
		(slices.Contains(cpuWork, w.state) && slices.Contains(cpuWork, c.state)))
}

// requestsProveSlowdown reports whether the traced requests show a slowdown that host noise cannot explain.
func (f *finding) requestsProveSlowdown() bool {
	if f.before == nil || !f.usesTracedRequests() || f.latencyRatio() < 1+minImpact {
		return false
	}
	lead := f.requests.mainDelays()[0]
	if lead.increase() < 2*minAddedWait || f.requests.latencyShare(lead) < 0.5 || lead.state == run.Runnable {
		return false
	}
	if slices.Contains(hostStates, lead.state) || !lead.isMeasured() || lead.increase() < 2*significantWait {
		return f.Length() > maxNoiseDuration && lead.ns > 4*lead.baselineNS && f.latencyRatio() > 2
	}
	return f.Length() > minSlowdownLength
}

// filterRuledOut narrows the list of causes that node metrics ruled out. Probe packets bypass the store's sockets, so
// only traced requests can rule out the network, and only if nearly all their time is attributed. r may be nil.
func (r *requestAnalysis) filterRuledOut(byMeters []run.RuledOut, suspects []run.Suspect) (out []run.RuledOut) {
	if r == nil {
		return slices.DeleteFunc(byMeters, func(x run.RuledOut) bool { return x.Culprit == run.CulpritNetwork })
	}
	const small = 0.05
	shares := map[string]float64{}
	attributed := 0.0
	for _, c := range r.delays {
		shares[rootCauseOf(c.state)] += max(r.latencyShare(c), 0)
		if c.state != run.Unexplained && c.isMeasured() {
			attributed += max(r.latencyShare(c), 0)
		}
	}
	for _, s := range suspects {
		shares[s.Culprit] = 1
	}
	for _, x := range byMeters {
		if shares[x.Culprit] < small && (x.Culprit != run.CulpritNetwork || attributed > 1-2*small) {
			out = append(out, x)
		}
	}
	return out
}

// replaceEstimatedBreakdowns replaces each estimated time breakdown of the report with the breakdown measured from the
// traced requests.
func (r *requestAnalysis) replaceEstimatedBreakdowns(accounts []run.Account, selects requestSelector) {
	for i, d := range []*callGraphWalk{r.now, r.before}[:len(accounts)] {
		a := &accounts[i]
		a.Source = run.FromSockets
		a.Of = "round trips"
		a.Latency = r.latency[i]
		a.Parts = d.exportParts(a.Latency, safeDiv(d.latency, a.Latency))
		d.addSlowRequestBreakdown(a, selects)
	}
}
