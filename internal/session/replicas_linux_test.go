package session

import (
	"testing"

	"brownout/cluster"
)

func TestReplicaStateHashesAreComparedOnlyAtTheSameLogIndex(t *testing.T) {
	type answer struct {
		node    int
		applied uint64
		sums    string // the hashes of the node's state, with one letter for each shard
	}
	for _, tt := range []struct {
		name          string
		answers       []answer
		equal, differ bool
	}{
		{"no node reported a digest", nil, false, false},
		{"all nodes equal at the same index", []answer{{0, 5, "a"}, {1, 5, "a"}, {2, 5, "a"}}, true, false},
		{"pairs of nodes equal at different indexes", []answer{{0, 5, "a"}, {2, 4, "z"}, {1, 5, "a"}, {2, 9, "b"}, {1, 9, "b"}}, true, false},
		{"one node never reaches a common index", []answer{{0, 5, "a"}, {1, 5, "a"}, {2, 3, "y"}, {2, 3, "y"}}, false, false},
		{"one node differs from an earlier digest at the same index", []answer{{0, 5, "a"}, {1, 5, "a"}, {0, 6, "b"}, {2, 5, "x"}}, false, true},
		{"shards are not mixed up", []answer{{0, 5, "ab"}, {1, 5, "ab"}, {2, 5, "ab"}}, true, false},
		{"one shard differs", []answer{{0, 5, "ab"}, {1, 5, "ab"}, {2, 5, "ax"}}, false, true},
	} {
		m := replicaMatcher{numNodes: 3}
		for _, a := range tt.answers {
			var shards []cluster.Digest
			for _, sum := range a.sums {
				shards = append(shards, cluster.Digest{Applied: a.applied, SHA256: string(sum)})
			}
			m.add(a.node, shards)
		}
		if m.allEqual() != tt.equal || (m.mismatch != nil) != tt.differ {
			t.Errorf("%s: equal %v, differ %v", tt.name, m.allEqual(), m.mismatch)
		}
	}
}

func TestHashesFromDifferentCompactionsAreNotCompared(t *testing.T) {
	before := []cluster.Digest{{Applied: 755, Compacted: 744, SHA256: "a"}}
	after := []cluster.Digest{{Applied: 755, Compacted: 747, SHA256: "b"}}

	m := replicaMatcher{numNodes: 2}
	m.add(0, before)
	m.add(1, after)
	if m.mismatch != nil || m.allEqual() {
		t.Errorf("under load: equal %v, differ %v; want neither", m.allEqual(), m.mismatch)
	}

	poll := newDigestPoll([]digestReply{{shards: before}, {shards: after}})
	if poll.hasMismatch || poll.isAtOneIndex {
		t.Errorf("at the end: got %+v; want no comparison", poll)
	}
}

func TestNodeWithAnotherCompactionHidesNoDifferenceBetweenTheOthers(t *testing.T) {
	replies := []digestReply{
		{node: "lagging", shards: []cluster.Digest{{Applied: 755, Compacted: 744, SHA256: "a"}}},
		{node: "correct", shards: []cluster.Digest{{Applied: 755, Compacted: 747, SHA256: "b"}}},
		{node: "diverged", shards: []cluster.Digest{{Applied: 755, Compacted: 747, SHA256: "c"}}},
	}
	for range replies {
		replies = append(replies[1:], replies[0])

		poll := newDigestPoll(replies)
		if !poll.hasMismatch {
			t.Errorf("%s is asked first: no mismatch", replies[0].node)
		}
		for _, e := range poll.events {
			if isLeftOut := e.Text == errOtherCompaction.Error(); isLeftOut != (e.Node == "lagging") {
				t.Errorf("%s is asked first: got %+v", replies[0].node, e)
			}
		}
	}
}

func TestLaggingHashCountsOnlyBetweenNodesThatNeverMatch(t *testing.T) {
	m := replicaMatcher{numNodes: 3, hashMayLag: true}
	for _, tt := range []struct {
		node        int
		digest      cluster.Digest
		hasMismatch bool
	}{
		{0, cluster.Digest{Applied: 5, SHA256: "state 5"}, false},
		{1, cluster.Digest{Applied: 5, SHA256: "state 4"}, true},
		{1, cluster.Digest{Applied: 5, SHA256: "state 5"}, false},
		{0, cluster.Digest{Applied: 6, SHA256: "state 6"}, false},
		{1, cluster.Digest{Applied: 6, SHA256: "state 5"}, false},
		{2, cluster.Digest{Applied: 6, SHA256: "damaged"}, true},
		{1, cluster.Digest{Applied: 6, SHA256: "state 6"}, true},
	} {
		m.add(tt.node, []cluster.Digest{tt.digest})
		if got := m.mismatch != nil; got != tt.hasMismatch {
			t.Fatalf("after %+v of node %d: mismatch %v", tt.digest, tt.node, m.mismatch)
		}
	}
}
