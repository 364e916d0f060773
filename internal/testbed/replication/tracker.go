// Package replication follows the positions of a cluster's replicas. A [Tracker] turns the nodes' statuses into
// replication lag, and a [CatchUp] decides whether each replica reaches its leader. Neither does any I/O.
package replication

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
)

// A Tracker remembers what each replica has reported during a run. The zero value is ready, and safe for concurrent
// use.
type Tracker struct {
	mu       sync.Mutex
	replicas map[replicaID]*replica
	epochs   map[groupID]epochLengths

	plannedUntil time.Time // see [Tracker.ExpectChange]
}

// A groupID identifies one shard of one replica set.
type groupID struct {
	set   string
	shard int
}

// A replicaID identifies a node's copy of one shard.
type replicaID struct {
	node  string
	shard int
}

// A replica is the last known state of a node's copy of one shard.
type replica struct {
	replicaID
	status  cluster.Status // the latest status, which may be an error
	isKnown bool           // status has a position

	isExempt bool // the node holds no copy of the shard, or does not follow its log

	// These fields come from the latest status with a position. readAt is zero if there was none.
	position uint64
	details  cluster.Replication
	readAt   time.Time
	movedAt  time.Time // when position last changed; zero if it never did

	// listedWith holds the replicas, including this one, that it must still be comparable with at the end of the run.
	listedWith []*replica
	hasLeft    bool // as of the latest status, it no longer follows their log

	mayHaveLeftOnCommand bool // see [Tracker.ExpectChange]

	sample sampleState
}

// A group holds the replicas of one shard of one replica set.
type group struct {
	cluster.ReplicaGroup
	replicas []*replica // without the exempt ones
	epochs   epochLengths
}

// observe records the statuses of one replica group. The caller holds t.mu.
func (t *Tracker) observe(statuses cluster.ReplicaGroup, now time.Time) group {
	if t.replicas == nil {
		t.replicas = map[replicaID]*replica{}
		t.epochs = map[groupID]epochLengths{}
	}

	g := group{ReplicaGroup: statuses}
	for _, status := range statuses.Statuses {
		id := replicaID{status.Node, g.Shard}
		r := cmp.Or(t.replicas[id], &replica{replicaID: id})
		t.replicas[id] = r
		r.observe(status, now)
		if !r.isExempt {
			g.replicas = append(g.replicas, r)
		}
	}
	g.epochs = t.updateEpochs(g)
	t.notePlannedDepartures(g, now)
	return g
}

func (r *replica) observe(status cluster.Status, now time.Time) {
	position, isKnown := status.Position()
	r.status = status
	r.isKnown = isKnown
	if status.Err == nil {
		r.isExempt = status.Absent || status.Replication.Exempt
	}
	if !isKnown {
		return
	}

	readAt := cmp.Or(status.Replication.ReadAt, now)
	if r.hadPosition() && position != r.position {
		r.movedAt = readAt
	}
	r.position = position
	r.details = status.Replication
	r.readAt = readAt
}

func (r *replica) hadPosition() bool { return !r.readAt.IsZero() }

func (r *replica) isLeader() bool { return r.status.Role == cluster.RoleLeader }

// peersOf returns the replicas that have ever reported a position in the same log as r, including r.
func (g group) peersOf(r *replica) []*replica {
	return slices.DeleteFunc(slices.Clone(g.replicas), func(other *replica) bool {
		return !other.hadPosition() || other.details.Log != r.details.Log
	})
}

// headOf returns the replica with which r is compared, or nil if no position is known. That is the leader of the latest
// term, since a deposed leader may be ahead of it. Without one, it is the replica that is furthest ahead.
func (g group) headOf(r *replica) *replica {
	known := slices.DeleteFunc(g.peersOf(r), func(other *replica) bool { return !other.isKnown })
	if len(known) == 0 {
		return nil
	}

	rank := func(other *replica) uint64 {
		if other.isLeader() {
			return 1 + other.status.Term
		}
		return 0
	}
	return slices.MaxFunc(known, func(a, b *replica) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.position, b.position))
	})
}
