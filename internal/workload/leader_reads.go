package workload

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
)

// The load's clients leave a leader that stops answering, so they miss what it answers when it resumes. It may then
// still believe that it leads, but only until it has read its peers' messages. So the reads must already be waiting for
// it, on connections that it has accepted before.

const (
	// Each read races with the peers' messages, so there are several: one for this many clients of the load.
	clientsPerLeaderReader = 4
	maxLeaderReaders       = 4
	// maxCanariesPerLeader bounds the reads that follow an election. Of more canaries, an even sample is read.
	maxCanariesPerLeader = 500
	// keepaliveInterval is how often one of these connections is used, so that the node does not close it as idle.
	keepaliveInterval = time.Second
	// oldLeaderTimeout is longer than a fault. The end of the load ends the wait earlier.
	oldLeaderTimeout = time.Hour
	// minTenure keeps the late replies of an old leader, or two concurrent leaders, from beginning a tenure with each
	// write.
	minTenure = 250 * time.Millisecond
)

// A tenure is a period in which one node acknowledges the writes that are sent to a shard's leader.
type tenure struct {
	node      string
	shard     int
	since     int64
	firstKey  string        // of the write that began the tenure
	keepalive chan struct{} // wakes one of the readers
	usedAt    int64         // when it last did so

	mayHandOver bool // see [AuditNotice.Handover]

	active context.Context // ends with the tenure
	end    context.CancelFunc
	// successorKey receives the keys of the next leader's first writes, one for each reader, if the node is to be asked.
	successorKey chan string
	idleReaders  int     // those that have no key yet
	predecessor  *tenure // the one before, while it has idle readers
	// abandon also ends the wait for the node's answers.
	abandon context.CancelFunc
}

// A Takeover is a node's first acknowledged write while the leader is cut off or paused.
type Takeover struct {
	Leader    string `json:"leader"`
	Successor string `json:"successor"`
}

type nodeShard struct {
	node  string
	shard int
}

// leaderReaders tracks the tenures of a load.
type leaderReaders struct {
	sharder Sharder // nil if there is one shard

	mu       sync.Mutex
	current  map[int]*tenure // by shard
	latest   map[nodeShard]*tenure
	impaired []string // see [AuditNotice.Impaired]
	severed  []string // see [AuditNotice.Severed]
	isolated []string // see [AuditNotice.Isolated]
}

func (r *leaderReaders) shardOf(key string) int {
	if r.sharder == nil {
		return 0
	}
	return r.sharder.ShardOf(key)
}

// handleNotice reports whether a fault has just begun on a leader.
func (r *leaderReaders) handleNotice(n AuditNotice) (hasHitLeader bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, t := range r.current {
		hasHitLeader = hasHitLeader || slices.Contains(n.Hit, t.node)
		t.mayHandOver = t.mayHandOver || n.Handover
	}

	r.impaired = n.Impaired
	r.severed = n.Severed
	r.isolated = n.Isolated
	for _, t := range r.latest {
		if t.node == n.Exited { // The node's next process has never led.
			t.abandon()
		}
	}
	return hasHitLeader
}

// wasDeposed reports whether a fault has ended a tenure. A leader that has handed over in good health, or on request,
// is an ordinary follower, which may lag.
func (r *leaderReaders) wasDeposed(t *tenure) bool {
	if t.mayHandOver {
		return slices.Contains(r.severed, t.node)
	}
	return slices.Contains(r.impaired, t.node)
}

// noteLeaderWrite follows the node that has acknowledged a write for the leader. It does not block.
func (l *load) noteLeaderWrite(write *history.Op) {
	replica := l.replicas.named(write.Node)
	if replica == nil || !l.readsNodes() || !l.spec.ReplicaReads.LeaderMayChange {
		return
	}

	r := &l.leaders
	r.mu.Lock()
	defer r.mu.Unlock()

	shard := r.shardOf(write.Key)
	t := r.current[shard]
	switch {
	case t == nil:
		l.beginTenure(replica, shard, write.Key)
	case t.active.Err() != nil:
		t.dismissPredecessor()
		l.beginTenure(replica, shard, write.Key)
	case t.node == write.Node:
		t.keepAlive(write.Return, len(r.current))
		r.askPredecessor(t, write.Key)
	case write.Call >= t.since+int64(minTenure):
		if l.spec.onTakeover != nil && slices.Contains(r.isolated, t.node) {
			go l.spec.onTakeover(Takeover{Leader: t.node, Successor: replica.node})
		}
		t.end()
		t.dismissPredecessor()
		successor := l.beginTenure(replica, shard, write.Key)
		successor.predecessor = t
		r.askPredecessor(successor, write.Key)
	}
}

// askPredecessor lets one reader ask the leader before t for a key that t's node has just written. Each reader gets
// another write, since a node may be right about a key that it lacks, and wrong about one that it holds.
func (r *leaderReaders) askPredecessor(t *tenure, key string) {
	old := t.predecessor
	if old == nil {
		return
	}

	isAsked := r.wasDeposed(old)
	if isAsked {
		old.successorKey <- key
		old.idleReaders--
	}
	if !isAsked || old.idleReaders == 0 {
		t.dismissPredecessor()
	}
}

// dismissPredecessor ends the readers of the leader before t that have no key yet.
func (t *tenure) dismissPredecessor() {
	if t.predecessor != nil {
		close(t.predecessor.successorKey)
		t.predecessor = nil
	}
}

// keepAlive is called when the node has just answered, so that the read is unlikely to block its connection.
func (t *tenure) keepAlive(now int64, shards int) {
	if now-t.usedAt >= int64(shards)*int64(keepaliveInterval) {
		t.usedAt = now
		wake(t.keepalive)
	}
}

