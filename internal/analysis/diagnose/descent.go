package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/run"
)

// A delaySite identifies where requests spend time: a state, such as waiting for the disk, at one node. For a link or a
// call, it also names the peer.
type delaySite struct {
	state      run.State
	node, peer string
}

// A siteDelay is the mean time that one [delaySite] adds to a client's request.
type siteDelay struct {
	delaySite
	ns, baselineNS float64
	// spentNS and baselineSpentNS are the time that the request spends at the site itself. They differ from ns and
	// baselineNS where the site is blamed for time that is spent elsewhere; see [callGraphWalk].
	spentNS, baselineSpentNS float64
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

// take removes a fraction of the time from w, and returns a wait that has that time.
func (w *measuredWait) take(fraction float64) measuredWait {
	part := *w
	part.ns *= min(max(fraction, 0), 1)
	w.ns -= part.ns
	return part
}

// increase returns how much more time the site adds to a request than in the baseline, in ns.
func (c siteDelay) increase() float64 { return c.ns - c.baselineNS }

// A callGraphWalk follows the clients' requests down the call graph and divides their time among nodes, links and
// states. There are two ways to divide the same total:
//
//   - The account says where the time was spent. No node or link gets more time than its own requests took, and a
//     request that waits behind other requests' calls is in a queue of the caller.
//   - The blame says what has to change. It differs from the account in two ways. A queue behind calls that take longer
//     than in the baseline is blamed on what delays those calls. Calls that became more numerous are blamed on their
//     caller.
type callGraphWalk struct {
	*clusterTraffic
	blames  bool           // whether this walk is the blame
	account *callGraphWalk // the account of the same requests; nil in the account itself

	loads       map[string]server
	delays      map[delaySite]*siteDelay
	requestRate float64 // client requests per ns
	// requestCount is the number of client requests that the walk covers.
	requestCount float64
	latency      float64 // sum of all delays, in ns
}

// A requestSelector reports whether a group of requests served by a node came from the clients.
type requestSelector func(node string, g run.RequestTotals) bool

func isFromClient(_ string, g run.RequestTotals) bool { return g.Caller.Node == clientEnd }

// walkCallGraph follows the selected requests down the call graph, and returns the blame for their time.
func (t *clusterTraffic) walkCallGraph(servers map[string]server, selects requestSelector) *callGraphWalk {
	blame := t.walk(servers, selects, true)
	blame.account = t.walk(servers, selects, false)
	return blame
}

func (t *clusterTraffic) walk(servers map[string]server, selects requestSelector, blames bool) *callGraphWalk {
	d := &callGraphWalk{clusterTraffic: t, blames: blames, loads: servers, delays: map[delaySite]*siteDelay{}}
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
	var callWaits []measuredWait
	for _, p := range requests.parts {
		w := measuredWait{p.RequestWait, float64(p.NS) * scale, p.PID}
		switch state := gw.loads[node].stateOf(p.RequestWait); {
		case state == run.OnDownstream:
			callWaits = append(callWaits, w)
		case state == run.OnCPU:
			gw.divideCPUTime(path, w)
		case state == run.AsleepInProgram, state == run.OnLocks && p.WakerWhy == run.WhyTimer:
			profile := gw.node(node).profile
			gw.divideTime(path, state, w, profile.gcSleepShare, profile.codecSleepShare)
		case state == run.Runnable:
			// To wait for a CPU that the node's own threads occupy is to queue behind their work.
			behindOwnWork := w.take(gw.node(node).profile.ownRunQueueShare)
			gw.divideCPUTime(path, behindOwnWork)
			gw.addDelay(path, state, "", w)
		case state == run.OnLink, gw.blames && gw.loads[node].holderAwaitsSlowerLink(w.RequestWait):
			gw.addDelay(path, run.OnLink, cmp.Or(endpointName(p.Peer), path[len(path)-2]), w)
		default:
			gw.addDelay(path, state, "", w)
		}
	}
	gw.attributeCalls(path, callWaits)
}

// divideCPUTime divides time in or behind CPU work among garbage collection, codecs and other work, as the node's stack
// samples divide its CPU time.
func (gw *callGraphWalk) divideCPUTime(path []string, w measuredWait) {
	gcShare, codecShare := gw.node(path[len(path)-1]).cpuShares()
	gw.divideTime(path, run.OnCPU, w, gcShare, codecShare)
}

// divideTime adds the given shares of w to garbage collection and to codecs, and the remainder to the state rest.
func (gw *callGraphWalk) divideTime(path []string, rest run.State, w measuredWait, gcShare, codecShare float64) {
	gw.addDelay(path, run.InGC, "", w.take(gcShare))
	gw.addDelay(path, run.InCodec, "", w.take(safeDiv(codecShare, 1-gcShare)))
	gw.addDelay(path, rest, "", w)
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
	parked := w.State == run.StateUnread && (state == run.AsleepInProgram || state == run.Queued) &&
		(pooled || w.Syscall == "futex")
	blockedByGuess := w.Syscall == string(run.WaitChannel) ||
		(w.State == run.StateBlocked && pooled && !isFromGoroutineSamples(w.RequestWait))
	if parked || blockedByGuess || (w.State == run.StateQueued && w.Queue != run.QueueEventLoop) {
		c.inferredNS += w.ns
	}
	if i := slices.IndexFunc(c.waits, func(x measuredWait) bool { return x.RequestWait == w.RequestWait }); i >= 0 {
		c.waits[i].ns += w.ns
	} else {
		c.waits = append(c.waits, w)
	}
}

// timeAt returns the time of a site in ns. gw may be nil.
func (gw *callGraphWalk) timeAt(at delaySite) float64 {
	if gw == nil || gw.delays[at] == nil {
		return 0
	}
	return gw.delays[at].ns
}

// delaysComparedWith returns the time of each site, together with the time at the same site in base. The site
// with the largest increase comes first. base may be nil.
func (gw *callGraphWalk) delaysComparedWith(base *callGraphWalk) (out []siteDelay) {
	for _, c := range gw.delays {
		x := *c
		x.baselineNS = base.timeAt(c.delaySite)
		x.spentNS = gw.account.timeAt(c.delaySite)
		if base != nil {
			x.baselineSpentNS = base.account.timeAt(c.delaySite)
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

// exportParts divides latency among the places where requests spent time, in the report's format.
func (gw *callGraphWalk) exportParts(latency float64) (parts []run.Part) {
	for _, c := range gw.account.delaysComparedWith(nil) {
		parts = append(parts, run.Part{State: c.state, Node: c.node, Peer: c.peer, NS: c.ns})
	}
	return completeParts(parts, latency)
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
			a.SlowParts = slow.exportParts(slow.latency)
			a.SlowFrom = float64(below) / 4
			a.SlowShare = share
			return
		}
	}
}
