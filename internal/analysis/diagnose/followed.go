package diagnose

import (
	"cmp"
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

// analyzeRequests breaks down the time of the traced requests in f's period along the call graph. It returns nil if the
// requests cannot be used. The string is the reason to report if the diagnosis uses node metrics instead.
func (o *Observations) analyzeRequests(f *finding) (*requestAnalysis, string) {
	read := func(s run.Span, a *timeBreakdown) *clusterTraffic {
		t := collectTraffic(o.requests, withoutEdges(s))
		t.codecShare = codecShares(a.export())
		t.links = (&period{observed: o, Span: s}).readLinks()
		return t
	}
	now := read(f.Span, f.now)
	if len(now.nodes) == 0 {
		return nil, reasonNotTraced
	}
	var before *clusterTraffic
	if f.before == nil {
		now.dropLongPolls(now)
	} else {
		before = read(f.baselineSpan, f.before)
		now.dropLongPolls(before)
		before.dropLongPolls(before)
	}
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

// addedLatency returns the latency to explain, in ns: the rise over the baseline, or all of the latency if there is no
// baseline.
func (r *requestAnalysis) addedLatency() float64 {
	risen := 0.0
	for _, c := range r.delays {
		risen += max(c.increase(), 0)
	}
	return max(r.latency[0]-r.latency[1], risen)
}

func (r *requestAnalysis) latencyShare(c siteDelay) float64 {
	return safeDiv(c.increase(), r.addedLatency())
}

// mainDelays returns the delays that explain a large part of the latency, merged so that there is one for each
// combination of cause, node and peer. r may be nil.
func (r *requestAnalysis) mainDelays() (out []siteDelay) {
	if r == nil || r.latency[0] < (1+minImpact/2)*r.latency[1] {
		return nil
	}
	for _, c := range r.delays {
		if c.state == run.Unexplained || c.increase() <= 0 {
			continue
		}
		i := slices.IndexFunc(out, func(x siteDelay) bool {
			return rootCauseOf(x.state) == rootCauseOf(c.state) && x.node == c.node && x.peer == c.peer
		})
		if i < 0 {
			out = append(out, c)
			continue
		}
		out[i].ns += c.ns
		out[i].baselineNS += c.baselineNS
		out[i].inferredNS += c.inferredNS
		out[i].waits = slices.Concat(out[i].waits, c.waits)
	}
	slices.SortStableFunc(out, func(a, b siteDelay) int { return cmp.Compare(b.increase(), a.increase()) })
	// If the same cause delays requests at many nodes, report it at the worst node, even if that node's share alone is
	// small.
	sameStateShare := 0.0
	for _, c := range out {
		sameStateShare += r.latencyShare(c) * float64(btoi(c.state == out[0].state && c.state != run.Runnable))
	}
	return slices.DeleteFunc(slices.Clone(out), func(c siteDelay) bool {
		return r.latencyShare(c) < minMainShare && (c.delaySite != out[0].delaySite || sameStateShare < 2*minMainShare)
	})
}

// rootCauseOf returns the name of the cause to report for a state. It extends [rootCauseByState] with the states that
// only traced requests show.
func rootCauseOf(state run.State) string {
	switch state {
	case run.AsleepInProgram:
		return run.CulpritBlocked
	case run.Queued:
		return run.CulpritOverload
	}
	return rootCauseByState[state]
}

// statesHiddenFromRequests are the states that traced requests cannot identify. GC and codecs appear as CPU time,
// reclaim appears as disk time, and a stalled node has no requests.
var statesHiddenFromRequests = []run.State{run.Exited, run.NotRunning, run.OnMemory, run.InGC, run.InCodec}

// usesTracedRequests reports whether the slowdown is explained from the traced requests. Node metrics are used instead
// if they show a cause that the requests cannot show.
func (f *finding) usesTracedRequests() bool {
	named := f.requests.mainDelays()
	if len(named) == 0 || f.now.stages != nil || f.targetIsInstrumented {
		return false
	}
	lead := named[0]
	waits, total := f.mainWaits()
	if len(waits) == 0 {
		return true
	}
	w := waits[0]
	sameNode := w.node == lead.node || w.node == lead.peer
	switch {
	case w.loadsHost, w.state == run.Exited && (sameNode || f.failing):
		return false
	case slices.Contains(hostStates, lead.state) && slices.ContainsFunc(waits, stateWait.isReclaim):
		return false // memory reclaim on any node loads the host's disk
	case w.state == run.InGC || w.state == run.InCodec:
		return !sameNode || w.ns < minMainShare*total || lead.state == run.InDisk || lead.state == run.OnLink
	case sameNode && slices.Contains(statesHiddenFromRequests, w.state):
		return w.state == run.OnMemory && !w.isReclaim()
	case lead.state == run.OnDownstream: // the peer's requests were not traced
		return w.node != lead.peer && (w.state != run.OnLink || w.ns < total/2)
	case rootCauseByState[w.state] == rootCauseOf(lead.state) && sameNode:
		return true
	case w.cannotBeNoise && w.state != run.OnLink && sameNode && slices.Contains(hostStates, lead.state):
		return false
	}
	// A slow link can look like lock contention: a lock is held longer if the client whose request holds it is further
	// away.
	weak := 2*lead.inferredNS > lead.ns || f.requests.latencyShare(lead) < 0.5 ||
		(w.state == run.OnLink && lead.waits[0].WakerWhy == run.WhyClient)
	return !weak || w.mayBeNoise() || (w.mayBeSideEffect() && w.state != run.OnDownstream)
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
	if slices.Contains(hostStates, lead.state) || 2*lead.inferredNS > lead.ns || lead.increase() < 2*significantWait {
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
		if c.state != run.Unexplained && 2*c.inferredNS < c.ns {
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
