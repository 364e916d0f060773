package cpu

import (
	"context"
	"errors"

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

	all := b.Cluster.Boxes()
	isPinned := func(n *cluster.Node) bool { return len(n.CPUs()) < NumUsableCPUs() }
	pinned := 0
	for _, n := range all {
		if isPinned(n) {
			pinned++
		}
	}

	needsOneCPU := kind == "cpu.contend" || b.Cluster.IsParallel() // the other clusters need the other CPUs
	takesWholeHost := len(nodes) == len(all) && pinned == 0 && !needsOneCPU
	for _, n := range nodes {
		site := burnerSite{cpus: n.CPUs(), sharers: 1, needsOneCPU: needsOneCPU}
		if !isPinned(n) && !takesWholeHost {
			site.sharers, site.earlier = len(all), pinned
			pinned++
		}
		assigned[n.Name()] = site.chooseCPUs()
	}
	return assigned, nil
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