// beginTenure starts the readers of a new leader. The caller holds l.leaders.mu.
func (l *load) beginTenure(leader *replicaReader, shard int, firstKey string) *tenure {
	readers := 1
	if l.spec.ReplicaReads.HasFaults && !l.clientsAreCostly() {
		readers = max(min(l.spec.Load.Clients/clientsPerLeaderReader, maxLeaderReaders)/max(l.spec.Shards, 1), 1)
	}

	t := &tenure{
		node:         leader.node,
		shard:        shard,
		since:        int64(l.clock.Now()),
		firstKey:     firstKey,
		usedAt:       int64(l.clock.Now()),
		keepalive:    make(chan struct{}, 1),
		successorKey: make(chan string, readers),
		idleReaders:  readers,
	}
	ctx, abandon := context.WithCancel(l.untimed.awaiting)
	t.abandon = abandon
	t.active, t.end = context.WithCancel(ctx)

	leader.hasLed.Store(true)
	id := nodeShard{t.node, shard}
	if earlier := l.leaders.latest[id]; earlier != nil {
		earlier.abandon()
	}
	l.leaders.latest[id] = t
	l.leaders.current[shard] = t

	// A replica may also have kept a canary that the others have discarded. One that is still rewritable may be
	// rewritten through the next leader.
	canaries := l.canaries.keysIn(canaryKept, canaryDeleted, canaryInDoubt)
	for i := range readers {
		l.untimed.Go(func() {
			client := leader.another()
			defer client.close()

			if i == 0 {
				l.readCanariesFromNewLeader(ctx, t, client, canaries)
			}
			if key := l.awaitSuccessor(ctx, t, client); key != "" {
				l.askOldLeader(ctx, client, key)
			}
		})
	}
	return t
}

// readCanariesFromNewLeader reads the latest canary first, since that is the most likely to be lost. If followers
// forward their reads, a replica's own copy is visible only now.
func (l *load) readCanariesFromNewLeader(ctx context.Context, t *tenure, client *untimedClient, canaries []string) {
	canaries = slices.DeleteFunc(canaries, func(key string) bool { return l.leaders.shardOf(key) != t.shard })
	stride := 1 + len(canaries)/maxCanariesPerLeader

	for i := len(canaries) - 1; i >= 0; i -= stride {
		if !l.readFromNewLeader(ctx, t, client, canaries[i]) {
			return
		}
	}
}

// readFromNewLeader repeats a read until it is answered. It returns false if that takes too long, or the tenure ends.
func (l *load) readFromNewLeader(ctx context.Context, t *tenure, client *untimedClient, key string) bool {
	for giveUpAt := clock.Never; l.clock.Now() < giveUpAt; {
		read := l.readInTurn(ctx, t, client, key)
		if read == nil {
			return false
		}

		if canProveLoss := read.Outcome == history.OK && l.audit.versions.isCurrent(read); canProveLoss {
			read.Phase = history.Audit
		}
		l.recordRead(&client.untimedLog, read, history.LeaderReadIDBase, true)
		if read.Outcome == history.OK {
			return true
		}

		giveUpAt = min(giveUpAt, time.Duration(read.Call)+2*client.timeout)
		clock.Sleep(t.active, replicaRetryPause)
	}
	return false
}

// readInTurn reads a key from a leader in the next turn. It returns nil if the tenure or the load ends first.
func (l *load) readInTurn(ctx context.Context, t *tenure, client *untimedClient, key string) *history.Op {
	if !l.spec.Unpaced { // A search has short tenures, in which there are fewer writes than canaries.
		waiting, cancel := context.WithCancel(t.active)
		defer cancel()
		defer context.AfterFunc(l.untimed.sending, cancel)()

		turn, ok := l.pacer.awaitTurn(waiting, history.Get)
		if !ok {
			return nil
		}
		defer turn.end()
	}

	if t.active.Err() != nil || l.isUntimedPaused.Load() {
		return nil
	}
	return l.readUntimed(ctx, client, key)
}

// awaitSuccessor keeps a connection to the leader open. It returns the key for which to ask it, or "".
func (l *load) awaitSuccessor(ctx context.Context, t *tenure, client *untimedClient) (key string) {
	if !l.spec.ReplicaReads.HasFaults {
		return ""
	}

	for t.active.Err() == nil && l.untimed.sending.Err() == nil {
		if !l.replicas.named(t.node).isSpared.Load() {
			l.keepConnectionOpen(ctx, t, client)
		}
		select {
		case <-t.keepalive:
		case <-t.active.Done():
		case <-l.untimed.sending.Done():
		}
	}

	select {
	case key = <-t.successorKey:
	case <-ctx.Done():
	case <-l.untimed.sending.Done():
	}
	return key
}

func (l *load) keepConnectionOpen(ctx context.Context, t *tenure, client *untimedClient) {
	if read := l.readInTurn(ctx, t, client, t.firstKey); read != nil {
		l.replicas.noteRead(t.node, read)
		isClaimed := l.audit.ClaimsLeaderReads && l.spec.Load.HasGets()
		l.recordRead(&client.untimedLog, read, history.LeaderReadIDBase, isClaimed)
	}
}

// askOldLeader reads a key that the node's successor has written. A refusal or a redirect is a correct answer.
func (l *load) askOldLeader(ctx context.Context, client *untimedClient, key string) {
	// A node may close its connections when it steps down. Only an HTTP server also does so for no reason.
	if isHTTPAPI := l.spec.Load.RemovesKeys; !isHTTPAPI && !client.isConnected() {
		return
	}

	client.timeout = oldLeaderTimeout
	read := l.readUntimed(ctx, client, key)
	l.replicas.noteRead(client.node, read)
	l.recordRead(&client.untimedLog, read, history.OldLeaderIDBase, l.audit.ClaimsLeaderReads)
}
