package redis

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/resp"
)

// clusterBusPort is the port of the cluster bus, over which the nodes gossip.
const clusterBusPort = serverPort + 10000

// initialNodesConf returns the nodes.conf for a node's first start, so that no command is needed to form the cluster.
// The first nodes are the primaries, and the others are assigned to them as replicas, round robin.
func initialNodesConf(n *cluster.Node, layout plan.Slots) []byte {
	var b bytes.Buffer
	all := n.Replicas()
	for i, p := range all {
		shard := i % len(layout)
		fmt.Fprintf(&b, "%s %s@%d ", sentinelID(p), p.Addr(serverPort), clusterBusPort)
		if p == n {
			b.WriteString("myself,")
		}
		if first, last := layout.Range(shard); i == shard {
			fmt.Fprintf(&b, "master - 0 0 %d connected %d-%d\n", shard+1, first, last)
		} else {
			fmt.Fprintf(&b, "slave %s 0 0 %d connected\n", sentinelID(all[shard]), shard+1)
		}
	}
	fmt.Fprintf(&b, "vars currentEpoch %d lastVoteEpoch 0\n", len(layout))
	return b.Bytes()
}

// Shards implements [cluster.Sharded].
func (s *Server) Shards() int { return max(len(s.probe.Slots()), 1) }

// clusterFailover promotes the node to, which must be a replica of the shard, to be the shard's primary. It uses
// CLUSTER FAILOVER, which pauses the old primary's clients until the replica has all writes.
func (s *Server) clusterFailover(ctx context.Context, to *cluster.Node, shard int) error {
	if to.Status(ctx).Shard(shard).Absent {
		return &cluster.Rejection{Message: fmt.Sprintf("%s is no replica of shard %d", to.Name(), shard)}
	}
	if _, err := s.sendAdminCommands(ctx, to, serverPort, []string{"CLUSTER", "FAILOVER"}); err != nil {
		return err
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	// Wait here, because a retried request would restart the failover.
	for ctx.Err() == nil && to.Status(ctx).Shard(shard).Role != cluster.RoleLeader {
		<-tick.C
	}
	return context.Cause(ctx)
}

// Slots returns the cluster's slot ranges as they were when every slot first had an owner. It returns nil until then.
func (p *Probe) Slots() plan.Slots {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slotRanges
}

// ClusterStatus queries a node of a Redis Cluster. It also returns the reply to CLUSTER NODES.
func (p *Probe) ClusterStatus(ctx context.Context, n *cluster.Node, port int) (cluster.Status, string, error) {
	r, err := p.query(ctx, n, port, []string{"CLUSTER", "NODES"}, []string{"CLUSTER", "INFO"}, infoReplication)
	nodes := r[0].Text
	if i := slices.IndexFunc(r, func(r resp.Reply) bool { return r.Kind == '-' }); i >= 0 {
		err = cmp.Or(err, errors.New(r[i].Text))
	}
	if err != nil {
		return cluster.Status{}, nodes, err
	}
	view, err := parseTopology(nodes)
	if err != nil {
		return cluster.Status{}, nodes, err
	}
	p.mu.Lock()
	if p.slotRanges == nil {
		p.slotRanges = view.shardLayout()
	}
	layout := p.slotRanges
	p.mu.Unlock()
	if layout == nil {
		return cluster.Status{}, nodes, errors.New("some slots of the Redis Cluster have no owner " +
			"(target.setup can run redis-cli --cluster create)")
	}

	position, replication := p.positionFromInfo(n, r[2], false)
	st := view.status(n, layout, position)
	st.Replication = replication
	st.Replication.Log = "" // The shards already separate the logs.

	isLinkDown := parseInfo(r[2].Text)["master_link_status"] == "down"
	st.Ready = !isLinkDown && strings.Contains(r[1].Text, "cluster_state:ok")
	return st, nodes, nil
}

// status returns n's role and position in each shard.
func (t topology) status(n *cluster.Node, layout plan.Slots, position uint64) cluster.Status {
	st := cluster.Status{Node: n.Name()}
	for shard := range layout {
		shardStatus := cluster.ShardStatus{Applied: position}
		owner := cmp.Or(t.shardPrimary(layout, shard), &clusterNode{id: "none", failed: true})
		shardStatus.Term = owner.epoch
		if !owner.failed {
			shardStatus.Leader = nodeNameForHost(n.Replicas(), owner.host)
		}
		switch {
		case owner == t.self:
			shardStatus.Role = cluster.RoleLeader
			shardStatus.Leader = n.Name()
		case owner.id == t.self.primary:
			shardStatus.Role = cluster.RoleFollower
		default:
			shardStatus.Absent = true
			shardStatus.Applied = 0
		}
		st.Shards = append(st.Shards, shardStatus)
	}
	first := st.Shard(0)
	if len(layout) > 1 {
		first.Shards = st.Shards
	}
	return first
}
