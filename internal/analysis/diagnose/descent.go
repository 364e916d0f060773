package diagnose

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"brownout/internal/run"
)

// A delaySite identifies where requests spend time: a state, such as waiting for the disk, at one node. For a link or a
// call, it also names the peer.
type delaySite struct {
	state      run.State
	node, peer string
}

// A siteDelay is the mean time that a client's request spends at one [delaySite].
type siteDelay struct {
	delaySite
	ns, baselineNS float64
	// the part of ns whose state is a guess, because no thread was known to be handling the request
	inferredNS float64
	waits      []measuredWait // the individual waits that the kernel measured
	callPath   []string       // the call path from the clients to this node
}

// A measuredWait is one of the waits that make up a [siteDelay].
type measuredWait struct {
	run.RequestWait
	ns  float64
	pid int
}

// increase returns how much longer a request spends at the site than in the baseline, in ns.
func (c siteDelay) increase() float64 { return c.ns - c.baselineNS }

// A callGraphWalk follows the clients' requests down the call graph and divides their time among the nodes, links and
// states in which it was spent.
type callGraphWalk struct {
	*clusterTraffic
	loads       map[string]server
	delays      map[delaySite]*siteDelay
	requestRate float64 // client requests per ns
	// requestCount is the number of client requests that the walk covers.
	requestCount float64
	latency      float64 // sum of all delays, in ns
}

// nodeLoads returns the request totals of each node, now and in the baseline. before may be nil.
func nodeLoads(now, before *clusterTraffic) map[string]server {
	out := map[string]server{}
	for name, n := range now.nodes {
		was := before.node(name)
		s := server{now: sumRequests(n.served, anyRequest), before: sumRequests(was.served, anyRequest)}
		s.requestRateRatio = safeDiv(s.now.count/n.tracedNS, safeDiv(s.before.count, was.tracedNS))
		var all, gc float64
		for thread, ns := range n.cpuByThread {
			all += ns
			gc += ns * float64(btoi(hasAnyPrefix(thread, gcThreadPrefixes)))
		}
		s.gcHeavy = 3*gc > all
		out[name] = s
	}
	return out
}

// codecShares returns the fraction of each node's CPU time that its stack samples show in encoding and decoding.
func codecShares(a run.Account) map[string]float64 {
	const minCodecCPUs = 0.1 // below this CPU usage, there are too few stack samples
	shares := map[string]float64{}
	for _, n := range a.Nodes {
		if coding := n.Time[run.InCodec]; coding >= minCodecCPUs {
			shares[n.Node] = coding / (coding + n.Time[run.OnCPU])
		}
	}
	return shares
}

// A requestSelector reports whether a group of requests served by a node came from the clients.
type requestSelector func(node string, g run.RequestTotals) bool

func isFromClient(_ string, g run.RequestTotals) bool { return g.Caller.Node == clientEnd }

// walkCallGraph follows the selected requests down the call graph, and returns where they spent their time.
func (t *clusterTraffic) walkCallGraph(servers map[string]server, selects requestSelector) *callGraphWalk {
	d := &callGraphWalk{clusterTraffic: t, loads: servers, delays: map[delaySite]*siteDelay{}}
	names := slices.Sorted(maps.Keys(t.nodes))
	first := map[string]requestTotals{}
	for _, name := range names {
		first[name] = sumRequests(t.nodes[name].served, func(g run.RequestTotals) bool { return selects(name, g) })
		d.requestCount += first[name].count
		d.requestRate += first[name].count / t.nodes[name].tracedNS
	}
	for _, name := range names {
		if n := first[name].count; n > 0 {
			path := []string{clientEnd, name}
			d.visit(path, first[name], 1/d.requestCount)
			d.addDelay(path, run.OnLink, clientEnd,
				measuredWait{ns: t.links[newLinkEnds(name, clientEnd)].rtt() * n / d.requestCount})
		}
	}
	return d
}

// maxHandOffShare is the largest fraction of a node's requests that may be read by one thread and answered by another.
// Above this fraction, the reason why a thread sleeps reveals little about the requests.
const maxHandOffShare = 0.2

