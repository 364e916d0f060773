package hunt

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/plan/linkgraph"
	"brownout/internal/selector"
)

// A Graph is a link graph that a hunt injects: a partition of the first replica set, with the leader in a fixed place.
type Graph struct {
	Name   string   // identifies the graph in a report
	Shapes []string // the names in [plan.GraphNames] by which --fault selects the graph

	params      string // the parameters of net.partition
	headStart   string // the parameters of a partition that begins [headStartTime] earlier, or ""
	hasMajority bool   // whether a majority stays connected, and so owes progress
}

// headStartTime is long enough for a cut-off follower's log to fall behind.
const headStartTime = 2 * time.Second

// graphCell is the coverage cell of all plans with a link graph. [GraphCoverage] has their real coverage.
var graphCell = Cell{"link graph", roleAll, clusterStates[0].name}

// Graphs returns the link graphs for the first replica set of a cluster. Three replicas get every graph up to symmetry,
// and more get the named graphs. Fewer get none, since a hunt's other plans cover their links.
func Graphs(nodes plan.Layout) []Graph {
	replicas := nodes.Scope(selector.Word{}).Replicas()
	if len(replicas) < 3 {
		return nil
	}
	terms := replicas.Names()
	hasLeader := replicas.HasLeader() && replicas[0].Leaders != selector.ManyLeaders
	if hasLeader {
		terms[0] = selector.Leader
		for i := 1; i < len(terms); i++ {
			terms[i] = fmt.Sprint(selector.Follower, " ", i)
		}
	}
	if len(terms) == 3 {
		return graphsOfThree([3]string(terms), hasLeader)
	}
	return namedGraphs(terms, hasLeader)
}

// graphsOfThree returns all graphs of the nodes that terms select. Those with a connected majority come first.
func graphsOfThree(terms [3]string, hasLeader bool) []Graph {
	var withMajority, without []Graph
	for _, links := range linkgraph.OfThree(terms, hasLeader) {
		g := Graph{Name: "cut " + links.String(), params: "cut: [" + links.String() + "]"}
		isOneWay := func(l linkgraph.Link) bool { return !links.IsCut(l.To, l.From) }
		switch {
		case slices.ContainsFunc(links.Cut, isOneWay):
		case len(links.Cut) == 2: // with three nodes, these shapes are the same
			g.Shapes = []string{plan.BridgeGraph, plan.ChainGraph, plan.HubGraph}
		case len(links.Cut) == 4:
			g.Shapes = []string{plan.SplitGraph}
		}
		g.hasMajority = links.ConnectedMajority() != nil
		if g.hasMajority {
			withMajority = append(withMajority, g)
		} else {
			without = append(without, g)
		}
	}
	return append(withMajority, without...)
}

// namedGraphs returns the named graphs of the nodes that terms select. If the first is a leader, each graph is followed
// later by those with the leader in another place.
func namedGraphs(terms []string, hasLeader bool) []Graph {
	var first, variants []Graph
	// add adds a graph to list. place says where the leader is.
	add := func(list *[]Graph, shape, name, place, params string, hasMajority bool) {
		if hasLeader {
			name += place
		}
		*list = append(*list, Graph{Name: name, Shapes: []string{shape}, params: params, hasMajority: hasMajority})
	}
	n := len(terms)
	leader, followers := terms[0], terms[1:]
	// split divides nodes into the first size nodes and the rest.
	split := func(nodes []string, size int) string {
		return fmt.Sprintf("split: %q", strings.Join(nodes[:size], ", ")+" | "+strings.Join(nodes[size:], ", "))
	}
	minority := (n - 1) / 2
	splitName := fmt.Sprintf("%d|%d split", minority, n-minority)
	leaderLast := append(slices.Clone(followers), leader)
	// In a ring or a chain, a node and its two neighbours are a majority of at most five nodes.
	neighboursAreMajority := n <= 5

	add(&first, plan.HubGraph, "hub", " on a follower", "hub: "+followers[0], true)
	add(&first, plan.BridgeGraph, "bridge", " on a follower",
		"bridge: "+followers[0]+", "+split(slices.Delete(slices.Clone(terms), 1, 2), minority), true)
	add(&first, plan.RingGraph, "ring", "", "ring: "+leader, neighboursAreMajority)
	add(&first, plan.ChainGraph, "chain", ", leader at the end", "chain: "+leader, neighboursAreMajority)
	add(&first, plan.SplitGraph, splitName, ", leader in the minority", split(terms, minority), true)
	if n%2 == 0 {
		add(&first, plan.SplitGraph, fmt.Sprintf("%d|%[1]d split", n/2), "", split(terms, n/2), false)
	}
	if !hasLeader {
		return first
	}
	add(&variants, plan.HubGraph, "hub", " on a lagging follower, leader cut off", "hub: "+followers[0], true)
	variants[0].headStart = "cut: " + leader + " <-> " + followers[0]
	add(&variants, plan.HubGraph, "hub", " on the leader", "hub: "+leader, true)
	add(&variants, plan.BridgeGraph, "bridge", " on the leader",
		"bridge: "+leader+", "+split(followers, minority), true)
	add(&variants, plan.ChainGraph, "chain", ", leader second", "chain: ["+followers[0]+", "+leader+"]",
		neighboursAreMajority)
	if minority > 1 {
		add(&variants, plan.ChainGraph, "chain", ", leader in the middle",
			"chain: ["+strings.Join(followers[:minority], ", ")+", "+leader+"]", neighboursAreMajority)
	}
	add(&variants, plan.SplitGraph, splitName, ", leader in the majority", split(leaderLast, minority), true)
	return append(first, variants...)
}

// Plan returns the plan that injects the graph for the given time.
func (g Graph) Plan(length time.Duration) Plan {
	main := search.Fault{For: length, Kind: plan.Partition, Params: search.Params(g.params)}
	if g.headStart == "" {
		return Plan{Cell: graphCell, Faults: []search.Fault{main}}
	}
	main.At = headStartTime
	early := search.Fault{For: main.End(), Kind: plan.Partition, Params: search.Params(g.headStart)}
	return Plan{Cell: graphCell, Faults: []search.Fault{early, main}, Main: 1}
}
