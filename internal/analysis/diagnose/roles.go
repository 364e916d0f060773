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

// clientTrafficShares returns the fraction of the clients' bytes that each node received in s. It leaves out the nodes
// that received hardly any.
func (o *Observations) clientTrafficShares(s run.Span) map[string]float64 {
	shares := map[string]float64{}
	all := 0.0
	for _, name := range o.storeNodes() {
		shares[name], _ = o.nodes[name]["tcp.client_received_bytes"].growth(s.Start, s.End)
		all += shares[name]
	}
	for name, bytes := range shares {
		shares[name] = safeDiv(bytes, all)
	}
	maps.DeleteFunc(shares, func(_ string, share float64) bool { return share <= 0.1 })
	return shares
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
	// If no leader was ever reported and several nodes serve the clients, the store may have none.
	if node != "" || (!o.blackbox && len(o.clientTrafficShares(run.Span{Start: o.start, End: o.end})) > 1) {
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