// visit adds the time that requests spent at the last node of path to gw.delays. scale converts the total time of those
// requests into time per client request.
func (gw *callGraphWalk) visit(path []string, requests requestTotals, scale float64) {
	node := path[len(path)-1]
	for _, p := range requests.parts {
		w := measuredWait{p.RequestWait, float64(p.NS) * scale, p.PID}
		switch state := gw.loads[node].stateOf(p.RequestWait); state {
		case run.OnDownstream:
			gw.attributeCall(path, w)
		case run.OnCPU:
			coding := w
			coding.ns *= gw.codecShare[node]
			w.ns -= coding.ns
			gw.addDelay(path, run.InCodec, "", coding)
			gw.addDelay(path, state, "", w)
		case run.OnLink:
			gw.addDelay(path, state, cmp.Or(endpointName(p.Peer), path[len(path)-2]), w)
		default:
			gw.addDelay(path, state, "", w)
		}
	}
}

// Limits on how far a call graph walk goes.
const (
	maxCallDepth   = 8   // maximum number of nodes in a call path
	minCallDelayNS = 1e3 // a call that adds less than this to a client request is not followed
)

// attributeCall divides the time spent waiting for a peer between the link and the peer. The walk continues at the peer
// if the peer's requests were traced.
func (gw *callGraphWalk) attributeCall(path []string, w measuredWait) {
	node := path[len(path)-1]
	peer := endpointName(w.Peer)
	calls := gw.node(node).calls[w.Peer]
	callee := sumRequests(gw.node(peer).served, func(g run.RequestTotals) bool {
		return g.Caller.Node == node && strings.HasSuffix(":"+w.Peer.Addr, ":"+g.Port)
	})
	peerLink := gw.links[newLinkEnds(node, peer)]
	onLink := 0.0
	switch why := rootWaitReason(w.RequestWait); {
	case (why == run.WhyConnect || why == run.WhyNoReply) && peerLink.probesLost > 0:
		onLink = 1
	case why == run.WhyConnect:
		onLink = safeDiv(peerLink.rtt(), mean(calls.ConnectNS, calls.Connects))
		callee = requestTotals{}
	case callee.count > 0 && calls.MatchedAtCallee > 0:
		network := mean(calls.NetworkNS, calls.MatchedAtCallee)
		onLink = safeDiv(network, network+callee.meanLatency())
	case why == run.WhyRelayed || calls.Count == 0:
		onLink = gw.roundTripShare(node, w.RequestWait, peerLink)
	default:
		onLink = safeDiv(peerLink.rtt(), mean(calls.NS, calls.Count))
	}
	part := w
	part.ns *= min(max(onLink, 0), 1)
	gw.addDelay(path, run.OnLink, peer, part)
	w.ns -= part.ns
	if callee.ns == 0 && onLink > 0.4 {
		gw.addDelay(path, run.Unexplained, "", w) // the rest may be the peer's time, or a second round trip on a slow link
		return
	}
	// Stop at a cycle, but allow a node to call itself once, as a proxy calls an application on the same node.
	if callee.ns == 0 || slices.Contains(path[:len(path)-1], peer) || len(path) > maxCallDepth || w.ns < minCallDelayNS {
		gw.addDelay(path, run.OnDownstream, peer, w)
		return
	}
	gw.visit(append(slices.Clip(path), peer), callee, w.ns/callee.ns)
}

// roundTripShare returns the fraction of a wait that is explained by one network round trip per request.
func (gw *callGraphWalk) roundTripShare(node string, w run.RequestWait, peerLink linkStats) float64 {
	var all, onLink float64
	for _, g := range gw.node(node).served {
		for _, p := range g.Parts {
			if p.Root() == run.StatePeer && p.Peer == w.Peer && (p.State == run.StatePeer || p.RequestWait == w) {
				all += float64(p.NS)
				onLink += min(float64(p.NS), float64(g.Count)*peerLink.rtt())
			}
		}
	}
	return safeDiv(onLink, all)
}

