package workload

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// Now and then, when a node has acknowledged a write, every other replica is asked for that key.

// Limits on the time between two rounds of reads.
const (
	minReplicaReadInterval = 250 * time.Millisecond
	maxReplicaReadInterval = time.Second
)

// A ReplicaReadSpec configures the untimed reads of each replica.
type ReplicaReadSpec struct {
	Route Route `json:"route"`
	// InHistory makes a follower's stale read a violation, and OldLeaderInHistory that of a leader that was replaced.
	// Otherwise the read is only counted.
	InHistory          bool `json:"in_history,omitempty"`
	OldLeaderInHistory bool `json:"old_leader_in_history,omitempty"`

	HasLeader       bool `json:"has_leader,omitempty"` // the nodes report a leader
	LeaderMayChange bool `json:"leader_may_change,omitempty"`
	HasFaults       bool `json:"has_faults,omitempty"`
}

// A replicaReader reads one replica, and counts its answers.
type replicaReader struct {
	*untimedClient
	counts   run.ReplicaReads
	isBusy   atomic.Bool // set while it waits for an answer
	isSpared atomic.Bool // see [AuditNotice.Unread]
}

type nodeKey struct{ node, key string }

// replicaReaders decides when the replicas are read during the load. The zero value reads none.
type replicaReaders struct {
	all      []*replicaReader
	interval time.Duration
	dueAt    atomic.Int64 // when the next round may begin, on the run's clock
	due      chan struct{}

	// A follower that may be stale may also cache what it was asked for, and repeat that answer after the load. Such
	// followers are never asked for the keys with odd numbers, so these can always be compared.
	mayCache    bool
	latestReads sync.Map // maps a nodeKey to its *history.Op, if mayCache is set
}

// openReplicaReaders creates the readers, and returns the replicas that serve reads.
func (p *pool) openReplicaReaders(ctx context.Context) []string {
	spec := p.spec
	spec.Endpoints = spec.ReplicaReads.Route.Endpoints
	clients := newReplicaClients(p.dialer, spec.cluster(""), spec.ReplicaReads.Route, spec.Load.Timeout)
	for _, c := range clients {
		p.replicas.all = append(p.replicas.all, &replicaReader{
			untimedClient: c,
			counts:        run.ReplicaReads{Node: c.node},
		})
	}

	p.replicas.mayCache = !spec.ReplicaReads.InHistory
	p.replicas.interval = untimedInterval(len(clients)-1, spec.Rate, minReplicaReadInterval, maxReplicaReadInterval)
	return findReadable(ctx, clients, p.testKey)
}

// named returns the reader of a node, or nil if the node is no replica.
func (r *replicaReaders) named(node string) *replicaReader {
	for _, reader := range r.all {
		if reader.node == node {
			return reader
		}
	}
	return nil
}

// handleNotice makes a round due, so that the followers are read even during a short fault.
func (r *replicaReaders) handleNotice(n AuditNotice) {
	r.dueAt.Store(0)
	for _, reader := range r.all {
		reader.isSpared.Store(slices.Contains(n.Unread, reader.node))
	}
}

// noteWrite asks for a round if one is due. It does not block.
func (r *replicaReaders) noteWrite(op *history.Op) {
	dueAt := r.dueAt.Load()
	if op.Return >= dueAt && r.dueAt.CompareAndSwap(dueAt, op.Return+int64(r.interval)) {
		wake(r.due)
	}
}

// mayAskFor reports whether the followers may be asked for a key during the load.
func (r *replicaReaders) mayAskFor(key string) bool {
	isReserved := r.mayCache && keyNumber(key)%2 == 1
	return key != "" && !isReserved
}

// mayBeCached reports whether an untimed read during the load may have put the answer of read into the node's cache.
func (r *replicaReaders) mayBeCached(node string, read *history.Op) bool {
	entry, wasAsked := r.latestReads.Load(nodeKey{node, read.Key})
	if !wasAsked {
		return false
	}

	earlier := entry.(*history.Op)
	return earlier.Outcome == history.Unknown || describeResult(earlier) == describeResult(read)
}

func (r *replicaReaders) close() {
	for _, reader := range r.all {
		reader.close()
	}
}

// startReplicaReaders reads the followers whenever a round is due, until the load ends.
func (l *load) startReplicaReaders() {
	ctx := l.untimed.sending
	l.untimed.Go(func() {
		var reads sync.WaitGroup
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-l.replicas.due:
				if t, ok := l.awaitTurnForRound(ctx); ok {
					reads.Go(func() { l.askFollowers(ctx, t) })
				}
			}
		}

		reads.Wait()
		for _, reader := range l.replicas.all {
			reader.hangUp()
		}
	})
}

// awaitTurnForRound waits for a turn that follows the write of a suitable key.
func (l *load) awaitTurnForRound(ctx context.Context) (turn, bool) {
	for {
		t, ok := l.pacer.awaitTurn(ctx, history.Get)
		if !ok || l.replicas.mayAskFor(t.key) {
			return t, ok
		}

		t.decline()
		if isStalled := t.key == ""; isStalled {
			return t, false
		}
	}
}

// askFollowers asks every other replica for the key that a node has just written.
func (l *load) askFollowers(ctx context.Context, t turn) {
	defer t.end()

	var round sync.WaitGroup
	for _, reader := range l.replicas.all {
		isFollower := reader.node != t.node && reader.isMember()
		if isFollower && !reader.isSpared.Load() && reader.isBusy.CompareAndSwap(false, true) {
			round.Go(func() {
				defer reader.isBusy.Store(false)
				l.askFollower(ctx, reader, t.key)
			})
		}
	}
	round.Wait()
}

// askFollower reads a key that another node has written. A refusal or a redirect is a correct answer.
func (l *load) askFollower(ctx context.Context, r *replicaReader, key string) {
	read, isStale := l.readAfterWrite(ctx, r.untimedClient, key)
	l.freeHTTPWorker(r.untimedClient)
	if read.Outcome != history.OK {
		return
	}

	r.counts.Answered++
	if isStale {
		r.counts.Stale++
	}
	if l.spec.ReplicaReads.InHistory {
		l.recordUntimedRead(r.untimedClient, read, history.AuditIDBase)
		l.checkOnline(read)
	}
}

// readAfterWrite reads a key during the load, and reports whether the answer had been replaced before the read began.
func (l *load) readAfterWrite(ctx context.Context, c *untimedClient, key string) (read *history.Op, isStale bool) {
	endRead := l.audit.versions.beginRead(key)
	read = l.readUntimed(ctx, c, key)
	if l.replicas.mayCache && read.Outcome != history.Fail {
		l.replicas.latestReads.Store(nodeKey{c.node, key}, read)
	}
	return read, endRead(read)
}
