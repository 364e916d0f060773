package diagnose

import (
	"testing"

	"brownout/internal/run"
)

// webAndDatabase returns one second in which each of 10 requests to web makes one call to db. A call takes diskMS
// milliseconds on the database's disk and linkMS on the link. The clients are 1 ms away.
func webAndDatabase(diskMS, linkMS float64) *clusterTraffic {
	t := oneSecondOfTraffic(requestsByNode{
		"web": {requestsFromCaller(clientEnd, 10, parsePart(1, "cpu"), parsePart(diskMS+linkMS, "peer peer=db"))},
		"db":  {requestsFromCaller("web", 10, parsePart(diskMS, "disk"))},
	})
	t.nodes["web"].calls = map[run.Endpoint]run.CallTotals{
		endpoint("db"): {Count: 10, NS: int64((diskMS + linkMS) * 10e6), MatchedAtCallee: 10, NetworkNS: int64(linkMS * 10e6)},
	}
	t.links = statsByLink{{clientEnd, "web"}: {baseRTT: 1e6}}
	return t
}

func TestCallGraphShowsLatencyAddedByEachNodeAndLink(t *testing.T) {
	assertEqual(t, "with a baseline", analysisOf(webAndDatabase(1, 1), webAndDatabase(12, 4)).callGraph(),
		&run.CallGraph{
			End: 1e9,
			Nodes: []run.CallNode{
				{Name: clientEnd},
				{Name: "web", Depth: 1, Observed: true, Latency: 17e6, Before: 3e6},
				{Name: "db", Depth: 2, Observed: true, Latency: 12e6, Before: 1e6, Added: 11e6, State: run.InDisk},
			},
			Edges: []run.CallEdge{
				{From: clientEnd, To: "web", PerS: 10, Latency: 18e6, Before: 4e6},
				{From: "web", To: "db", PerS: 10, Latency: 16e6, Before: 2e6, Added: 3e6, PerRequest: 1, PerRequestBefore: 1},
			},
		})
	assertEqual(t, "without a baseline", analysisOf(nil, webAndDatabase(12, 4)).callGraph(),
		&run.CallGraph{
			End: 1e9, NoBaseline: true,
			Nodes: []run.CallNode{
				{Name: clientEnd},
				{Name: "web", Depth: 1, Observed: true, Latency: 17e6, Added: 1e6, State: run.OnCPU},
				{Name: "db", Depth: 2, Observed: true, Latency: 12e6, Added: 12e6, State: run.InDisk},
			},
			Edges: []run.CallEdge{
				{From: clientEnd, To: "web", PerS: 10, Latency: 18e6, Added: 1e6},
				{From: "web", To: "db", PerS: 10, Latency: 16e6, Added: 4e6, PerRequest: 1},
			},
		})
}

func TestCallGraphSortsPeersByHowLongRequestsWaitedForThem(t *testing.T) {
	traffic := oneSecondOfTraffic(requestsByNode{"web": {requestsFromCaller(clientEnd, 1,
		parsePart(1, "peer peer=a:1"), parsePart(2, "peer peer=z:1"),
		parsePart(4, "peer"),            // the peer is unknown
		parsePart(8, "unsent peer=x:1"), // not a call
	)}})
	traffic.nodes["web"].calls = map[run.Endpoint]run.CallTotals{endpoint("b:1"): {Count: 2, NS: 6e6}}
	g := analysisOf(nil, traffic).callGraph()
	assertEqual(t, "edges", g.Edges, []run.CallEdge{
		{From: clientEnd, To: "web", PerS: 1, Latency: 15e6},
		{From: "web", To: "z:1"},
		{From: "web", To: "a:1"},
		{From: "web", To: "b:1", PerS: 2, Latency: 3e6, PerRequest: 2},
	})
	assertEqual(t, "peers", g.Nodes[2:], []run.CallNode{
		{Name: "z:1", Depth: 2, Added: 2e6, State: run.OnDownstream},
		{Name: "a:1", Depth: 2, Added: 1e6, State: run.OnDownstream},
		{Name: "b:1", Depth: 2},
	})
}

func TestCallGraphShowsTheTimeOfExtraCallsWhereItWasSpent(t *testing.T) {
	now := webAndDatabase(4, 4)
	now.nodes["db"].served = []run.RequestTotals{requestsFromCaller("web", 40, parsePart(1, "disk"))}
	now.nodes["web"].calls[endpoint("db")] = run.CallTotals{Count: 40, NS: 80e6, MatchedAtCallee: 40, NetworkNS: 40e6}
	g := analysisOf(webAndDatabase(1, 1), now).callGraph()
	assertEqual(t, "database", g.Nodes[2], run.CallNode{
		Name: "db", Depth: 2, Observed: true, Latency: 1e6, Before: 1e6, Added: 3e6, State: run.InDisk,
	})
	assertEqual(t, "calls", g.Edges[1], run.CallEdge{
		From: "web", To: "db", PerS: 40, Latency: 2e6, Before: 2e6, Added: 3e6, PerRequest: 4, PerRequestBefore: 1,
	})
}
