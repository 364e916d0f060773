package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
)

const finalDigestInterval = 50 * time.Millisecond

// A digestPoll holds one reply of each replica.
type digestPoll struct {
	events       []run.Event // one for each node and shard
	isAtOneIndex bool        // all nodes of each replica set are at the same log index
	hasMismatch  bool        // two of them have different hashes at one index
}

// recordReplicaDigests records the hash of every node's state, after the load. A hash that may lag behind its position
// gets the recovery timeout to follow it.
func (s *session) recordReplicaDigests(ctx context.Context, settled bool) {
	nodes := s.replicas()
	poll := pollAtOneIndex(ctx, nodes, settled)

	if poll.hasMismatch && slices.ContainsFunc(nodes, hashMayLag) {
		defer cluster.StartWait(s.events.Emit, "the replicas to report the same hash").End()
		deadline := time.Now().Add(s.servingTimeout() + s.positions.MaxExtraTime())
		for poll.hasMismatch && time.Now().Before(deadline) && awaitNextDigestPoll(ctx) {
			poll = pollAtOneIndex(ctx, nodes, settled)
		}
	}

	for _, e := range poll.events {
		s.events.Emit(e)
	}
}

// pollAtOneIndex polls the nodes until they are at the same log index, or a timeout. If settled is false, because the
// nodes did not become ready or catch up, they are polled only once.
func pollAtOneIndex(ctx context.Context, nodes []*cluster.Node, settled bool) digestPoll {
	ctx, cancel := context.WithTimeout(ctx, sandboxReplyTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()

	poll := pollDigests(ctx, nodes)
	for settled && !poll.isAtOneIndex && awaitNextDigestPoll(ctx) {
		// A poll that the timeout cut short has only errors. A client may notice the deadline before ctx does.
		if latest := pollDigests(ctx, nodes); latest.isAtOneIndex || time.Now().Before(deadline) {
			poll = latest
		}
	}
	return poll
}

// awaitNextDigestPoll returns false if ctx ends first.
func awaitNextDigestPoll(ctx context.Context) bool {
	select {
	case <-time.After(finalDigestInterval):
		return true
	case <-ctx.Done():
		return false
	}
}

func pollDigests(ctx context.Context, nodes []*cluster.Node) digestPoll {
	poll := digestPoll{isAtOneIndex: true}
	earlierBySet := map[string][][]cluster.Digest{}

	for _, n := range nodes {
		shards, err := fetchDigests(ctx, n)
		if err == nil {
			err = checkCompactions(shards, earlierBySet[n.Set()])
		}
		if err != nil {
			poll.events = append(poll.events, run.Event{Type: run.ReplicaState, Node: n.Name(), Text: err.Error()})
			poll.isAtOneIndex = false
			continue
		}

		for i, digest := range shards {
			poll.events = append(poll.events, newReplicaStateEvent(n.Name(), digest, i, len(shards)))
		}
		for _, earlier := range earlierBySet[n.Set()] {
			poll.compare(earlier, shards)
		}
		earlierBySet[n.Set()] = append(earlierBySet[n.Set()], shards)
	}
	return poll
}

// checkCompactions returns an error if a node's hashes cover another part of the history than those of other nodes. A
// run records no such hash, because it would look like a difference.
func checkCompactions(shards []cluster.Digest, others [][]cluster.Digest) error {
	for _, other := range others {
		for i := range min(len(shards), len(other)) {
			if own, theirs := shards[i].Compacted, other[i].Compacted; own != theirs {
				return fmt.Errorf("it has compacted its history up to %d, and another node up to %d", own, theirs)
			}
		}
	}
	return nil
}

// compare takes the digests of two nodes, one for each shard.
func (p *digestPoll) compare(a, b []cluster.Digest) {
	if len(a) != len(b) {
		p.isAtOneIndex = false
		return
	}

	for shard := range a {
		if a[shard].Applied != b[shard].Applied {
			p.isAtOneIndex = false
		} else if a[shard].SHA256 != b[shard].SHA256 {
			p.hasMismatch = true
		}
	}
}
