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
	latency    [2]float64
	delays     []siteDelay // sorted by increase over the baseline, largest first
	selects    requestSelector
	stolenCPUs float64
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
	if slowdown.Length() < minStatsWindow {
		return slowdown.Widen(baselineMargin) // a sample tells only roughly when its requests began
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
	isInstrumented := !o.blackbox && o.nodes[f.now.leader]["runtime.lock_apply_wait_ns"] != nil
	if isInstrumented && len(o.requests) > 0 {
		return nil, reasonInstrumented
	}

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

	r := &requestAnalysis{selects: isFromClient, stolenCPUs: f.now.host.stolenCPUs}
	r.now = now.walkCallGraph(nodeLoads(now, before), isFromClient)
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
		if why := d.whyUnusable(clientEnd); why != "" {
			return nil, why
		}
		// One operation can consist of several requests, so compare clients and nodes by their total time in flight.
		seen := o.meanOpsInFlight(d.Span) / d.requestRate
		if len(o.ops) > 0 && d.latency > 3*seen+minAddedWait {
			return nil, reasonMismatch
		}
		r.latency[i] = max(seen, d.latency)
	}

	// Requests that failed at once, or that the tracer's samples missed, leave nothing to divide.
	if r.latency[0] < (1+minImpact/2)*r.latency[1] || f.addedLatency(f.class) > f.now.classes[f.class].latency {
		return nil, reasonMetricsExplainMore
	}
	if before != nil && !f.failing {
		outside := r.latency[0] - r.now.latency - (r.latency[1] - r.before.latency)
		r.now.addTimeOutsideNodes(outside, o.countPossiblyResent(now.Span))
	}
	r.delays = r.now.delaysComparedWith(r.before)
	return r, reasonMetricsExplainMore
}

// whyUnusable returns the reason why the walk does not describe the requests of the given callers, or "".
func (gw *callGraphWalk) whyUnusable(callers ...string) string {
	switch {
	case len(gw.nodes) == 0:
		return reasonNotTraced
	case gw.streamMessagesFrom(callers...) > max(gw.requestCount, minTracedRequests):
		return reasonMultiplexed
	case gw.requestCount < minTracedRequests:
		return reasonFewRequests
	}
	return ""
}

func (t *clusterTraffic) streamMessagesFrom(callers ...string) (count float64) {
	for _, n := range t.nodes {
		for _, caller := range callers {
			count += n.streamMessages[caller]
		}
	}
	return count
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

// countPossiblyResent counts the operations in s that took just over TCP's retransmission timeout.
func (o *Observations) countPossiblyResent(s run.Span) (count float64) {
	for _, op := range o.opsDue(s) {
		if excess := op.serviceTime() - minRetransmitTimeout; excess >= 0 && excess < minShare*minRetransmitTimeout {
			count++
		}
	}
	return count
}

// addTimeOutsideNodes gives the clients' link the ns that clients waited while their requests were at no node. That time
// may be an error of measurement. So it must be large and fit the link's own measurements, or else match the timeouts
// of the requests that may have been resent.
func (gw *callGraphWalk) addTimeOutsideNodes(ns, resent float64) {
	served := map[string]float64{}
	for name, n := range gw.nodes {
		served[name] = sumRequests(n.served, func(g run.RequestTotals) bool { return isFromClient(name, g) }).count
	}
	node, _ := maxEntry(served)
	tracedShare := gw.nodes[node].tracedNS / float64(gw.Length())
	inTimeouts := minRetransmitTimeout * resent * tracedShare / gw.requestCount

	isLarge := ns >= gw.latency && tracedShare >= 0.8
	fitsLink := ns <= gw.links[newLinkEnds(node, clientEnd)].longestCall()
	isRetransmission := resent >= minMedianOps && 2*min(inTimeouts, ns) > max(inTimeouts, ns)
	if (!isLarge || !fitsLink) && !isRetransmission {
		return
	}

	gw.nodes[node].outsideNS = ns * gw.requestCount / served[node]
	for _, walk := range []*callGraphWalk{gw, gw.account} {
		walk.addDelay([]string{clientEnd, node}, run.OnLink, clientEnd, measuredWait{ns: ns})
		walk.delays[delaySite{run.OnLink, node, clientEnd}].inferredNS += ns
	}
}

// replaceEstimatedBreakdowns replaces each estimated time breakdown of the report with the breakdown measured from the
// traced requests.
func (r *requestAnalysis) replaceEstimatedBreakdowns(accounts []run.Account) {
	for i, d := range []*callGraphWalk{r.now, r.before}[:len(accounts)] {
		a := &accounts[i]
		a.Source = run.FromSockets
		a.Of = "round trips"
		a.Latency = r.latency[i]
		a.Parts = d.exportParts(a.Latency)
		d.addSlowRequestBreakdown(a, r.selects)
	}
}
