package cpu

import (
	"brownout/cluster"
	"brownout/faults/internal/fault"
)

// Resources returns the CPU limit that a node has even without a fault, with the meter that verifies it.
func (b *Bench) Resources(n *cluster.Node) []fault.Resource {
	if n.Resources().CPU == 0 {
		return nil
	}
	d := fault.Dose{"percent": 100 * n.Limits().CPUs}
	return []fault.Resource{{Name: "cpu", Dose: d, NewMeter: func() (fault.Meter, error) {
		return &quotaMeter{
			b: b, nodes: []*cluster.Node{n}, params: d, isBaselineLimit: true,
			hasBusyLoop: true, sawKernelQuota: true,
		}, nil
	}}}
}
