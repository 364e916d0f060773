package scenarios

import (
	"context"
	"fmt"

	"brownout/cluster"
	"brownout/internal/workload"
)

// A roleSource is a target whose clients cannot ask a node for the leader in their own protocol.
type roleSource interface {
	// HasRoles reports whether the store has a leader at all.
	HasRoles() bool
	// LeaderOf returns the node that n names as the leader, "" for none.
	LeaderOf(ctx context.Context, n *cluster.Node) (string, error)
}

// leaderOf asks the nodes of a cluster for the leader on behalf of its clients. It is nil if
// the clients ask by themselves, or if the target has no leader.
func leaderOf(t cluster.Target, c *cluster.Cluster) workload.LeaderOf {
	source, ok := t.(roleSource)
	if !ok || !source.HasRoles() {
		return nil
	}
	return func(ctx context.Context, node string) (string, error) {
		for _, n := range c.Nodes() {
			if n.Name() == node {
				return source.LeaderOf(ctx, n)
			}
		}
		return "", fmt.Errorf("no node %q", node)
	}
}
