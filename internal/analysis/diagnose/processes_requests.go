package diagnose

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"brownout/internal/run"
)

// Limits that the traced requests of an inspection must exceed for a cause to be suspected. They are fixed, because an
// inspection has no baseline.
const (
	slowRequestLatency = 10e6 // latency in ns at or above which a request counts as slow
	slowWaitersLimit   = 0.05 // mean number of slow requests that wait in the same state at the same time
	lockWaitersLimit   = 0.5  // mean number of requests of at least 1 ms that wait for locks at a time
)

// analyzeRequests walks the call graph, starting at requests from callers that were not inspected. It returns nil if
// the requests cannot be used. The string is the reason to report if the diagnosis uses node metrics instead. Requests
// that are excluded from the analysis are described in d.Missing.
func (in *Inspection) analyzeRequests(d *run.Diagnosis, o *Observations) (*requestAnalysis, string) {
	t := collectTraffic(in.Requests, run.Span{Start: math.MinInt64, End: math.MaxInt64})
	if len(t.nodes) == 0 {
		return nil, reasonNotTraced
	}
	t.Span = run.Span{Start: d.Accounts[0].Start, End: d.Accounts[0].End}
	t.links = in.links(t)
	polling := t.dropLongPolls(t) + t.dropEventWaiters()
	if polling > 0 {
		d.Missing = append(d.Missing, fmt.Sprintf("the reason why %d requests waited for a timeout or another "+
			"client. They look like long polls and are left out; if the server has none, look for a sleep or a lock",
			polling))
	}
	if n := in.countUnanswered(); n > 0 {
		d.Missing = append(d.Missing, fmt.Sprintf("the end of %d requests that were unanswered for a second or more: "+
			"long polls, or waits for a lock that was not released. Observe for longer with --for", n))
	}
	t.addHangingRequests(isResourceWait)
	o.addProfiles(t)
	t.resolveGuessedWaits()
	r := &requestAnalysis{now: t.walkCallGraph(nodeLoads(t, nil), isFromUninspectedCaller)}
	streams := 0.0
	for _, n := range t.nodes {
		streams += n.streamMessages[""] + n.streamMessages[clientEnd]
	}
	switch {
	case streams > max(r.now.requestCount, minTracedRequests):
		return nil, reasonMultiplexed
	case r.now.requestCount < minTracedRequests:
		return nil, reasonFewRequests
	}
	if streams >= minTracedRequests {
		d.Missing = append(d.Missing, fmt.Sprintf("the time of %.0f messages on multiplexed or pipelined connections, "+
			"whose requests cannot be told apart", streams))
	}
	r.latency[0] = r.now.latency
	r.delays = r.now.delaysComparedWith(nil)
	r.droppedLongPolls = polling > 0
	return r, reasonMetricsExplainMore
}

// awaitsEvent reports whether a thread slept on a futex until it was woken by a thread that had been idle. Such a wait
// is either a long poll, or a wait for a lock whose holder paused.
func awaitsEvent(w run.RequestWait) bool {
	return w.State == run.StateBlocked && w.Syscall == "futex" && w.WakerState == run.StateBlocked &&
		(w.Why == run.WhyThread || w.WakerWhy == run.WhyClient || w.WakerWhy == run.WhyMessage)
}

// dropEventWaiters removes a node's requests that wait for an event, if they are about half of the node's requests or
// more. It returns how many it removed. Such requests are long polls and not lock contention: contention would come
// with more fast requests, which take and release the lock or find it free.
func (t *clusterTraffic) dropEventWaiters() (dropped int64) {
	waits := func(g run.RequestTotals) bool {
		return len(g.Parts) > 0 && awaitsEvent(g.Parts[0].RequestWait) && mean(g.NS, g.Count) >= slowRequestLatency
	}
	for _, n := range t.nodes {
		if count := sumRequests(n.served, waits).count; count > 0.45*sumRequests(n.served, anyRequest).count {
			n.served = slices.DeleteFunc(n.served, waits)
			dropped += int64(count)
		}
	}
	return dropped
}

// countUnanswered counts the long-running requests whose threads were still asleep at the end of the inspection. The
// reason for such a sleep is known only once another thread wakes the sleeping thread.
func (in *Inspection) countUnanswered() (n int64) {
	last := map[string][]run.RequestTotals{}
	for _, s := range in.Requests {
		last[s.Node] = s.Unfinished
	}
	for _, open := range last {
		for _, g := range open {
			if !g.Stream && g.BucketLimitNS > 4*longPollTime && len(g.Parts) > 0 &&
				g.Parts[0].State == run.StateBlocked {
				n += g.Count
			}
		}
	}
	return n
}

func isFromUninspectedCaller(_ string, g run.RequestTotals) bool {
	return g.Caller.Node == "" || g.Caller.Node == clientEnd
}

// links returns the RTT to each peer that requests waited for. Peers are matched without their port, because a
// [TCPPath] has none.
func (in *Inspection) links(t *clusterTraffic) map[linkEnds]linkStats {
	out := map[linkEnds]linkStats{}
	for _, p := range in.Processes {
		for _, part := range sumRequests(t.node(p.Name).served, anyRequest).parts {
			host := endpointName(part.Peer)
			if addr, err := netip.ParseAddrPort(strings.TrimPrefix(host, "udp:")); err == nil {
				host = addr.Addr().String()
			}
			if i := slices.IndexFunc(p.Paths, func(x TCPPath) bool { return x.Peer == host }); i >= 0 {
				out[newLinkEnds(p.Name, endpointName(part.Peer))] = linkStats{baseRTT: median(p.Paths[i].Least)}
			}
		}
	}
	return out
}

