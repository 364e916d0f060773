package redis

import (
	"context"
	"fmt"

	"brownout/cluster"
	"brownout/internal/target/resp"
)

var infoReplication = []string{"INFO", "replication"}

// A probeOwner is a target that queries its nodes with a [Probe]. Each node group has its own target.
type probeOwner interface{ RedisProbe() *Probe }

// RedisProbe returns the probe that queries the target's nodes.
func (s *Server) RedisProbe() *Probe { return &s.probe }

// Position queries the replication offset of any server that speaks the Redis protocol. singlePrimary is true if all
// nodes of its replica set are meant to follow the same primary.
func (p *Probe) Position(
	ctx context.Context, n *cluster.Node, port int, singlePrimary bool,
) (uint64, cluster.Replication, error) {
	if !n.Access().HasTLS() { // See Role.
		defer p.closeIdle(n.Addr(port))
	}
	r, err := p.query(ctx, n, port, infoReplication)
	if err != nil {
		return 0, cluster.Replication{}, fmt.Errorf("send INFO: %w", err)
	}

	if r[0].Text == "" && p.isSentinel(ctx, n, port) {
		return 0, cluster.Replication{Exempt: true}, nil
	}
	position, replication := p.positionFromInfo(n, r[0], singlePrimary)
	return position, replication, nil
}

func (p *Probe) isSentinel(ctx context.Context, n *cluster.Node, port int) bool {
	r, err := p.query(ctx, n, port, []string{"INFO", "sentinel"})
	return err == nil && parseInfo(r[0].Text)["sentinel_masters"] != ""
}

// positionFromInfo records n's reply to INFO replication, and returns n's position.
func (p *Probe) positionFromInfo(n *cluster.Node, reply resp.Reply, singlePrimary bool) (uint64, cluster.Replication) {
	if reply.Kind == '-' && missingCommandPattern.MatchString(reply.Text) {
		return 0, cluster.Replication{} // The server only speaks the protocol of Redis.
	}
	if reply.Kind == '-' {
		return 0, cluster.Replication{Problem: fmt.Sprintf("INFO failed: %.100s", reply.Text)}
	}
	fields := parseInfo(reply.Text)
	info, err := newReplicationInfo(fields)
	if err != nil {
		return 0, cluster.Replication{Problem: err.Error()}
	}

	info.node = n.Name()
	info.upstream = nodeNameForHost(n.Replicas(), fields["master_host"])
	p.latestInfo.Store(n.Name(), info)
	return info.position(otherPrimaries(n), singlePrimary)
}

// otherPrimaries returns the latest replies of n's running peers that are primaries.
func otherPrimaries(n *cluster.Node) (primaries []replicationInfo) {
	for _, peer := range n.Peers() {
		owner, ok := peer.Target().(probeOwner)
		if !ok || peer == n || !peer.Running() {
			continue
		}
		latest, _ := owner.RedisProbe().latestInfo.Load(peer.Name())
		if info, _ := latest.(replicationInfo); info.isPrimary {
			primaries = append(primaries, info)
		}
	}
	return primaries
}
