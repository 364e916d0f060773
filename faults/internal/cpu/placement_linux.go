package cpu

import (
	"context"
	"errors"
	"slices"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
)

// assignCPUs returns the CPUs on which a fault of this kind runs its busy loops, for each node. All nodes get list if
// it is not empty.
func (b *Bench) assignCPUs(kind string, nodes []*cluster.Node, list string) (map[string][]int, error) {
	assigned := map[string][]int{}
	if list != "" {
		cpus, err := parseUsableCPUs(list)
		for _, n := range nodes {
			assigned[n.Name()] = cpus
		}
		return assigned, err
	}
	if len(nodes) == 0 {
		return assigned, nil
	}

	layout := cpuLayout{hostCPUs: NumUsableCPUs(), nodes: map[string][]int{}}
	var targets []string
	for _, n := range b.Cluster.Boxes() {
		layout.nodes[n.Name()] = n.CPUs()
		if slices.Contains(nodes, n) {
			targets = append(targets, n.Name())
		}
	}
	needsOneCPU := kind == "cpu.contend" || b.Cluster.IsParallel() // the other clusters need the other CPUs
	return layout.placeBurners(targets, needsOneCPU), nil
}

// PrepareSite moves the nodes to the CPUs that they will have during the fault, so that the baseline has those too.
func (p *contendProvider) PrepareSite(ctx context.Context, site fault.Site, d fault.Dose) error {
	nodes, err := p.b.Nodes(site.Nodes)
	if err != nil || d.Has("cpus") {
		return err
	}

	assigned, err := p.b.assignCPUs(p.kind, nodes, "")
	for _, n := range nodes {
		cpus := assigned[n.Name()]
		err = errors.Join(err, n.SetCPUs(ctx, cpus), tenant.SetAffinity(n, cpus))
	}
	return err
}
