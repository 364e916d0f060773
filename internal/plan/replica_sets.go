package plan

import (
	"cmp"
	"slices"

	"brownout/internal/selector"
)

// assignReplicaSets records in each serving node which replica set it belongs to, and how many leaders that set has.
func (t Target) assignReplicaSets(nodes Layout) {
	groups := slices.DeleteFunc(t.NodeGroups(), func(g Group) bool { return !g.Serves })
	sets := t.replicaSetsByGroup(groups, nodes)
	order := []selector.Leadership{selector.NoLeader, selector.OneLeader, selector.ManyLeaders}
	maxRank := map[string]int{} // for each replica set, the highest leadership of its groups, as an index in order
	for _, g := range groups {
		set := sets[g.Name]
		maxRank[set] = max(maxRank[set], slices.Index(order, t.inferLeadership(g, nodes)))
	}
	for i, n := range nodes {
		if n.Serves {
			nodes[i].Set = sets[n.Group]
			nodes[i].Leaders = order[maxRank[sets[n.Group]]]
		}
	}
}

// replicaSetsByGroup returns the name of each group's replica set, or nil if all groups form one unnamed set. A group
// that declares no set joins the set of its fixed primary node. The remaining groups form one set. An undeclared set is
// named after its primary's group, or else after its first group.
func (t Target) replicaSetsByGroup(groups []Group, nodes Layout) map[string]string {
	sets := map[string]string{}
	primaries := map[string]string{} // for each group, the group of its fixed primary node
	var primaryGroups []string
	for _, g := range groups {
		if g.Set != "" {
			sets[g.Name] = g.Set
		}
		if fixed := t.FixedLeaders(g, nodes); fixed != nil {
			primaries[g.Name] = fixed[0].Group
			primaryGroups = append(primaryGroups, fixed[0].Group)
		}
	}
	if len(sets) == 0 && len(slices.Compact(primaryGroups)) < 2 {
		return nil
	}
	rest := ""
	for _, g := range groups {
		switch primary := primaries[g.Name]; {
		case g.Set != "":
		case primary != "":
			sets[g.Name] = cmp.Or(sets[primary], primary)
		case slices.Contains(primaryGroups, g.Name):
			sets[g.Name] = g.Name
		default:
			rest = cmp.Or(rest, g.Name)
			sets[g.Name] = rest
		}
	}
	return sets
}

// FixedLeaders returns the nodes that a group's program names as its primaries.
func (t Target) FixedLeaders(g Group, nodes Layout) Layout {
	p := cmp.Or(g.Program, t.Program)
	if p == nil || p.Leader.Node == "" {
		return nil
	}
	words := selector.Parse(p.Leader.Node).Words
	return nodes.Where(func(n Node) bool {
		return slices.ContainsFunc(words, func(w selector.Word) bool {
			return w.Text == n.Name || w.Text == n.Group || (w.Text == selector.All && n.Serves)
		})
	})
}

// inferLeadership returns how many leaders a group of replicas has, as the group declares it or as its program implies
// it.
func (t Target) inferLeadership(g Group, nodes Layout) selector.Leadership {
	p := cmp.Or(g.Program, t.Program)
	switch {
	case p == nil:
		return selector.OneLeader
	case !p.Leader.Asked() && !ProtocolOf(p.Client...).Roles && !p.FindsLeaderByWrites():
		return selector.NoLeader
	case len(t.FixedLeaders(g, nodes)) > 1:
		return selector.ManyLeaders
	}
	return cmp.Or(p.Leaders, selector.OneLeader)
}

// FindsLeaderByWrites reports whether the program has one leader, which only shows in that it accepts writes.
func (p *Program) FindsLeaderByWrites() bool {
	return p.Leaders == selector.OneLeader && !p.Leader.Asked() && p.HasOwnKeyValueClient()
}

// HasOwnKeyValueClient reports whether the scenario describes how to write a key, by requests or by a client program.
func (p *Program) HasOwnKeyValueClient() bool {
	if p.API != nil {
		return p.API.HTTP != nil
	}
	return len(p.Client) > 0 && ProtocolOf(p.Client...).Name == ""
}

// ReplicaProgram returns the program of the first replica, or nil if that runs a built-in store.
func (t Target) ReplicaProgram() *Program {
	for _, g := range t.NodeGroups() {
		if g.Serves {
			return t.Of(g).Program
		}
	}
	return nil
}

// HasOwnKeyValueCluster reports whether brownout's clients send key-value operations to a user's program with enough
// replicas to survive the loss of one.
func (p *Plan) HasOwnKeyValueCluster() bool {
	const minReplicas = 3
	program := p.Target.ReplicaProgram()
	isKeyValueLoad := p.Load.Source().Keyed && p.Load.Kind == ""
	return isKeyValueLoad && program != nil && len(program.Client) > 0 && p.Target.Nodes >= minReplicas
}

// SelectsRoles reports whether a fault selects its nodes by a role, such as leader.
func (p *Plan) SelectsRoles() bool {
	layout := p.Layout()
	isRole := func(w selector.Word) bool { return w.Kind == selector.Role && layout.Named(w.Text) == nil }
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return slices.ContainsFunc(f.SelectorWords(), isRole) })
}

// SelectorWords returns the parsed words of all of the fault's selectors.
func (f Fault) SelectorWords() (out []selector.Word) {
	for _, words := range []string{f.On, f.From, f.To, f.Split} {
		out = append(out, selector.ParseSplit(words).Words()...)
	}
	return append(out, f.Params.PartitionTerms()...)
}
