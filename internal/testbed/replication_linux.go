package testbed

import (
	"context"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/telemetry"
	"brownout/internal/testbed/replication"
)

// ReplicationSources returns a telemetry source of replication lag for each serving node. The sources send no requests:
// they use the statuses that [cluster.Cluster.Watch] polls. Read them in order, because the first source computes the
// values for all.
func ReplicationSources(c *cluster.Cluster, positions *replication.Tracker) (all []telemetry.Source) {
	var values map[string]map[string]float64
	for _, n := range c.Boxes() {
		if !n.Serves() {
			continue
		}
		first := all == nil
		read := func(context.Context) (map[string]float64, error) {
			if first {
				values = positions.Sample(watchedGroups(c), time.Now())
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

// watchedGroups returns the latest statuses of each shard of each replica set.
func watchedGroups(c *cluster.Cluster) (groups []cluster.ReplicaGroup) {
	numShards := map[string]int{} // by replica set
	for _, statuses := range c.Watched() {
		set := statuses[0].Set
		groups = append(groups, cluster.ReplicaGroup{Set: set, Shard: numShards[set], Statuses: statuses})
		numShards[set]++
	}
	return groups
}
