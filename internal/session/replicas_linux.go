package session

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

// replicas returns the serving nodes that can report a digest, which is a hash of their state.
func (s *session) replicas() []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(s.cluster.Nodes()), func(n *cluster.Node) bool {
		_, ok := cluster.AsReplicated(n.Target())
		return !ok
	})
}

// fetchDigests returns the hash of a replica's state and its applied log index, for each shard.
func fetchDigests(ctx context.Context, replica *cluster.Node) ([]cluster.Digest, error) {
	return replica.Target().(cluster.Replicated).Digests(ctx, replica)
}

// replicasDifferUnderLoad reports whether two replicas have different states at the same log index. If so, it records
// their states with the same events as at the end of a run.
func (s *session) replicasDifferUnderLoad(ctx context.Context) (differ bool) {
	nodes := s.replicas()
	if len(nodes) == 0 {
		return false
	}
	equal := true
	for _, set := range s.Plan.Target.Layout().Sets() {
		peers := slices.DeleteFunc(slices.Clone(nodes), func(n *cluster.Node) bool { return n.Set() != set })
		m := matchReplicas(ctx, peers)
		for _, d := range m.mismatch {
			s.events.Emit(newReplicaStateEvent(peers[d.node].Name(), d.Digest, d.shard, len(m.groups)))
		}
		if m.mismatch != nil {
			return true
		}
		equal = equal && m.allEqual()
	}
	if equal {
		s.events.Emit(run.Event{Type: run.ReplicasEqual})
	}
	return false
}

// matchReplicas polls all nodes concurrently for the hashes of their state, until the states are known to be equal or
// different, or digestTimeout expires.
func matchReplicas(ctx context.Context, nodes []*cluster.Node) *replicaMatcher {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	tick := time.NewTicker(nodePollInterval)
	defer tick.Stop()
	m := &replicaMatcher{numNodes: len(nodes)}
	for {
		answers := make([][]cluster.Digest, len(nodes))
		var wg sync.WaitGroup
		for i, n := range nodes {
			wg.Go(func() { answers[i], _ = fetchDigests(ctx, n) }) // a node that does not respond matches no other node
		}
		wg.Wait()
		for i, shards := range answers {
			m.add(i, shards)
		}
		if m.mismatch != nil || m.allEqual() {
			return m
		}
		select {
		case <-ctx.Done():
			return m
		case <-tick.C:
		}
	}
}

// A replicaMatcher compares replicas while they keep changing. The replicas are rarely all at the same log index at the
// same time, so it compares any two that have reported the same index.
type replicaMatcher struct {
	numNodes int
	digests  []shardDigest
	// groups[shard][node] is a group number; nodes in the same group were found equal in that shard
	groups   [][]int
	mismatch []shardDigest // the first two digests that differed at the same log index, or nil
}

// A shardDigest is the hash of its state that a node reported for a shard.
type shardDigest struct {
	node, shard int
	cluster.Digest
}

// add records the digest that a node reported for each shard, and compares it with those of other nodes at the same log
// index.
func (m *replicaMatcher) add(node int, shards []cluster.Digest) {
	for shard, d := range shards {
		if shard == len(m.groups) {
			singletons := make([]int, m.numNodes)
			for i := range singletons {
				singletons[i] = i
			}
			m.groups = append(m.groups, singletons)
		}
		now := shardDigest{node, shard, d}
		for _, before := range m.digests {
			switch {
			case before.node == node || before.shard != shard || before.Applied != d.Applied:
			case before.SHA256 == d.SHA256:
				mergeGroups(m.groups[shard], before.node, node)
			case m.mismatch == nil:
				m.mismatch = []shardDigest{before, now}
			}
		}
		m.digests = append(m.digests, now)
	}
}

// mergeGroups merges the groups that contain nodes a and b.
func mergeGroups(groups []int, a, b int) {
	to := groups[a]
	from := groups[b]
	for i, g := range groups {
		if g == from {
			groups[i] = to
		}
	}
}

// allEqual reports whether all nodes were found equal in all shards.
func (m *replicaMatcher) allEqual() bool {
	apart := func(groups []int) bool { return slices.Min(groups) != slices.Max(groups) }
	return m.mismatch == nil && len(m.groups) > 0 && !slices.ContainsFunc(m.groups, apart)
}

// newReplicaStateEvent returns the event for a node's digest of one shard. shards is the total number of shards.
func newReplicaStateEvent(node string, digest cluster.Digest, shard, shards int) run.Event {
	d := run.ReplicaData{Applied: digest.Applied, SHA256: digest.SHA256}
	if shards > 1 {
		d.Shard = &shard
	}
	return run.Event{Type: run.ReplicaState, Node: node, Data: run.Pack(d)}
}

// recordReplicaDigests records the hash of every node's state, at the same log index if the nodes reach one in time. If
// settled is false, because the nodes did not become ready or catch up, they are polled only once.
func (s *session) recordReplicaDigests(ctx context.Context, settled bool) {
	ctx, cancel := context.WithTimeout(ctx, sandboxReplyTimeout)
	defer cancel()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var states []run.Event
	for {
		latest, same := fetchReplicaStates(ctx, s.replicas())
		// A poll that the timeout cut short has only errors. A client may notice the deadline before ctx does.
		if deadline, _ := ctx.Deadline(); states == nil || same || time.Now().Before(deadline) {
			states = latest
		}
		if !same && settled && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-tick.C:
			}
			continue
		}
		for _, e := range states {
			s.events.Emit(e)
		}
		return
	}
}

// fetchReplicaStates returns an event for each node's digest of each shard. same reports whether all nodes of each
// replica set are at the same log index.
func fetchReplicaStates(ctx context.Context, nodes []*cluster.Node) (states []run.Event, same bool) {
	same = true
	firstOf := map[string][]cluster.Digest{} // digests of the first node of each replica set
	for _, n := range nodes {
		shards, err := fetchDigests(ctx, n)
		if err != nil {
			states = append(states, run.Event{Type: run.ReplicaState, Node: n.Name(), Text: err.Error()})
			same = false
			continue
		}
		if firstOf[n.Set()] == nil {
			firstOf[n.Set()] = shards
		}
		first := firstOf[n.Set()]
		for i, digest := range shards {
			states = append(states, newReplicaStateEvent(n.Name(), digest, i, len(shards)))
			same = same && len(shards) == len(first) && digest.Applied == first[i].Applied
		}
	}
	return states, same
}
