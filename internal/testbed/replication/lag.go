package replication

import (
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

const (
	// maxReadingSkew is how far apart two readings may be and still count as simultaneous.
	maxReadingSkew = 300 * time.Millisecond
	// minUnobserved is the shortest gap between two comparisons that telemetry reports.
	minUnobserved = 300 * time.Millisecond
)

// A sampleState remembers a replica's latest comparison with its leader.
type sampleState struct {
	comparedAt time.Time
	readAt     time.Time // of the replica's position in that comparison
	lag        float64
	hasGap     bool // a later sample could not compare the replica
}

// Sample records the statuses of all groups, and returns the telemetry of each node, summed over its shards. A value
// that is unknown is missing.
func (t *Tracker) Sample(groups []cluster.ReplicaGroup, now time.Time) map[string]map[string]float64 {
	t.mu.Lock()
	defer t.mu.Unlock()

	byNode := map[string]map[string]float64{}
	for _, statuses := range groups {
		g := t.observe(statuses, now)
		for _, r := range g.replicas {
			for name, value := range g.sample(r, now) {
				if byNode[r.node] == nil {
					byNode[r.node] = map[string]float64{}
				}
				byNode[r.node][name] += value
			}
		}
	}
	return byNode
}

// sample returns the telemetry of one replica. A node that does not serve keeps its last known position.
func (g group) sample(r *replica, now time.Time) map[string]float64 {
	head := g.headOf(r)
	hasOwnLog := len(g.replicas) > 1 && len(g.peersOf(r)) == 1
	if head == nil || !r.hadPosition() || hasOwnLog {
		r.sample = sampleState{} // There is nothing to compare, so no probe has missed anything.
		return nil
	}

	last := r.sample
	r.sample.hasGap = true
	if !r.isKnown && r.status.Ready {
		return nil
	}
	// Between the readings of a slow probe, a comparison would measure their age and not the replica's lag.
	isFresh := r.readAt.After(last.readAt) && head.readAt.Sub(r.readAt).Abs() <= maxReadingSkew
	if r.isKnown && !isFresh {
		if last.comparedAt.IsZero() {
			return nil
		}
		return map[string]float64{run.ReplicationLag: last.lag}
	}

	own := g.epochs.entriesUpTo(r.position)
	leader := g.epochs.entriesUpTo(head.position)
	r.sample = sampleState{comparedAt: now, readAt: r.readAt, lag: float64(leader - min(own, leader))}
	values := map[string]float64{run.ReplicationLeaderPosition: float64(leader), run.ReplicationLag: r.sample.lag}
	if r.isKnown {
		values[run.ReplicationPosition] = float64(own)
	}
	if gap := now.Sub(last.comparedAt); last.hasGap && !last.comparedAt.IsZero() && gap > minUnobserved {
		values[run.ReplicationUnobserved] = float64(gap)
	}
	return values
}
