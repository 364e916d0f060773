package testbed

import (
	"brownout/cluster"
)

// Entry returns the nodes that clients connect to for a value of workload.endpoints, and the routing among them. A
// group's name stands for its nodes with the routing any, and an auxiliary node's name for that node. Clients speak
// the protocol of the first node's target.
func Entry(c *cluster.Cluster, endpoints string) (nodes []*cluster.Node, routing string) {
	n, ok := c.Node(endpoints)
	switch members := c.Boxes()[0].Members(endpoints); {
	case ok && !n.Serves():
		return []*cluster.Node{n}, endpoints
	case !ok && len(members) > 0:
		return members, "any"
	}
	return c.Nodes(), endpoints
}
