package nemesis

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/plan/linkgraph"
	"brownout/internal/selector"
)

// linksOfGraph returns the links that a partition cuts: those of its groups or its named graph, and those in its list.
func linksOfGraph(f plan.Fault, st []cluster.Status, pick nodePicker, rng *rand.Rand) (links []fault.Link, err error) {
	if f.Params.IsPartialPartition() {
		pick = pickingOnce(pick)
	}
	switch {
	case f.Split != "" || f.Params.Has("isolate"):
		links, err = linksAcrossSplit(f, pick, rng)
	case f.Params.Has(plan.BridgeGraph):
		f.Split, err = splitIntoRandomHalves(selector.Parse(f.Params.String(plan.BridgeGraph)), pick, rng)
		if err == nil {
			links, err = linksAcrossSplit(f, pick, rng)
		}
	default:
		links, err = linksOfNamedGraph(f.Params, st, pick)
	}
	if err != nil {
		return nil, err
	}
	for _, c := range f.Params.Cuts() {
		listed, err := linksOfCut(c, pick)
		if err != nil {
			return nil, fmt.Errorf("cut %s: %w", c, err)
		}
		for _, l := range listed {
			links = fault.AppendLinks(links, []string{l.From}, []string{l.To})
		}
	}
	return links, nil
}

// pickingOnce returns a picker that resolves each term only once, so that a random term such as "one follower" is the
// same node wherever a fault names it. The picker returns the nodes in the order of the terms.
func pickingOnce(pick nodePicker) nodePicker {
	picked := map[selector.Word][]string{}
	return func(s selector.Selector) (nodes []string, err error) {
		for _, w := range s.Words {
			if picked[w.Canonical()] == nil {
				if picked[w.Canonical()], err = pick(selector.Parse(w.Text)); err != nil {
					return nil, err
				}
			}
			nodes = appendMissing(nodes, picked[w.Canonical()]...)
		}
		return nodes, nil
	}
}

func appendMissing(nodes []string, more ...string) []string {
	for _, n := range more {
		if !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// linksOfNamedGraph returns the links that a hub, a ring or a chain cuts, or nil if the parameters name none of them.
// The graph spans the replica set of the first selected node. Other nodes keep all their links.
func linksOfNamedGraph(p plan.Params, st []cluster.Status, pick nodePicker) (links []fault.Link, err error) {
	i := slices.IndexFunc(plan.GraphNames, p.Has)
	if i < 0 {
		return nil, nil
	}
	name := plan.GraphNames[i]
	selected, err := pick(selector.Parse(p.String(name)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	nodes := slices.Clone(selected)
	if first := slices.IndexFunc(st, func(s cluster.Status) bool { return s.Node == selected[0] }); first >= 0 {
		for _, s := range st {
			if !s.Auxiliary && s.Set == st[first].Set {
				nodes = appendMissing(nodes, s.Node)
			}
		}
	}
	graph := linkgraph.Hub(nodes, selected)
	switch name {
	case plan.RingGraph:
		graph = linkgraph.Ring(nodes)
	case plan.ChainGraph:
		graph = linkgraph.Chain(nodes)
	}
	if len(graph.Cut) == 0 {
		return nil, fault.ErrorWithRemedy("increase target.nodes", "a %s of %d nodes cuts no link", name, len(nodes))
	}
	for _, l := range graph.Cut {
		links = append(links, fault.Link(l))
	}
	return links, nil
}

// linksOfCut returns the links of one entry in a list of cut links.
func linksOfCut(c selector.Cut, pick nodePicker) ([]fault.Link, error) {
	from, err := pick(selector.Parse(c.From.Text))
	if err != nil {
		return nil, err
	}
	to, err := pick(selector.Parse(c.To.Text))
	if err != nil {
		return nil, err
	}
	if c.From.Name == selector.Others {
		from = slices.DeleteFunc(from, func(n string) bool { return slices.Contains(to, n) })
	}
	if c.To.Name == selector.Others {
		to = slices.DeleteFunc(to, func(n string) bool { return slices.Contains(from, n) })
	}
	links := fault.AppendLinks(nil, from, to)
	if !c.OneWay {
		links = fault.AppendLinks(links, to, from)
	}
	if len(links) == 0 {
		return nil, fault.ErrorWithRemedy("select both ends by name, or both by role", "both ends are the same node")
	}
	return links, nil
}
