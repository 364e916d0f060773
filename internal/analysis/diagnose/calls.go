package diagnose

import (
	"slices"
	"strings"

	"brownout/internal/run"
)

// attributeCalls divides the waits for peers, of the requests at the last node of path, between the requests' own calls
// and the node's queues.
func (gw *callGraphWalk) attributeCalls(path []string, waits []measuredWait) {
	node := path[len(path)-1]
	n := gw.node(node)
	own := map[run.Endpoint]float64{}
	for _, w := range waits {
		if n.isOwnCall(w.RequestWait) {
			own[w.Peer] += w.ns
		}
	}
	blamedQueue := map[run.Endpoint]float64{}
	for _, w := range waits {
		switch {
		case n.isOwnCall(w.RequestWait):
		case gw.blames && own[w.Peer] > 0 && gw.loads[node].callsCauseQueue(w.RequestWait):
			blamedQueue[w.Peer] += w.ns
		default:
			gw.addDelay(path, queueState(w.RequestWait), "", w)
		}
	}
	for _, w := range waits {
		if !n.isOwnCall(w.RequestWait) {
			continue
		}
		w.ns *= 1 + safeDiv(blamedQueue[w.Peer], own[w.Peer])
		if gw.blames {
			share := n.loadOfCalls(n.calls[w.Peer]).shareDueToCount(gw.loads[node].baselineCalls[w.Peer])
			gw.addDelay(path, inExtraCalls, endpointName(w.Peer), w.take(share))
		}
		gw.attributeCall(path, w)
	}
}

// inExtraCalls is the state that is blamed for the time of calls that became more numerous. It does not occur in an
// account.
const inExtraCalls run.State = "extra_calls"

// queueState returns the state of a request that waits behind the calls of other requests. A request that has a thread
// or goroutine of its own waits for a lock or a pool. Any other waits for a worker.
func queueState(w run.RequestWait) run.State {
	if w.State == run.StateBlocked {
		return run.OnLocks
	}
	return run.Queued
}

// Limits on how far a call graph walk goes.
const (
	maxCallDepth   = 8   // maximum number of nodes in a call path
	minCallDelayNS = 1e3 // a call that adds less than this to a client request is not followed
)

// attributeCall divides the time of a request's own calls between the link and the peer. The walk continues at the peer
// if the peer's requests were traced.
func (gw *callGraphWalk) attributeCall(path []string, w measuredWait) {
	node := path[len(path)-1]
	peer := endpointName(w.Peer)
	calls := gw.node(node).calls[w.Peer]
	callee := sumRequests(gw.node(peer).served, func(g run.RequestTotals) bool {
		return g.Caller.Node == node && strings.HasSuffix(":"+w.Peer.Addr, ":"+g.Port)
	})
	peerLink := gw.links[newLinkEnds(node, peer)]
	onLink, unexplained := 0.0, 0.0 // of the call, and of its time outside the callee
	switch why := rootWaitReason(w.RequestWait); {
	case (why == run.WhyConnect || why == run.WhyNoReply) && peerLink.probesLost > 0:
		onLink = 1
	case why == run.WhyConnect:
		onLink = safeDiv(peerLink.rtt(), mean(calls.ConnectNS, calls.Connects))
		callee = requestTotals{}
	case callee.count > 0 && calls.MatchedAtCallee > 0:
		network := mean(calls.NetworkNS, calls.MatchedAtCallee)
		onLink = safeDiv(network, network+callee.meanLatency())
		unexplained = 1 - safeDiv(min(network, peerLink.longestCall()), network)
	case why == run.WhyRelayed || calls.Count == 0:
		onLink = gw.roundTripShare(node, w.RequestWait, peerLink)
	default:
		onLink = safeDiv(peerLink.rtt(), mean(calls.NS, calls.Count))
	}
	outside := w.take(onLink)
	gw.addDelay(path, run.Unexplained, "", outside.take(unexplained))
	gw.addDelay(path, run.OnLink, peer, outside)
	if callee.ns == 0 && onLink > 0.4 {
		gw.addDelay(path, run.Unexplained, "", w) // the rest may be the peer's time, or a second round trip on a slow link
		return
	}
	// Stop at a cycle, but allow a node to call itself once, as a proxy calls an application on the same node.
	if callee.ns == 0 || slices.Contains(path[:len(path)-1], peer) || len(path) > maxCallDepth || w.ns < minCallDelayNS {
		gw.addDelay(path, run.OnDownstream, peer, w)
		return
	}
	// The peer's requests explain only as much time as they took.
	atPeer := w.take(safeDiv(callee.ns, (1-onLink)*gw.node(node).ownCallTimes()[w.Peer]))
	gw.addDelay(path, run.OnDownstream, peer, w)
	gw.visit(append(slices.Clip(path), peer), callee, atPeer.ns/callee.ns)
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
