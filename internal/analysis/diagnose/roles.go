package diagnose

import (
	"maps"
	"slices"

	"brownout/internal/run"
)

const (
	roleLeader   = "leader"
	roleFollower = "follower"
)

// role returns a node's role in s. It uses the record of leadership, and without one the traffic: a leader sends more
// to its peers than it receives. The role of a node that is not a replica is its group.
func (o *Observations) role(node string, s run.Span) string {
	if group := o.nonReplicaGroups[node]; group != "" {
		return group
	}
	switch by := o.leaderIn(s); {
	case by == node, o.leadsAnyShard(node, s):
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

// leadsAnyShard reports whether node is one of the leaders in s. Of a multi-leader cluster, that is any node that has
// led, since none is replaced while it is down.
func (o *Observations) leadsAnyShard(node string, s run.Span) bool {
	middle := (s.Start + s.End) / 2
	hasLedWithOthers := func(e run.LeaderEvent) bool { return e.At <= middle && slices.Contains(e.AllLeaders, node) }
	return !o.blackbox && (o.leaders.LeadsAnyShard(node, middle) || slices.ContainsFunc(o.leaders, hasLedWithOthers))
}

// leaderIn returns the leader during s, or "" if none is known.
func (o *Observations) leaderIn(s run.Span) (node string) {
	if !o.blackbox {
		node = o.leaders.LeaderAt(0, (s.Start+s.End)/2).Node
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
