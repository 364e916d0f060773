package scenarios

import (
	"fmt"
	"slices"

	"brownout/internal/plan"
	"brownout/internal/selector"
)

// replicaSetSpec returns a spec that decodes the name of the replica set to which a node group or a Compose service
// belongs.
func replicaSetSpec(v *string) *spec {
	return textSpec("the name of the replica set that these nodes belong to. A replica set is a set of nodes that "+
		"hold the same data, with its own leader and quorum. You can use the name in selectors, as in `leader of "+
		"west`. By default, all replicas form one set, unless their groups name different nodes in "+
		"`leader`", "east", v)
}

// leaderCountSpec returns a spec that decodes how many leaders a replica set of the user's program has: none, one or
// many.
func leaderCountSpec(p func() *plan.Program) *spec {
	var value string
	sp := textSpec("with `kind: exec` or `compose`, how many leaders a set of replicas has at a time. The default "+
		"is one, or as many as the field `leader` names. It is `none` if brownout has no way to find a leader",
		"many", &value,
		string(selector.NoLeader), string(selector.OneLeader), string(selector.ManyLeaders))
	parse := sp.scalar.set
	sp.scalar.set = func(t string) error {
		err := parse(t)
		p().Leaders = selector.Leadership(value)
		return err
	}
	return sp
}

// validateReplicaSets checks the replica sets and their leaders.
func (t *Target) validateReplicaSets() (out []problem) {
	planned := t.toPlan()
	nodes := planned.Layout()
	primaries := map[string][]string{} // names of the fixed primaries, by replica set
	for _, g := range planned.NodeGroups() {
		own := nodes.InGroup(g.Name)
		if own == nil {
			continue
		}
		reject := func(field, hint, format string, a ...any) {
			out = append(out, problem{path: t.groupFieldPath(g, field), msg: fmt.Sprintf(format, a...), hint: hint})
		}
		set := own[0].Set
		outside := func(n plan.Node) bool { return n.Set != set }
		switch {
		case g.Set == "":
		case !g.Serves:
			reject("set", "remove set, or write replica: true", "%s is not a replica, so it is in no replica set",
				g.Name)
		case !selector.IsValidGroupName(set) || slices.Contains(routingKeywords, set) ||
			nodes.Named(set).Where(outside) != nil:
			reject("set", "use a-z, 0-9, _ and -, and no selector or name of other nodes",
				"%q cannot name a replica set", set)
		}
		p := planned.Of(g).Program
		if p == nil || !g.Serves {
			continue
		}
		if p.Position.Metric != "" && !p.Position.Asked() {
			reject("position", `add http: ":9100/metrics" to position, or set target.metrics`,
				"position names a metric, but no endpoint")
		}
		fixed := planned.FixedLeaders(g, nodes).Replicas()
		if primaries[set] == nil {
			primaries[set] = fixed.Names()
		}
		switch {
		case p.Leaders == selector.NoLeader && p.Leader.Asked():
			reject("leaders", "remove one of them", "leaders is none, but leader is set")
		case p.Leaders == selector.OneLeader && len(fixed) > 1:
			reject("leaders", "write leaders: many", "leaders is one, but leader names %d nodes", len(fixed))
		case p.Leaders != "" && p.Leaders != selector.NoLeader && own[0].Leaders == selector.NoLeader:
			reject("leaders", "set target.leader", "brownout cannot determine this program's leaders")
		case fixed == nil:
		case fixed.InSet(set) == nil:
			reject("leader", "write leader: "+nodes.InSet(set).Example(0), "%s is not in the replica set %s",
				p.Leader.Node, set)
		case own[0].Leaders == selector.OneLeader && !slices.Equal(primaries[set], fixed.Names()):
			reject("leader", "write leaders: many, or give the groups different sets",
				"%s and %s are both the leader of one replica set", primaries[set][0], fixed[0].Name)
		}
	}
	return out
}

// groupFieldPath returns the path in the scenario file at which the given field of the node group g is set.
func (t *Target) groupFieldPath(g plan.Group, field string) string {
	switch {
	case len(t.Groups) == 0, field == "leaders" && t.Program != nil && t.Program.Leaders != "":
		return "target." + field
	case isComposeService(g):
		return "target.services." + g.Program.Container.Service + "." + field
	}
	return "target.groups." + g.Name + "." + field
}