// meanWaitingRequests returns the mean number of requests that are waiting in the given state and node at any time. It
// counts only requests of at least the given latency in ns, and returns 0 if there were very few.
func (r *requestAnalysis) meanWaitingRequests(at delaySite, latency float64) float64 {
	slow := r.now.walkCallGraph(r.now.loads, func(node string, g run.RequestTotals) bool {
		return isFromUninspectedCaller(node, g) && float64(g.NS) >= latency*float64(g.Count)
	})
	if slow.delays[at] == nil || slow.requestCount < minTracedRequests {
		return 0
	}
	return slow.delays[at].ns * slow.requestRate
}

// exceedsLimits reports whether the delay c exceeds the fixed limits. Run-queue wait counts as CPU time here, because
// it is checked against separate limits elsewhere. stolen is the CPU steal in CPUs. Steal can delay a request in any
// state, so it raises the limit.
func (r *requestAnalysis) exceedsLimits(c siteDelay, stolen float64) bool {
	if r.droppedLongPolls && !c.isMeasured() && c.peer == "" {
		return false // an event loop's other work and timers are attributed to any long poll that is open
	}
	if c.state == run.Runnable {
		c.state = run.OnCPU
	}
	if c.state == run.OnLocks && r.meanWaitingRequests(c.delaySite, significantWait) >= lockWaitersLimit {
		return true
	}
	slow := r.meanWaitingRequests(c.delaySite, slowRequestLatency)
	return slow >= max(slowWaitersLimit+stolen, minShare*r.now.latency*r.now.requestRate)
}

// suspectsBeyondLimits returns the causes for which the traced requests exceed the fixed limits, or which one of the
// resources in overLimit confirms. r may be nil.
func (r *requestAnalysis) suspectsBeyondLimits(
	o *Observations, stolen float64, overLimit []resourceDelay,
) (out []run.Suspect) {
	for _, c := range r.mainDelays() {
		confirms := func(w resourceDelay) bool { return w.confirms(rootCauseOf(c.state), c.node) }
		if !r.exceedsLimits(c, stolen) && !slices.ContainsFunc(overLimit, confirms) {
			continue
		}
		s := r.buildSuspect(c)
		if awaitsEvent(c.waits[0].RequestWait) {
			s.Confidence = min(s.Confidence, confidencePossible)
			s.Evidence = append(s.Evidence, "long polls that wait on a condition variable look the same")
		}
		if sig, ok := o.functionEvidence(c.cause(), r.now.Span, nil); ok {
			s.Signals = append(s.Signals, sig)
			s.Evidence = append(s.Evidence, formatMetric(sig, nil)+"; "+sig.Why)
		}
		doubtUnnamedCPUWork(&s, c)
		out = append(out, s)
	}
	return out
}

// mergeSuspects merges the suspects from the traced requests with the resources that exceed their limits. A resource is
// listed first if request tracing cannot detect it, or if it is more certain than the suspects from the requests.
func mergeSuspects(measured []run.Suspect, found []resourceDelay) []run.Suspect {
	outer := []string{run.CulpritThrottling, run.CulpritMemory, run.CulpritPause}
	var first, last []run.Suspect
	for _, w := range found {
		s := run.Suspect{
			Culprit: w.rootCause, Node: w.node, Peer: w.peer, Evidence: w.evidence, Confidence: confidencePossible,
		}.WithRemedy()
		if w.isOwnWork && w.rootCause == run.CulpritCPU {
			s.Remedy = remedyComputeLess
		}
		i := slices.IndexFunc(measured, func(m run.Suspect) bool {
			return (m.Culprit == s.Culprit && m.Node == s.Node) || w.confirms(m.Culprit, m.Node)
		})
		if i >= 0 {
			measured[i].Evidence = append(measured[i].Evidence, s.Evidence...)
			continue
		}
		isOtherEnd := func(m run.Suspect) bool {
			return m.Culprit == run.CulpritNetwork && s.Culprit == m.Culprit && m.Node == s.Peer && m.Peer == s.Node
		}
		if slices.ContainsFunc(slices.Concat(first, measured, last), isOtherEnd) {
			continue
		}
		if len(measured) == 0 || w.rootCause == run.CulpritDown {
			last = append(last, s)
			continue
		}
		lead := measured[0]
		vague := lead.Confidence < confidenceLikely &&
			(lead.Culprit == run.CulpritBlocked || lead.Culprit == run.CulpritLocks)
		switch {
		case w.rootCause == run.CulpritLocks:
		case slices.Contains(outer, w.rootCause) && w.node == lead.Node,
			lead.Culprit == run.CulpritDownstream && w.node == cmp.Or(lead.Peer, lead.Node),
			w.rootCause == run.CulpritNetwork && lead.Remedy == remedyCommitSooner,
			vague && w.rootCause != run.CulpritCPU:
			first = append(first, s)
		default:
			last = append(last, s)
		}
	}
	if len(first) > 0 { // what the requests measured may only be an effect
		for i := range measured {
			measured[i].Confidence = min(measured[i].Confidence, confidencePossible)
		}
	}
	return slices.Concat(first, measured, last)
}

// tracedCPU returns the number of CPUs that a process used, including children that exited between two samples, and the
// name of the threads that used the most.
func (in *Inspection) tracedCPU(name string) (cpus float64, busiest string) {
	n := collectTraffic(in.Requests, run.Span{Start: math.MinInt64, End: math.MaxInt64}).node(name)
	for _, ns := range n.cpuByThread {
		cpus += ns
	}
	busiest, _ = maxEntry(n.cpuByThread)
	return safeDiv(cpus, n.tracedNS), busiest
}
