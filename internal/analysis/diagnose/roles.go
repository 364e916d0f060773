package diagnose

import (
	"cmp"
	"maps"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
)

const (
	roleLeader   = "leader"
	roleFollower = "follower"
)

// role returns a node's role in s. It uses the node's own role metric, then the leader events, and then the traffic: a
// leader sends more to its peers than it receives. The role of a node that is not a replica is its group.
func (o *Observations) role(node string, s run.Span) string {
	if group := o.nonReplicaGroups[node]; group != "" {
		return group
	}
	if r := o.nodes[node]["runtime.raft_role"].valuesIn(s.Start, s.End); len(r) > 0 && !o.blackbox {
		// The metric describes only the first shard.
		if stats.UpperQuantile(r, 0.5) == 2 || o.isOneOfSeveralLeaders(node, s) {
			return roleLeader
		}
		return roleFollower
	}
	switch by := o.leaderIn(s); {
	case by == node, o.isOneOfSeveralLeaders(node, s):
		return roleLeader
	case by == "" || node == "" || node == hostNode || node == clientEnd || node == cacheNode:
		return ""
	}
	return roleFollower
}

// keepLeaderRoles marks as a leader each node that was one just before a slowdown began. A node that loses its shard in
// the slowdown is reported with the role in which it failed.
func (a *timeBreakdown) keepLeaderRoles(o *Observations, beforeOnset run.Span) {
	for name, n := range a.nodes {
		if n.role == roleFollower && o.role(name, beforeOnset) == roleLeader {
			n.role = roleLeader
			n.requestShare = 1
		}
	}
}

// isOneOfSeveralLeaders reports whether node is one of the leaders in s, in a cluster with several leaders, shards or
// replica sets.
func (o *Observations) isOneOfSeveralLeaders(node string, s run.Span) bool {
	leads := map[int]bool{} // keyed by shard number, which is unique across replica sets
	for _, e := range o.leaderEvents {
		d, err := run.Unpack[run.LeaderData](e)
		if err != nil || o.blackbox || e.T > (s.Start+s.End)/2 || (d.Set == "" && d.Shard == nil && e.Nodes == nil) {
			continue
		}
		shard := *cmp.Or(d.Shard, new(0))
		// In a multi-leader cluster, a leader is not replaced while it is down, so it keeps its role.
		leads[shard] = e.Node == node || slices.Contains(e.Nodes, node) || (e.Nodes != nil && leads[shard])
	}
	return slices.Contains(slices.Collect(maps.Values(leads)), true)
}

// leaderIn returns the leader during s, or "" if none is known.
func (o *Observations) leaderIn(s run.Span) (node string) {
	for _, name := range o.storeNodes() {
		if !o.blackbox && median(o.nodes[name]["runtime.raft_role"].valuesIn(s.Start, s.End)) == 2 {
			return name
		}
	}
	if !o.blackbox {
		for _, e := range o.leaderEvents {
			if e.T <= (s.Start+s.End)/2 {
				node = e.Node
			}
		}
	}
	if node != "" {
		return node
	}
	maxNetSent := 0.0
	for _, name := range o.storeNodes() {
		sent, ok := o.nodes[name]["tcp.peer_sent_bytes"].growth(s.Start, s.End)
		received, ok2 := o.nodes[name]["tcp.peer_received_bytes"].growth(s.Start, s.End)
		if ok && ok2 && sent-received > maxNetSent && o.nonReplicaGroups[name] == "" && len(o.storeNodes()) > 1 {
			maxNetSent = sent - received
			node = name
		}
	}
	return node
}
