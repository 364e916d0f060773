package session

import (
	"context"
	"errors"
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

// hashMayLag reports whether a replica's position may run ahead of the state that it hashes. Many Raft libraries count
// an entry as applied once they have handed it to the state machine. Such replicas differ only if they do so at rest.
func hashMayLag(replica *cluster.Node) bool {
	target, isKnown := replica.Target().(interface{ HashMayLag() bool })
	return isKnown && target.HashMayLag()
}

// errHashesDifferUnderLoad ends a run's load, so that the replicas are compared at rest. If they are equal then, this
// is the reason for the inconclusive verdict.
var errHashesDifferUnderLoad = errors.New("two replicas reported different hashes at one position only under load; " +
	"read the position and position.hash under one lock")

// compareReplicasUnderLoad returns an error that ends the trials if two replicas have different states at the same log
// index. If that proves a violation, it records their states with the same events as at the end of a run.
func (s *session) compareReplicasUnderLoad(ctx context.Context) error {
	nodes := s.replicas()
	if len(nodes) == 0 {
		return nil
	}

	equal := true
	for _, set := range s.Plan.Target.Layout().Sets() {
		peers := slices.DeleteFunc(slices.Clone(nodes), func(n *cluster.Node) bool { return n.Set() != set })
		m := matchReplicas(ctx, peers)
		if m.mismatch != nil && m.hashMayLag {
			return errHashesDifferUnderLoad
		}
		for _, d := range m.mismatch {
			s.events.Emit(newReplicaStateEvent(peers[d.node].Name(), d.Digest, d.shard, len(m.groups)))
		}
		if m.mismatch != nil {
			return errStoppedAtViolation
		}
		equal = equal && m.allEqual()
	}

	if equal {
		s.events.Emit(run.Event{Type: run.ReplicasEqual})
	}
	return nil
}

// matchReplicas polls all nodes concurrently for the hashes of their state, until the states are known to be equal or
// different, or digestTimeout expires.
func matchReplicas(ctx context.Context, nodes []*cluster.Node) *replicaMatcher {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	tick := time.NewTicker(nodePollInterval)
	defer tick.Stop()
	m := &replicaMatcher{numNodes: len(nodes), hashMayLag: slices.ContainsFunc(nodes, hashMayLag)}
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
		if isProof := m.mismatch != nil && !m.hashMayLag; isProof || m.allEqual() {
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
	// With hashMayLag, a difference counts only between nodes that were never found equal.
	hashMayLag bool
	digests    []shardDigest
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
			case before.node == node || before.shard != shard || !before.IsComparableTo(d):
			case before.SHA256 == d.SHA256:
				mergeGroups(m.groups[shard], before.node, node)
			case m.mismatch == nil:
				m.mismatch = []shardDigest{before, now}
			}
			if m.isMismatchRefuted() {
				m.mismatch = nil
			}
		}
		m.digests = append(m.digests, now)
	}
}

// isMismatchRefuted reports whether a lagging hash explains the mismatch, because its two nodes were also found equal.
func (m *replicaMatcher) isMismatchRefuted() bool {
	if !m.hashMayLag || m.mismatch == nil {
		return false
	}

	groups := m.groups[m.mismatch[0].shard]
	return groups[m.mismatch[0].node] == groups[m.mismatch[1].node]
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
