package replication

import (
	"slices"
	"time"

	"brownout/cluster"
)

// List fixes which replicas a later [CatchUp] must be able to compare, and returns their names. These are the replicas
// that can be compared now, and those whose position the scenario declares.
func (t *Tracker) List(statuses []cluster.Status, declared []string, now time.Time) (nodes []string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	isListed := map[string]bool{}
	for _, shard := range cluster.ReplicaGroups(statuses) {
		g := t.observe(shard, now)
		for _, r := range g.replicas {
			isDeclared := slices.Contains(declared, r.node) && r.status.Replication.Delay <= maxAwaitedDelay
			if g.whyNotComparable(r) == "" {
				r.listedWith = g.peersOf(r)
			} else if isDeclared && len(g.replicas) > 1 {
				r.listedWith = []*replica{r}
			}
			isListed[r.node] = isListed[r.node] || r.isListed()
		}
	}

	for _, status := range statuses {
		if isListed[status.Node] {
			nodes = append(nodes, status.Node)
		}
	}
	return nodes
}

// ExpectChange announces that until the given time, the scenario itself may take replicas out of their log, as a
// promotion does. The store is not blamed for such a replica, which still forbids a pass.
func (t *Tracker) ExpectChange(until time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.plannedUntil = until
}

func (t *Tracker) notePlannedDepartures(g group, now time.Time) {
	for _, status := range g.Statuses {
		r := t.replicas[replicaID{status.Node, g.Shard}]
		hadLeft := r.hasLeft
		r.hasLeft = r.isExempt || g.abandonedPeerOf(r) != nil
		if r.hasLeft && !hadLeft {
			r.mayHaveLeftOnCommand = now.Before(t.plannedUntil)
		}
	}
}

func (r *replica) isListed() bool { return r.listedWith != nil }

// isNodeListed reports whether a node is listed in any shard. The caller holds t.mu.
func (t *Tracker) isNodeListed(node string) bool {
	for id, r := range t.replicas {
		if id.node == node && r.isListed() {
			return true
		}
	}
	return false
}

// abandonedPeerOf returns a replica whose log r has followed and has left, or nil. Of two logs, the one that counts has
// a leader, or else more replicas.
func (g group) abandonedPeerOf(r *replica) *replica {
	weightOfLog := func(member *replica) int {
		peers := g.peersOf(member)
		if slices.ContainsFunc(peers, (*replica).isLeader) {
			return len(g.replicas) + len(peers)
		}
		return len(peers)
	}

	for _, peer := range r.listedWith {
		isElsewhere := r.isKnown && peer.isKnown && peer.details.Log != r.details.Log
		if isElsewhere && peer.isListed() && slices.Contains(g.replicas, peer) && weightOfLog(peer) >= weightOfLog(r) {
			return peer
		}
	}
	return nil
}
