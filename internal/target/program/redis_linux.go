package program

import (
	"context"
	"errors"
	"io"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/redis"
)

// RedisProbe returns the probe that queries the target's nodes. The probes of other node groups read its results.
func (t *Target) RedisProbe() *redis.Probe { return &t.redis }

// Slots returns the slot ranges that the nodes reported at their start. It returns nil unless the nodes are a Redis
// Cluster.
func (t *Target) Slots() plan.Slots { return t.redis.Slots() }

// Shards implements [cluster.Sharded].
func (t *Target) Shards() int { return max(len(t.Slots()), 1) }

// redisStatus queries a server's role, or its roles in a Redis Cluster. It records the request and any error in a.
func (t *Target) redisStatus(
	ctx context.Context, n *cluster.Node, a *ProbeReport,
) (st cluster.Status, response []byte) {
	a.Request = "ROLE"
	st = cluster.Status{Node: n.Name(), Ready: true}
	text, clustered, err := t.redis.Role(ctx, n, t.spec.Port)
	switch {
	case clustered:
		a.Request = "CLUSTER NODES"
		st, text, a.Err = t.redis.ClusterStatus(ctx, n, t.spec.Port)
	case errors.Is(err, redis.ErrNoSuchCommand):
		if len(n.Replicas()) > 1 && t.spec.Leaders != cluster.ManyLeaders {
			return t.writeStatus(ctx, n, a)
		}
	case text != "":
		st.Role, st.Leader = parseRole(text, slices.Index(n.All(), n), NodeInfos(n))
		t.upstreams.Store(n.Name(), st.Leader)
		st.Leader = headOfChain(st.Leader, upstreamsOf(n.Replicas()))
	case access.IsRefused(err), n.Access().HasTLS() && !errors.Is(err, io.EOF):
		// Report refusals and TLS errors. EOF is not reported, because a proxy may close the connection when it
		// receives ROLE.
		a.Err = err
	}
	return st, []byte(text)
}

func upstreamsOf(nodes []*cluster.Node) map[string]string {
	upstreams := map[string]string{}
	for _, n := range nodes {
		if t := programOf(n); t != nil {
			upstream, _ := t.upstreams.Load(n.Name())
			upstreams[n.Name()], _ = upstream.(string)
		}
	}
	return upstreams
}
