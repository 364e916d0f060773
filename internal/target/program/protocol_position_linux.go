package program

import (
	"context"

	"brownout/cluster"
)

// addProtocolPosition fills in a node's position, if the client's protocol has one and the role query has not read it.
// It never changes the node's readiness or role.
func (t *Target) addProtocolPosition(ctx context.Context, n *cluster.Node, st *cluster.Status) {
	isFilled := st.Replication != cluster.Replication{}
	if isFilled || !n.Serves() || len(n.Replicas()) < 2 {
		return
	}

	var query positionQuery
	switch role := st.Role; {
	case t.sql != nil:
		query = func(ctx context.Context) (uint64, cluster.Replication, error) { return t.sqlPosition(ctx, n, role) }
	case t.clientProtocol == "redis":
		singlePrimary := !hasManyLeaders(t.spec) && t.spec.Leaders != cluster.NoLeader
		query = func(ctx context.Context) (uint64, cluster.Replication, error) {
			return t.redis.Position(ctx, n, t.spec.Port, singlePrimary)
		}
	case t.etcd != nil:
		query = func(ctx context.Context) (uint64, cluster.Replication, error) {
			status, err := t.etcd.Status(ctx, n)
			return status.Applied, status.Replication, err
		}
	default:
		return
	}
	st.Applied, st.Replication = t.positionQueries.run(ctx, n.Name(), query)
}
