package cluster

import (
	"brownout/internal/faultfs"
	"brownout/internal/plan"
)

// Resources returns the resource limits that [Config.Resources] sets for the node.
func (n *Node) Resources() plan.Resources {
	if n.sandbox.cluster == nil {
		return plan.Resources{}
	}
	return n.sandbox.cluster.cfg.Resources.Of(n.name, n.group.Name)
}

// Limits returns the resource limits that the node has while no fault is active. Each is the lower of its container's
// limit and the limit in [Node.Resources].
func (n *Node) Limits() Limits {
	f, _ := n.sandboxOptions()
	l := f.Limits
	r := n.Resources()
	l.CPUs = tighterLimit(l.CPUs, r.CPU/100)
	l.MemoryBytes = tighterLimit(l.MemoryBytes, r.MemoryBytes)
	return l
}

// tighterLimit returns the lower of two limits, where 0 means no limit.
func tighterLimit[T int64 | float64](a, b T) T {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// diskLimits returns the latency, IOPS and bandwidth limits that the node's disk has without faults.
func (n *Node) diskLimits() faultfs.Volume {
	r := n.Resources()
	return faultfs.Volume{Latency: r.Latency, IOPS: r.IOPS, Bandwidth: r.Bandwidth}
}
