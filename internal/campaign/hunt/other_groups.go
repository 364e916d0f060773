package hunt

import (
	"slices"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
)

// An otherGroup is a node group outside the first replica set: coordinators, a proxy, a sidecar or further replicas.
type otherGroup struct {
	role      string // the value of [Cell.Role] for faults on this group
	nodes     []string
	templates []faultTemplate
}

// replicaPlansPerGroupPlan is the number of plans for the replicas that precede each plan for another node group.
const replicaPlansPerGroupPlan = 2

// findOtherGroups returns the node groups outside the first replica set. Each gets the fault templates for which
// supports returns true on the group's first node.
func findOtherGroups(nodes plan.Layout, supports func(kind, params, target string) bool) (groups []otherGroup) {
	first := nodes.Sets()[0]
	others := nodes.Where(func(n plan.Node) bool { return !n.Job && (!n.Serves || n.Set != first) })
	for _, name := range others.Groups() {
		g := otherGroup{role: "group " + name, nodes: others.InGroup(name).Names()}
		for _, w := range baseTemplates {
			if supports(w.kind, w.params, g.nodes[0]) {
				g.templates = append(g.templates, w)
			}
		}
		groups = append(groups, g)
	}
	return groups
}

func (d *Generator) otherGroupCells() (out []Cell) {
	for _, g := range d.otherGroups {
		for _, family := range familiesOf(g.templates) {
			out = append(out, Cell{family, g.role, clusterStates[0].name})
		}
	}
	return out
}

// withOtherGroups inserts fault plans for the node groups outside the first replica set, before the last two plans.
// They use a separate random stream, so they do not change the plans that a seed gives the replicas. The store need not
// be available during the inserted plans.
func (d *Generator) withOtherGroups(r sampler, plans []Plan, coverage Coverage) (out []Plan) {
	cells := d.otherGroupCells()
	weights := make([]float64, len(cells))
	for i, c := range cells {
		weights[i] = cellWeight(coverage[c])
	}
	for n, p := range plans {
		if cells != nil && n > 0 && n%replicaPlansPerGroupPlan == 0 && n <= len(plans)-2 {
			i := r.weightedIndex(weights)
			weights[i] *= cellWeight(1)
			g := d.otherGroups[slices.IndexFunc(d.otherGroups, func(g otherGroup) bool { return g.role == cells[i].Role })]
			f := d.randomFault(r, g.templates, cells[i].Family, r.pickNode(g.nodes), 0)
			out = append(out, Plan{Cell: cells[i], Faults: []search.Fault{f}})
		}
		out = append(out, p)
	}
	return out
}
