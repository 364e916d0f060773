package hunt

import (
	"slices"

	"brownout/internal/plan"
)

// An otherGroup is a node group outside the first replica set: coordinators, a proxy, a sidecar or further replicas.
type otherGroup struct {
	role      string // the Role of the group's cells
	nodes     []string
	templates []template
}

// replicaPlans is the number of plans for the replicas that precede each plan for another group.
const replicaPlans = 2

// otherGroups returns the node groups outside the first replica set. Each gets the templates for which supports returns
// true on the group's first node.
func otherGroups(nodes plan.Layout, able func(kind, params, who string) bool) (groups []otherGroup) {
	first := nodes.Sets()[0]
	others := nodes.Where(func(n plan.Node) bool { return !n.Job && (!n.Serves || n.Set != first) })
	for _, name := range others.Groups() {
		g := otherGroup{role: "group " + name, nodes: others.InGroup(name).Names()}
		for _, w := range templates {
			if able(w.kind, w.params, g.nodes[0]) {
				g.templates = append(g.templates, w)
			}
		}
		groups = append(groups, g)
	}
	return groups
}

func (d *Generator) otherCells() (out []Cell) {
	for _, g := range d.others {
		for _, family := range familiesOf(g.templates) {
			out = append(out, Cell{family, g.role, moments[0].name})
		}
	}
	return out
}

// withOtherGroups inserts plans for the other groups before the last two plans. They use a separate random stream, so a
// seed gives the replicas the same plans with and without other groups. The store need not be available during the
// inserted plans.
func (d *Generator) withOthers(r sampler, plans []Plan, played Coverage) (out []Plan) {
	cells := d.otherCells()
	weights := make([]float64, len(cells))
	for i, c := range cells {
		weights[i] = weight(played[c])
	}
	for n, p := range plans {
		if cells != nil && n > 0 && n%replicaPlans == 0 && n <= len(plans)-2 {
			i := r.weighted(weights)
			weights[i] *= weight(1)
			g := d.others[slices.IndexFunc(d.others, func(g otherGroup) bool { return g.role == cells[i].Role })]
			f := d.fault(r, g.templates, cells[i].Family, r.node(g.nodes), 0)
			out = append(out, Plan{Cell: cells[i], Faults: []Fault{f}})
		}
		out = append(out, p)
	}
	return out
}
