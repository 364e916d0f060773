package cpu

import (
	"fmt"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/cgroup"
)

// Resources returns the CPU limit that a node has even without a fault, with the meter that verifies it.
func (b *Bench) Resources(n *cluster.Node) []fault.Resource {
	if n.Resources().CPU == 0 {
		return nil
	}
	d := fault.Dose{"percent": 100 * n.Limits().CPUs}
	return []fault.Resource{{Name: "cpu", Dose: d, NewMeter: func() (fault.Meter, error) {
		for _, outer := range cgroup.AncestorQuotas() {
			if outer.Quota.Percent() < d.Float("percent") {
				return nil, fmt.Errorf("%v is below the node's %.3g CPUs; raise that quota, or lower target.resources.cpu",
					outer, n.Limits().CPUs)
			}
		}

		return &quotaMeter{
			b: b, nodes: []*cluster.Node{n}, params: d, isBaselineLimit: true,
			hasBusyLoop: true, sawKernelQuota: true,
		}, nil
	}}}
}
