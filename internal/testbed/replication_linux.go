package testbed

import (
	"context"
	"slices"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/telemetry"
)

// ReplicationSources returns a telemetry source of replication lag for each serving node. The sources send no requests:
// they use the statuses that [cluster.Cluster.Watch] polls. Read them in order, because the first source computes the
// values for all.
func ReplicationSources(c *cluster.Cluster) (all []telemetry.Source) {
	var r replicationTracker
	var values map[string]map[string]float64
	for _, n := range c.Boxes() {
		if !n.Serves() {
			continue
		}
		first := all == nil
		read := func(context.Context) (map[string]float64, error) {
			if first {
				values = r.update(c.Watched(), c.Leaders())
			}
			if !n.IsMember() {
				return nil, nil
			}
			return values[n.Name()], nil
		}
		skip := int(c.WatchInterval()/telemetry.DefaultInterval) - 1
		all = append(all, telemetry.Source{Node: n.Name(), Name: run.ReplicationSource, SkipTicks: skip, Read: read})
	}
	return all
}

// A replicationTracker holds the nodes' log positions, indexed by shard.
type replicationTracker []shardPositions

// A shardPositions holds the log positions of one shard's replicas.
type shardPositions struct {
	applied        map[string]uint64 // last known applied index, by node
	entriesByEpoch map[uint64]uint64 // highest entry counter seen in each ZooKeeper epoch; empty for other stores
	absent         map[string]bool   // nodes that held no copy of the shard when they last responded
}

// update takes the statuses and the leader of each shard, and returns the metrics by node.
func (r *replicationTracker) update(shards [][]cluster.Status, leaders []string) map[string]map[string]float64 {
	values := map[string]map[string]float64{}
	for i, statuses := range shards {
		if i == len(*r) {
			*r = append(*r, shardPositions{map[string]uint64{}, map[uint64]uint64{}, map[string]bool{}})
		}
		log := (*r)[i]
		head := 0.0
		for _, s := range statuses {
			log.record(s)
		}
		for _, s := range statuses {
			if hasPosition(s) {
				head = max(head, log.position(s.Node))
			}
		}
		leads := func(s cluster.Status) bool { return hasPosition(s) && i < len(leaders) && s.Node == leaders[i] }
		if slices.ContainsFunc(statuses, leads) {
			head = log.position(leaders[i]) // prefer the leader's position, since a deposed leader may be ahead of it
		}
		if head == 0 {
			return nil // the target reports no position, or no node responds
		}
		for _, s := range statuses {
			if values[s.Node] == nil {
				values[s.Node] = map[string]float64{}
			}
			if log.absent[s.Node] {
				continue
			}
			v := values[s.Node]
			v[run.ReplicationLeaderPosition] += head
			v[run.ReplicationLag] += max(head-log.position(s.Node), 0)
			if hasPosition(s) {
				v[run.ReplicationPosition] += log.position(s.Node)
			}
		}
	}
	return values
}

// hasPosition reports whether a status includes a log position. It is false for a node that does not respond or is
// reconnecting.
func hasPosition(s cluster.Status) bool { return s.Err == nil && s.Applied > 0 }

// zooKeeperEpochShift is the position of the epoch in a ZooKeeper transaction ID. The lower bits count the entries of
// that epoch.
const zooKeeperEpochShift = 32

func (p shardPositions) record(s cluster.Status) {
	if s.Err == nil {
		p.absent[s.Node] = s.Absent
	}
	if !hasPosition(s) {
		return
	}
	hasEpochs := len(p.entriesByEpoch) > 0 ||
		(len(p.applied) == 0 && s.Term > 0 && s.Applied>>zooKeeperEpochShift == s.Term)
	p.applied[s.Node] = s.Applied
	if epoch := s.Applied >> zooKeeperEpochShift; hasEpochs {
		p.entriesByEpoch[epoch] = max(p.entriesByEpoch[epoch], s.Applied-epoch<<zooKeeperEpochShift)
	}
}

// position returns the number of entries that a node has applied. ZooKeeper's index is an epoch and a counter that
// restarts with each epoch.
func (p shardPositions) position(node string) float64 {
	applied := p.applied[node]
	epoch := applied >> zooKeeperEpochShift
	if _, ok := p.entriesByEpoch[epoch]; !ok {
		return float64(applied)
	}
	applied -= epoch << zooKeeperEpochShift
	for earlier, entries := range p.entriesByEpoch {
		if earlier < epoch {
			applied += entries
		}
	}
	return float64(applied)
}
