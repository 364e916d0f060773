package plan

import (
	"cmp"
	"slices"

	"brownout/internal/selector"
)

// assignReplicaSets sets each replica's replica set, and the number of leaders of that set.
func (t Target) assignReplicaSets(nodes Layout) {
	groups := slices.DeleteFunc(t.NodeGroups(), func(g Group) bool { return !g.Serves })
	sets := t.replicaSetsByGroup(groups, nodes)
	order := []selector.Leadership{selector.NoLeader, selector.OneLeader, selector.ManyLeaders}
	maxRank := map[string]int{} // by replica set: the highest index into order among the set's groups
	for _, g := range groups {
		set := sets[g.Name]
		maxRank[set] = max(maxRank[set], slices.Index(order, t.leadership(g, nodes)))
	}
	for i, n := range nodes {
		if n.Serves {
			nodes[i].Set = sets[n.Group]
			nodes[i].Leaders = order[maxRank[sets[n.Group]]]
		}
	}
}

// replicaSetsByGroup returns the replica set of each group, or nil if all groups form one unnamed set. A group that
// declares no set joins the set of its fixed primary. The remaining groups form one set. An undeclared set is named
// after its primary's group, or else after its first group.
func (t Target) replicaSetsByGroup(groups []Group, nodes Layout) map[string]string {
	sets := map[string]string{}
	primaries := map[string]string{} // by group: the group of its fixed primary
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

// leadership returns the number of leaders that a group of replicas declares, or that its program implies.
func (t Target) leadership(g Group, nodes Layout) selector.Leadership {
	p := cmp.Or(g.Program, t.Program)
	switch {
	case p == nil:
		return selector.OneLeader
	case !p.Leader.Asked() && !ProtocolOf(p.Client...).Roles:
		return selector.NoLeader
	case len(t.FixedLeaders(g, nodes)) > 1:
		return selector.ManyLeaders
	}
	return cmp.Or(p.Leaders, selector.OneLeader)
}
