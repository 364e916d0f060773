package plan

import (
	"cmp"
	"slices"
	"strconv"

	"brownout/internal/selector"
)

// A Node describes one planned node of a target.
type Node = selector.Member

// A Layout lists a target's nodes. Node names are generated only in this file.
type Layout = selector.Layout

// maxLayoutGroupSize limits the number of nodes per group in a layout. The limit is needed because a layout can be
// computed before the target has been validated.
const maxLayoutGroupSize = 100

// NodeName returns the name of numbered node i, counted from 0: n1, n2, ...
func NodeName(i int) string { return "n" + strconv.Itoa(i+1) }

// Layout returns the nodes that the target starts with, in the order of their groups.
func (t Target) Layout() (nodes Layout) {
	numbered := 0
	for i, g := range t.NodeGroups() {
		for k := range min(g.Count, maxLayoutGroupSize) {
			n := Node{Name: g.Hostname, Group: g.Name, Serves: g.Serves, Job: g.Job, Shorthand: i >= len(t.Groups)}
			if g.Hostname == "" {
				n.Name = NodeName(numbered)
				numbered++
			} else if g.Count > 1 {
				n.Name += "-" + strconv.Itoa(k+1)
			}
			nodes = append(nodes, n)
		}
	}
	t.assignReplicaSets(nodes)
	return nodes
}

// Spare returns the next node that could be added to the group, with a name that no node in nodes uses. nodes must
// already contain a node of the group.
func (g Group) Spare(nodes Layout) Node {
	n := nodes.InGroup(g.Name)[0]
	n.Spare = true
	for i := 1; nodes.Named(n.Name) != nil; i++ {
		n.Name = NodeName(i)
		if g.Hostname != "" {
			n.Name = g.Hostname + "-" + strconv.Itoa(i+1)
		}
	}
	return n
}

// NewMember returns the node that a member.add action for name creates. ok is false if name is not the name of any
// group's next node. If name is empty, the node joins the last group of replicas.
func (t Target) NewMember(nodes Layout, name string) (_ Node, ok bool) {
	for _, g := range slices.Backward(t.NodeGroups()) {
		if !g.Serves || g.Count < 1 {
			continue
		}
		if n := g.Spare(nodes); name == "" || name == n.Name {
			return n, true
		}
	}
	return Node{}, false
}

// Layout returns the target's nodes and those that the plan's actions and fixes add.
func (p *Plan) Layout() Layout {
	nodes := p.Target.Layout()
	byTime := func(a, b Fix) int { return cmp.Compare(a.At, b.At) }
	for _, f := range slices.SortedStableFunc(slices.Values(p.Operations()), byTime) {
		if f.Kind != MemberAdd {
			continue
		}
		if n, ok := p.Target.NewMember(nodes, f.On); ok {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Cluster returns the nodes and shards against which selectors are validated before the load starts.
func (t Target) Cluster() selector.Cluster {
	return selector.Cluster{Nodes: t.Layout(), Shards: t.Shards()}
}

// Cluster returns the nodes and shards against which the selectors of the timeline and of metrics are validated.
func (p *Plan) Cluster() selector.Cluster {
	return selector.Cluster{Nodes: p.Layout(), Shards: p.Target.Shards()}
}
