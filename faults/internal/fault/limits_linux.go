package fault

import "brownout/cluster"

// OwnLimits returns the limits that a node has without any fault, such as a container's. A heal returns to them.
func OwnLimits(n *cluster.Node) cluster.Limits {
	if t, ok := n.Target().(cluster.Furnished); ok {
		return t.Furniture().Limits
	}
	return cluster.Limits{}
}