// addDelay adds w to the time spent in the given state at the last node of path.
func (gw *callGraphWalk) addDelay(path []string, state run.State, peer string, w measuredWait) {
	if w.ns <= 0 {
		return
	}
	at := delaySite{state, path[len(path)-1], peer}
	c := gw.delays[at]
	if c == nil {
		c = &siteDelay{delaySite: at, callPath: path}
		gw.delays[at] = c
	}
	gw.latency += w.ns
	c.ns += w.ns
	all := gw.loads[at.node].now
	pooled := all.handedOff > maxHandOffShare*all.count
	// The state is only a guess if the request is unread and its thread sleeps: a runtime that has paused all its
	// threads, as for garbage collection, looks the same.
	parked := w.State == run.StateUnread && state == run.AsleepInProgram && (pooled || w.Syscall == "futex")
	if parked || w.State == run.StateQueued || (w.State == run.StateBlocked && pooled) {
		c.inferredNS += w.ns
	}
	if i := slices.IndexFunc(c.waits, func(x measuredWait) bool { return x.RequestWait == w.RequestWait }); i >= 0 {
		c.waits[i].ns += w.ns
	} else {
		c.waits = append(c.waits, w)
	}
}

// delaysComparedWith returns the time spent at each site, together with the time at the same site in base. The site
// with the largest increase comes first. base may be nil.
func (gw *callGraphWalk) delaysComparedWith(base *callGraphWalk) (out []siteDelay) {
	for _, c := range gw.delays {
		x := *c
		if base != nil && base.delays[c.delaySite] != nil {
			x.baselineNS = base.delays[c.delaySite].ns
		}
		slices.SortStableFunc(x.waits, func(a, b measuredWait) int { return cmp.Compare(b.ns, a.ns) })
		out = append(out, x)
	}
	slices.SortFunc(out, func(a, b siteDelay) int {
		return cmp.Or(cmp.Compare(b.increase(), a.increase()), cmp.Compare(a.state, b.state),
			cmp.Compare(a.node, b.node),
			cmp.Compare(a.peer, b.peer))
	})
	return out
}

// exportParts divides latency among the places where requests spent time, in the report's format. The argument covered
// is the fraction of latency that tracing explains, and the rest is reported as unexplained.
func (gw *callGraphWalk) exportParts(latency, covered float64) (out []run.Part) {
	for _, c := range gw.delaysComparedWith(nil) {
		out = append(out, run.Part{State: c.state, Node: c.node, Peer: c.peer, Share: covered * c.ns / gw.latency})
	}
	out = append(out, run.Part{State: run.Unexplained, Share: 1 - covered})
	for i := range out {
		out[i].NS = out[i].Share * latency
	}
	slices.SortStableFunc(out, func(a, b run.Part) int { return cmp.Compare(b.NS, a.NS) })
	return slices.DeleteFunc(out, func(p run.Part) bool { return p.Share <= 1e-4 })
}

// addSlowRequestBreakdown adds to a the time breakdown of the slowest requests: the highest latency buckets that
// together hold at least 1 % of the requests. It adds nothing if those buckets hold more than half of the requests.
func (gw *callGraphWalk) addSlowRequestBreakdown(a *run.Account, selects requestSelector) {
	counts := map[int64]float64{}
	for name, n := range gw.nodes {
		for _, g := range n.served {
			counts[g.BucketLimitNS] += float64(g.Count * int64(btoi(selects(name, g))))
		}
	}
	share := 0.0
	for _, below := range slices.Backward(slices.Sorted(maps.Keys(counts))) {
		share += safeDiv(counts[below], gw.requestCount)
		if share > 0.5 {
			return
		}
		if share >= 0.01 {
			slow := gw.walkCallGraph(gw.loads,
				func(n string, g run.RequestTotals) bool { return g.BucketLimitNS >= below && selects(n, g) })
			a.SlowParts = slow.exportParts(slow.latency, 1)
			a.SlowFrom = float64(below) / 4
			a.SlowShare = share
			return
		}
	}
}
