package whatif

import (
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/target/program"
)

// isOwnResource reports whether a fault is ranked by itself, and not as a part of a node's disk, its CPU or a link.
func isOwnResource(k plan.Kind) bool {
	switch k.Culprit {
	case run.CulpritDisk, run.CulpritCPU, run.CulpritThrottling, run.CulpritNetwork:
		return k.Subsystem == plan.SubsystemHost
	}
	return k.Culprit != ""
}

// resourcesToMeasure returns the resources of a plan that the experiment measures.
func resourcesToMeasure(p *plan.Plan) (all []plan.Subject) {
	groups := map[string]plan.Group{}
	for _, g := range p.Target.NodeGroups() {
		groups[g.Name] = g
	}
	var nodes, replicas []plan.Endpoint
	for _, n := range program.PlannedNodeInfos(p.Target) {
		e := plan.Endpoint{Name: n.Name, Group: n.Group}
		if groups[n.Group].Job {
			continue
		}
		nodes = append(nodes, e)
		if !n.Auxiliary {
			replicas = append(replicas, e)
		}
		all = append(all, nodeResources(p, groups, n.Name, n.Name, e)...)
	}
	if len(replicas) > 1 { // Also measure all replicas together, because a quorum hides a delay on one follower.
		all = append(all, nodeResources(p, groups, plan.AllNodes, "all nodes", replicas...)...)
	}
	all = append(all, linkResources(p, nodes, replicas)...)
	for _, f := range p.Faults {
		if k, _ := plan.LookupKind(f.Kind); isOwnResource(k) {
			all = append(all, plan.Subject{Culprit: k.Culprit, Name: f.ID + " " + f.Kind, Faults: []string{f.ID}})
		}
	}
	return all
}

// nodeResources returns the disk and the CPU of the given nodes, and their CPU limit if they have one.
func nodeResources(
	p *plan.Plan, groups map[string]plan.Group, node, name string, nodes ...plan.Endpoint,
) []plan.Subject {
	disk := plan.Subject{
		Culprit: run.CulpritDisk, Name: "the fsync latency of " + name, Delay: plan.DeviceDisk,
		Faults: faultsOf(p, run.CulpritDisk),
	}
	cpu := plan.Subject{
		Culprit: run.CulpritCPU, Name: "the CPU time of " + name, Delay: plan.DeviceCPU,
		Faults: faultsOf(p, run.CulpritCPU),
	}
	limit := plan.Subject{
		Culprit: run.CulpritThrottling, Name: "the CPU limit of " + name, Faults: faultsOf(p, run.CulpritThrottling),
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
		r := p.Target.Resources.Of(n.Name, n.Group)
		prog := groups[n.Group].Program
		if r.LimitsDisk() {
			disk.Lift = plan.DeviceDisk
		}
		if r.CPU > 0 || (prog != nil && prog.Container != nil && prog.Container.CPUs > 0) {
			limit.Lift = plan.DeviceCPU
		}
	}
	limited := limit.Lift != "" || limit.Faults != nil
	// Remove the CPU quota while slowing the CPU, or the result would count the quota's effect a second time.
	if limited && cpu.Faults == nil {
		cpu.Lift = limit.Lift
		cpu.Faults = limit.Faults
		cpu.Aside = true
	}
	all := []plan.Subject{disk, cpu}
	if limited {
		all = append(all, limit)
	}
	for i := range all {
		all[i].Node = node
		all[i].Nodes = names
	}
	return all
}

// linkResources returns a resource for each class of links: all links between replicas, the subset for each entry of
// network.delays, the links of each auxiliary group, and the clients' links.
func linkResources(p *plan.Plan, nodes, replicas []plan.Endpoint) (all []plan.Subject) {
	client := plan.Endpoint{Name: selector.Client}
	ends := append(slices.Clip(nodes), client)
	class := func(culprit, node, name string, has func(from, to plan.Endpoint) bool) {
		s := plan.Subject{Culprit: culprit, Node: node, Name: "the delay " + name, Delay: plan.DeviceNetwork}
		for _, from := range ends {
			for _, to := range ends {
				if from == to || !has(from, to) {
					continue
				}
				s.Links = append(s.Links, [2]string{from.Name, to.Name})
				if l := p.Network.Link(from, to); l.Delay > 0 || l.Rate > 0 {
					s.Lift = plan.DeviceNetwork
				}
			}
		}
		s.Faults = faultsOf(p, run.CulpritNetwork)
		same := func(o plan.Subject) bool { return slices.Equal(o.Links, s.Links) }
		if s.Links != nil && !slices.ContainsFunc(all, same) {
			all = append(all, s)
		}
	}
	peers := func(from, to plan.Endpoint) bool {
		return slices.Contains(replicas, from) && slices.Contains(replicas, to)
	}
	class(run.CulpritNetwork, plan.AllNodes, "between nodes", peers)
	if top := p.Network.Topology; top != nil {
		for i, d := range top.Delays {
			name := "between " + strings.Join(d.Between, " and ")
			if d.Between == nil {
				name = "from " + strings.Join(d.From, ", ") + " to " + strings.Join(d.To, ", ")
			} else if len(d.Between) == 1 {
				name = "within " + d.Between[0]
			}
			class(run.CulpritNetwork, strings.Join(slices.Concat(d.Between, d.From, d.To), ","), name,
				func(from, to plan.Endpoint) bool { return peers(from, to) && top.Entry(from, to) == i })
		}
	}
	for _, g := range p.Target.NodeGroups() {
		culprit := run.CulpritNetwork
		if g.Name == plan.CacheGroup && p.Target.Downstream != nil {
			culprit = run.CulpritDownstream
		}
		class(culprit, g.Name, "between "+g.Name+" and the other nodes", func(from, to plan.Endpoint) bool {
			return !g.Serves && from != client && to != client && (from.Group == g.Name) != (to.Group == g.Name)
		})
	}
	class(run.CulpritNetwork, selector.Client, "between clients and nodes", func(from, to plan.Endpoint) bool {
		return from == client || to == client
	})
	return all
}

// faultsOf returns the IDs of the plan's faults on a resource of the nodes or the links.
func faultsOf(p *plan.Plan, culprit string) (ids []string) {
	for _, f := range p.Faults {
		if k, _ := plan.LookupKind(f.Kind); k.Culprit == culprit && !isOwnResource(k) {
			ids = append(ids, f.ID)
		}
	}
	return ids
}
