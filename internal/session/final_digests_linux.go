package session

import (
	"context"
	"errors"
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

// A digestReply is a replica's answer to one poll.
type digestReply struct {
	node, replicaSet string
	shards           []cluster.Digest
	err              error
}

func pollDigests(ctx context.Context, nodes []*cluster.Node) digestPoll {
	var replies []digestReply
	for _, n := range nodes {
		shards, err := fetchDigests(ctx, n)
		replies = append(replies, digestReply{n.Name(), n.Set(), shards, err})
	}
	return newDigestPoll(replies)
}

// errOtherCompaction replaces a hash that covers another part of the history than those of most nodes. A run records no
// such hash, because it would look like a difference.
var errOtherCompaction = errors.New("it has compacted its history to another point than the other nodes")

func newDigestPoll(replies []digestReply) digestPoll {
	poll := digestPoll{isAtOneIndex: true}
	earlierBySet := map[string][][]cluster.Digest{}

	for _, r := range replies {
		if r.err == nil && !r.isCompactedLike(mostCommonCompaction(replies, r.replicaSet)) {
			r.err = errOtherCompaction
		}
		if r.err != nil {
			poll.events = append(poll.events, run.Event{Type: run.ReplicaState, Node: r.node, Text: r.err.Error()})
			poll.isAtOneIndex = false
			continue
		}

		for i, digest := range r.shards {
			poll.events = append(poll.events, newReplicaStateEvent(r.node, digest, i, len(r.shards)))
		}
		for _, earlier := range earlierBySet[r.replicaSet] {
			poll.compare(earlier, r.shards)
		}
		earlierBySet[r.replicaSet] = append(earlierBySet[r.replicaSet], r.shards)
	}
	return poll
}

// mostCommonCompaction returns the reply of a replica set that the most replies can be compared with.
func mostCommonCompaction(replies []digestReply, replicaSet string) digestReply {
	isExcluded := func(r digestReply) bool { return r.err != nil || r.replicaSet != replicaSet }
	replies = slices.DeleteFunc(slices.Clone(replies), isExcluded)

	countOthers := func(r digestReply) int { return len(slices.DeleteFunc(slices.Clone(replies), r.isCompactedLike)) }
	return slices.MinFunc(replies, func(a, b digestReply) int { return countOthers(a) - countOthers(b) })
}

func (r digestReply) isCompactedLike(other digestReply) bool {
	for i := range min(len(r.shards), len(other.shards)) {
		if r.shards[i].Compacted != other.shards[i].Compacted {
			return false
		}
	}
	return true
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
