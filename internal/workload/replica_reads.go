package workload

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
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
	// IsLinearizable is set if the store guarantees linearizable reads on every replica.
	IsLinearizable bool `json:"is_linearizable,omitempty"`

	HasLeader       bool `json:"has_leader,omitempty"` // the nodes report a leader
	LeaderMayChange bool `json:"leader_may_change,omitempty"`
	HasFaults       bool `json:"has_faults,omitempty"`
}

// A replicaReader reads one replica.
type replicaReader struct {
	*untimedClient
	isBusy   atomic.Bool // set while it waits for an answer
	isSpared atomic.Bool // see [AuditNotice.Unread]
	hasLed   atomic.Bool
}

type nodeKey struct{ node, key string }

// replicaReaders decides when the replicas are read during the load. The zero value reads none.
type replicaReaders struct {
	all      []*replicaReader
	interval time.Duration
	dueAt    atomic.Int64 // when the next round may begin, on the run's clock
	due      chan struct{}

	followersAnswer atomic.Bool // set once a replica has answered a read without having led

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
		p.replicas.all = append(p.replicas.all, &replicaReader{untimedClient: c})
	}

	p.replicas.mayCache = !spec.ReplicaReads.IsLinearizable
	p.replicas.interval = untimedInterval(len(clients)-1, spec.Rate, minReplicaReadInterval, maxReplicaReadInterval)

	readable := findReadable(ctx, clients, p.testKey)
	p.replicas.followersAnswer.Store(len(readable) > 1)
	return readable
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

// noteRead remembers a read during the load, whose answer the node may cache.
func (r *replicaReaders) noteRead(node string, read *history.Op) {
	if r.mayCache && read.Outcome != history.Fail {
		r.latestReads.Store(nodeKey{node, read.Key}, read)
	}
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
	l.replicas.noteRead(r.node, l.readReplica(ctx, r.untimedClient, key))
	l.freeHTTPWorker(r.untimedClient)
}

// readReplica reads a key from one replica, whatever its role, and records the read.
func (p *pool) readReplica(ctx context.Context, replica *untimedClient, key string) *history.Op {
	read := p.readUntimed(ctx, replica, key)
	hasLed := p.replicas.named(replica.node).hasLed.Load()
	if !hasLed && read.Outcome == history.OK {
		p.replicas.followersAnswer.Store(true)
	}

	// If followers refuse reads, a client cannot tell an old leader that answers from the current one.
	answersAsLeader := hasLed && !p.replicas.followersAnswer.Load()
	isClaimed := p.claimsFollowerReads() || (answersAsLeader && p.audit.ClaimsLeaderReads && p.spec.Load.HasGets())
	p.recordRead(&replica.untimedLog, read, history.AuditIDBase, isClaimed)
	return read
}

// claimsFollowerReads reports whether a stale answer from any replica is a violation: the store guarantees that there
// is none, or the load itself reads from every replica.
func (p *pool) claimsFollowerReads() bool {
	load := p.spec.Load
	readsEverywhere := load.IsSpread() && load.HasGets() && p.spec.Replicas == nil &&
		len(p.spec.Endpoints) == len(p.replicas.all)
	return p.spec.ReplicaReads.IsLinearizable || (readsEverywhere && p.audit.ClaimsLeaderReads)
}
