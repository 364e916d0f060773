package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/run"
)

// maxCallees bounds the number of peers of one node in a call graph.
const maxCallees = 16

// baselineTraffic returns the traffic of the baseline, or nil if there is no baseline.
func (r *requestAnalysis) baselineTraffic() *clusterTraffic {
	if r.before == nil {
		return nil
	}
	return r.before.clusterTraffic
}

// accountedDelays returns the time that requests spent at each site, compared with the baseline.
func (r *requestAnalysis) accountedDelays() []siteDelay {
	if r.before == nil {
		return r.now.account.delaysComparedWith(nil)
	}
	return r.now.account.delaysComparedWith(r.before.account)
}

// callGraph returns the part of the call graph that is reachable from the clients.
func (r *requestAnalysis) callGraph() *run.CallGraph {
	g := &run.CallGraph{Start: r.now.Start, End: r.now.End, NoBaseline: r.before == nil}
	g.Nodes = []run.CallNode{{Name: clientEnd}}
	for i := 0; i < len(g.Nodes); i++ {
		from := g.Nodes[i]
		edges := r.calleeEdges(from.Name)
		if i == 0 {
			edges = r.clientEdges()
		}
		for _, e := range edges {
			g.Edges = append(g.Edges, e)
			if !slices.ContainsFunc(g.Nodes, func(n run.CallNode) bool { return n.Name == e.To }) {
				g.Nodes = append(g.Nodes, r.graphNode(e.To, from.Depth+1))
			}
		}
	}
	for _, c := range r.accountedDelays() {
		ends := newLinkEnds(c.node, c.peer)
		i := slices.IndexFunc(g.Edges, func(e run.CallEdge) bool { return newLinkEnds(e.From, e.To) == ends })
		if i >= 0 && c.state == run.OnLink {
			g.Edges[i].Added += max(c.increase(), 0)
		}
	}
	return g
}

// graphNode returns the call graph's entry for a node, with the latency that the node itself added.
func (r *requestAnalysis) graphNode(name string, depth int) run.CallNode {
	s, observed := r.now.loads[name]
	n := run.CallNode{
		Name: name, Depth: depth, Observed: observed, Latency: s.now.meanLatency(),
		Before: s.before.meanLatency(),
	}
	for _, c := range r.accountedDelays() {
		if c.state != run.OnLink && cmp.Or(c.peer, c.node) == name && c.increase() > 0 {
			n.Added += c.increase()
			n.State = cmp.Or(n.State, c.state)
		}
	}
	return n
}

// clientEdges returns the call graph's edges from the clients to the nodes.
func (r *requestAnalysis) clientEdges() (out []run.CallEdge) {
	for _, name := range slices.Sorted(maps.Keys(r.now.nodes)) {
		wanted := func(g run.RequestTotals) bool { return r.selects(name, g) }
		n := r.now.nodes[name]
		now := sumRequests(n.served, wanted)
		if now.count == 0 {
			continue
		}
		ends := newLinkEnds(name, clientEnd)
		e := run.CallEdge{From: clientEnd, To: name, PerS: 1e9 * now.count / n.tracedNS}
		e.Latency = now.meanLatency() + r.now.links[ends].rtt() + n.outsideNS
		if r.before != nil {
			e.Before = sumRequests(r.before.node(name).served, wanted).meanLatency() + r.before.links[ends].rtt()
		}
		out = append(out, e)
	}
	return out
}

// calleeEdges returns the edges from a node to its peers: first the peers that its requests waited for, then the others
// that it called.
func (r *requestAnalysis) calleeEdges(name string) (out []run.CallEdge) {
	n := r.now.node(name)
	waited := map[string]float64{}
	for to := range n.calls {
		waited[endpointName(to)] = 0
	}
	for _, p := range r.now.loads[name].now.parts {
		if p.Root() == run.StatePeer {
			waited[endpointName(p.Peer)] += float64(p.NS)
		}
	}
	delete(waited, "")
	peers := slices.SortedFunc(maps.Keys(waited), func(a, b string) int {
		return cmp.Or(cmp.Compare(waited[b], waited[a]), cmp.Compare(a, b))
	})
	for _, peer := range peers[:min(len(peers), maxCallees)] {
		now := n.callsTo(peer)
		before := r.baselineTraffic().node(name).callsTo(peer)
		out = append(out, run.CallEdge{
			From: name, To: peer, PerS: 1e9 * float64(now.Count) / n.tracedNS,
			Latency: mean(now.NS, now.Count), Before: mean(before.NS, before.Count),
			PerRequest:       safeDiv(float64(now.Count), r.now.loads[name].now.count),
			PerRequestBefore: safeDiv(float64(before.Count), r.now.loads[name].before.count),
		})
	}
	return out
}
