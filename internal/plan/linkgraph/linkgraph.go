// Package linkgraph describes partial partitions: which of the directed links between a cluster's replicas are cut.
package linkgraph

import (
	"slices"
	"strings"
)

// A Link is the path of packets from one node to another.
type Link struct{ From, To string }

// A Graph is a set of nodes and the links between them that are cut. All other links deliver.
type Graph struct {
	Nodes []string
	Cut   []Link
}

// keeping returns the graph that cuts both directions between the nodes at the indexes i < j, unless keep(i, j).
func keeping(nodes []string, keep func(i, j int) bool) Graph {
	g := Graph{Nodes: nodes}
	for i, from := range nodes {
		for j, to := range nodes {
			if i != j && !keep(min(i, j), max(i, j)) {
				g.Cut = append(g.Cut, Link{from, to})
			}
		}
	}
	return g
}

// Hub returns the graph in which the hubs reach all nodes, and the other nodes reach only the hubs.
func Hub(nodes, hubs []string) Graph {
	return keeping(nodes, func(i, j int) bool {
		return slices.Contains(hubs, nodes[i]) || slices.Contains(hubs, nodes[j])
	})
}

// Chain returns the graph in which each node reaches only its neighbours in the list.
func Chain(nodes []string) Graph {
	return keeping(nodes, func(i, j int) bool { return j == i+1 })
}

// Ring returns a [Chain] whose two ends also reach each other.
func Ring(nodes []string) Graph {
	return keeping(nodes, func(i, j int) bool { return j == i+1 || j-i == len(nodes)-1 })
}

// IsCut reports whether the packets from one node to another are dropped.
func (g Graph) IsCut(from, to string) bool { return slices.Contains(g.Cut, Link{from, to}) }

// ConnectedMajority returns the nodes that belong to a connected majority, or nil if there is none. A connected
// majority is more than half of the nodes, of which one can exchange packets with each of the others. That node could
// lead them. A path over several links does not count, since few stores relay messages.
func (g Graph) ConnectedMajority() (nodes []string) {
	isMember := map[string]bool{}
	for _, center := range g.Nodes {
		reached := slices.DeleteFunc(slices.Clone(g.Nodes), func(n string) bool {
			return g.IsCut(center, n) || g.IsCut(n, center)
		})
		if 2*len(reached) > len(g.Nodes) {
			for _, n := range reached {
				isMember[n] = true
			}
		}
	}
	for _, n := range g.Nodes {
		if isMember[n] {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// String lists the cut links between the graph's nodes in the syntax of a scenario, as in "n1 <-> n2, n3 -> n1".
func (g Graph) String() string {
	var cuts []string
	for i, a := range g.Nodes {
		for _, b := range g.Nodes[i+1:] {
			switch forth, back := g.IsCut(a, b), g.IsCut(b, a); {
			case forth && back:
				cuts = append(cuts, a+" <-> "+b)
			case forth:
				cuts = append(cuts, a+" -> "+b)
			case back:
				cuts = append(cuts, b+" -> "+a)
			}
		}
	}
	return strings.Join(cuts, ", ")
}

// OfThree returns each graph of three nodes that cuts a link, once up to symmetry, with the fewest cut links first. If
// firstIsSpecial is set, as for a leader, two graphs are symmetric only by swapping the other two nodes.
func OfThree(nodes [3]string, firstIsSpecial bool) (graphs []Graph) {
	orders := [][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}
	if firstIsSpecial {
		orders = orders[:2]
	}
	links := [][2]int{{0, 1}, {1, 0}, {0, 2}, {2, 0}, {1, 2}, {2, 1}}
	seen := map[int]bool{} // a graph is a bit mask over links
	for mask := 1; mask < 1<<len(links); mask++ {
		if seen[mask] {
			continue
		}
		g := Graph{Nodes: nodes[:]}
		images := make([]int, len(orders))
		for bit, l := range links {
			if mask&(1<<bit) == 0 {
				continue
			}
			g.Cut = append(g.Cut, Link{nodes[l[0]], nodes[l[1]]})
			for i, order := range orders {
				images[i] |= 1 << slices.Index(links, [2]int{order[l[0]], order[l[1]]})
			}
		}
		for _, image := range images {
			seen[image] = true
		}
		graphs = append(graphs, g)
	}
	slices.SortStableFunc(graphs, func(a, b Graph) int { return len(a.Cut) - len(b.Cut) })
	return graphs
}
