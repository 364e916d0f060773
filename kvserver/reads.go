package kvserver

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A readConfirmer decides when a leader may serve reads from its local state.
//
// # Linearizable reads
//
// The method follows Ongaro, "Consensus: Bridging Theory and Practice", 6.4. A read that arrives at a leader of term T
// at time t is served from the local state machine once
//
//	(1) this node has applied an entry of its own term T (a barrier, once per term), and
//	(2) a quorum, this node included, has accepted a heartbeat of term T that
//	    was *sent after t*.
//
// The read then sees the effect of every write acknowledged before t. Let W be such a write, committed in term T'.
//
//   - T' > T is impossible. For W, a quorum was in term T' before t; every quorum shares a member with the quorum of
//     (2), which was in term T after t; and the term of a node never decreases.
//   - T' < T. W was committed before T's leader was elected, so it is in this log before the barrier (leader
//     completeness, Raft paper 5.4.3). The barrier's future completes after all earlier entries have been applied
//     (raft@v1.8.0 fsm.go:86: runFSM processes its queue in order).
//   - T' = T. This node acknowledged W, and it acknowledges a write only after applying it, so W was applied here
//     before t.
//
// The same holds for a value that an earlier linearizable read has returned: it had been applied, hence committed, at
// that time. So there is no read index to wait for, because this server applies a write before it acknowledges it.
//
// Raft's own [raft.Raft.VerifyLeader] does not guarantee (2). Its futures count any successful response that arrives
// after they were registered (raft@v1.8.0 replication.go:437 and 664 call notifyAll), even the response to a message
// sent before the read began, whose sender may have been deposed since.
// TestDeposedLeaderDoesNotConfirmReadWithOldHeartbeat shows it returning nil on a leader whose successor has already
// acknowledged a write. Therefore the readConfirmer sends the heartbeats of (2) itself. They are ordinary Raft
// heartbeats on Raft's own transport, and each confirms all reads that arrived before it was sent. Several may be in
// flight to a peer (see [window]). Each remembers its own term and its own last read, so (2) holds in whatever order
// they are answered. They need neither Raft's main loop nor the disk, so a slow fsync does not delay reads.
//
// To know that it leads term T, a node reads its term, its role, and its term again. Raft leaves the leader role before
// it changes the term (setState comes before setCurrentTerm: raft@v1.8.0 raft.go:334, 369, 1482, 1690, 1868), and
// enters a term before it becomes that term's leader. So if both terms are equal, the leader role belongs to that term.
//
// A node's term never decreases because only Raft's main loop ever sets it: the transport does not use the library's
// heartbeat handler, which could set it back. The transport's own fast path accepts a heartbeat only in the term that
// it names, which is all that (2) needs.
//
// # Lease
//
// In mode "lease" a read is served at once if a quorum has accepted a message sent within the last Config.Lease. A
// follower whose main loop has accepted a message neither votes for another node nor starts an election for Heartbeat ≥
// Lease after it, even if the follower restarts (see restartVoteGuard in package transport). This assumes
//
//   - that the nodes' clocks run at the same rate. A clock fault (see wallClock) affects leases as if they used a wall
//     clock;
//   - that this process is not stopped between the check and the reply;
//   - that nothing makes another node start an election early (POST /kick), because such a candidate gets votes at
//     once. A leader that hands over gives up its lease first, and its request is valid for one term only.
//
// If one of these assumptions fails, reads may be stale.
//
// # Local
//
// Mode "local" (or READONLY on a connection) contacts no other node. Reads may be arbitrarily stale, on a deposed
// leader as on a follower.
type readConfirmer struct {
	cfg           Config
	raft          *raft.Raft
	trans         peerTransport
	redirectReply func() string
	header        raft.RPCHeader
	clock         *wallClock    // the clock that leases are measured on
	peersChanged  chan struct{} // signaled when the set of peers has changed
	resignedTerm  atomic.Uint64 // the last term whose leadership this node gave up, bypassing Raft (see group.resign)

	mu          sync.Mutex
	peers       []*peerState // the other voters
	newPeers    []*peerState // the peers for which run has not yet started a goroutine
	peersNeeded int          // number of peers that must confirm a read, besides this node
	term        uint64       // the term to which the waiting reads and the peers' confirmations belong
	barrierTerm uint64       // the last term whose barrier has been applied
	// handedOverTerm is the last term in which this node offered its leadership to another node. Leases of that term
	// are invalid.
	handedOverTerm uint64
	lastSeq        uint64      // sequence number of the latest read
	sentSeq        uint64      // a heartbeat has been sent for all reads up to this sequence number
	waiting        []pendingOp // unconfirmed reads, oldest first; waitingSeqs holds their sequence numbers
	waitingSeqs    []uint64
	closed         bool // set at shutdown, after which a waiting read would never be answered

	confirmedReads, heartbeatsSent atomic.Uint64
	waitLatency                    histogram
	shedCounts                     shedCounters
}

// A peerState tracks the heartbeats that one peer has accepted. Guarded by readConfirmer.mu.
type peerState struct {
	Peer
	wake               chan struct{}
	removed            chan struct{} // closed when the peer is no longer a voter
	confirmedSeq       uint64        // the peer has confirmed all reads up to this sequence number
	lastAcceptedSentAt time.Time     // send time of the newest message that the peer has accepted in this term

	window         window    // of the heartbeats in flight
	furtherLoops   int       // the number of heartbeatLoops besides the first
	needsHeartbeat bool      // a read has arrived since the last heartbeat, or that heartbeat failed
	retryAt        time.Time // no heartbeat is sent before this time, after one has failed
}

// requestHeartbeat wakes a heartbeatLoop of the peer, unless one already waits for the window.
func (p *peerState) requestHeartbeat() {
	if !p.needsHeartbeat {
		p.needsHeartbeat = true
		trySignal(p.wake)
	}
}

func newReadConfirmer(c Config, r *raft.Raft, t peerTransport, redirect func() string) *readConfirmer {
	f := &readConfirmer{
		cfg: c, raft: r, trans: t, redirectReply: redirect, clock: new(wallClock),
		peersChanged: make(chan struct{}, 1),
	}
	f.header = raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(c.ID),
		Addr:            t.EncodePeer(raft.ServerID(c.ID), raft.ServerAddress(c.Raft)),
	}
	return f
}

// setVoters sets the nodes whose quorum confirms reads. It is called before the first read of a term, and before each
// membership change takes effect. So the voters differ from Raft's by at most one change, and every quorum of them
// intersects every quorum of Raft.
func (c *readConfirmer) setVoters(voters []Peer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.peers
	c.peers = nil
	c.peersNeeded = len(voters) / 2
	for _, v := range withoutPeer(voters, c.cfg.ID) {
		if i := slices.IndexFunc(old, func(p *peerState) bool { return p.Peer == v }); i >= 0 {
			c.peers, old = append(c.peers, old[i]), slices.Delete(old, i, i+1)
			continue
		}
		p := &peerState{Peer: v, wake: make(chan struct{}, 1), removed: make(chan struct{})}
		p.window.limit = c.cfg.MaxInFlight
		c.peers = append(c.peers, p)
		c.newPeers = append(c.newPeers, p)
		p.requestHeartbeat()
	}
	for _, p := range old {
		close(p.removed)
	}
	trySignal(c.peersChanged)
	c.releaseConfirmed()
}

// run starts a heartbeat goroutine for each voter, until ctx ends.
func (c *readConfirmer) run(ctx context.Context) error {
	var heartbeatLoops sync.WaitGroup
	defer heartbeatLoops.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.peersChanged:
		}
		c.mu.Lock()
		for _, p := range c.newPeers {
			heartbeatLoops.Go(func() { c.heartbeatLoop(ctx, p) })
		}
		c.newPeers = nil
		c.mu.Unlock()
	}
}

// leaderTerm returns the current term, and whether this node is its leader.
func (c *readConfirmer) leaderTerm() (term uint64, ok bool) {
	before := c.raft.CurrentTerm()
	leader := c.raft.State() == raft.Leader
	return before, leader && c.raft.CurrentTerm() == before && c.resignedTerm.Load() != before
}

// hasResigned reports whether this node has given up a leadership that Raft still reports.
func (c *readConfirmer) hasResigned() bool {
	return c.raft.State() == raft.Leader && c.resignedTerm.Load() == c.raft.CurrentTerm()
}

// confirm starts the leadership check for the reads of s. If the reads may be served at once, serveNow is true. If they
// are refused at once, errReply is the error reply. Otherwise confirm queues s. Its result is later set to resOK, once
// the reads may be served from the local state, or to an error.
func (c *readConfirmer) confirm(s pendingOp) (serveNow bool, errReply string) {
	term, ok := c.leaderTerm()
	if !ok && c.servesReadsAsNonLeader() {
		return true, ""
	}
	if !ok {
		return false, c.redirectReply()
	}
	at := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false, replyShuttingDown
	}
	c.advanceTerm(term)
	if c.term != term {
		return false, "UNAVAIL leadership is changing"
	}
	if c.barrierTerm == term && (c.peersNeeded == 0 || (c.cfg.Reads == "lease" && c.hasLease(c.clock.timeAt(at)))) {
		return true, ""
	}
	if len(c.waiting) >= c.cfg.MaxQueue {
		return false, "UNAVAIL too many reads are waiting (max_queue)"
	}
	c.lastSeq++
	s.queuedAt = at
	c.waiting = append(c.waiting, s)
	c.waitingSeqs = append(c.waitingSeqs, c.lastSeq)
	for _, p := range c.peers {
		p.requestHeartbeat()
	}
	return false, ""
}

// advanceTerm moves to term if it is newer. It refuses the waiting reads and discards earlier confirmations. The caller
// holds mu.
func (c *readConfirmer) advanceTerm(term uint64) {
	if term <= c.term {
		return
	}
	c.refuseWaiting("UNAVAIL leadership was lost before the read was confirmed")
	c.term = term
	for _, p := range c.peers {
		p.confirmedSeq = 0
		p.lastAcceptedSentAt = time.Time{}
	}
}

// hasLease reports whether a quorum has accepted a message sent less than Config.Lease before now.
func (c *readConfirmer) hasLease(now time.Time) bool {
	n := 0
	if c.cfg.Bug == bugLeaseNeverExpires {
		return true
	}
	if c.handedOverTerm != 0 && c.handedOverTerm == c.term {
		return false
	}
	for _, p := range c.peers {
		if now.Sub(p.lastAcceptedSentAt) < time.Duration(c.cfg.Lease) {
			n++
		}
	}
	return n >= c.peersNeeded
}

// revokeLease stops this node from serving lease reads in term.
func (c *readConfirmer) revokeLease(term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handedOverTerm = max(c.handedOverTerm, term)
}

// refuseWaiting fails all waiting reads. The caller holds mu.
func (c *readConfirmer) refuseWaiting(text string) {
	for _, s := range c.waiting {
		s.answer(errorResult(text))
	}
	c.removeOldest(len(c.waiting))
}

// removeOldest removes the first n waiting reads.
func (c *readConfirmer) removeOldest(n int) {
	rest := copy(c.waiting, c.waiting[n:])
	clear(c.waiting[rest:])
	c.waiting = c.waiting[:rest]
	c.waitingSeqs = c.waitingSeqs[:copy(c.waitingSeqs, c.waitingSeqs[n:])]
}

// releaseConfirmed answers the reads that a quorum has confirmed. The caller holds mu.
func (c *readConfirmer) releaseConfirmed() {
	if c.barrierTerm != c.term || len(c.waiting) == 0 {
		return
	}
	upTo := c.lastSeq
	if c.peersNeeded > 0 {
		var few [8]uint64
		accepted := few[:0]
		for _, p := range c.peers {
			accepted = append(accepted, p.confirmedSeq)
		}
		slices.Sort(accepted)
		upTo = accepted[len(accepted)-c.peersNeeded]
	}
	now := time.Now()
	n := 0
	for n < len(c.waiting) && c.waitingSeqs[n] <= upTo {
		c.waitLatency.record(now.Sub(c.waiting[n].queuedAt))
		c.waiting[n].answer(okResult)
		n++
	}
	c.confirmedReads.Add(uint64(n))
	c.removeOldest(n)
}

// onAccepted records that a peer has accepted a message of term that was sent at the given time.
func (c *readConfirmer) onAccepted(id raft.ServerID, term uint64, sent time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.peers {
		if p.ID == string(id) && term == c.term && sent.After(p.lastAcceptedSentAt) {
			p.lastAcceptedSentAt = sent
		}
	}
}

// onLeadershipLost refuses the reads that wait for a confirmation in term.
func (c *readConfirmer) onLeadershipLost(term uint64) {
	text := c.redirectReply()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term == term {
		c.refuseWaiting(text)
	}
}

// markBarrierApplied records that the barrier of term has been applied, which enables reads in that term.
func (c *readConfirmer) markBarrierApplied(term uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTerm(term)
	c.barrierTerm = max(c.barrierTerm, term)
	c.releaseConfirmed()
}

// failTimedOut refuses reads that have waited too long. A read changes nothing, so its outcome is never unknown.
func (c *readConfirmer) failTimedOut(now time.Time) {
	limit := now.Add(-time.Duration(c.cfg.Timeout))
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for n < len(c.waiting) && c.waiting[n].queuedAt.Before(limit) {
		c.waiting[n].answer(errorResult("UNAVAIL leadership was not confirmed by a quorum within " +
			c.cfg.Timeout.String()))
		n++
	}
	c.removeOldest(n)
	c.shed(now)
}

const replyShuttingDown = "UNAVAIL server is shutting down"

// shutdown refuses all waiting reads, and those that arrive later while the node is still the leader.
func (c *readConfirmer) shutdown() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.refuseWaiting(replyShuttingDown)
}

func (c *readConfirmer) currentTerm() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term
}

// canServeReads reports whether the barrier of term has been applied, which reads in that term require.
func (c *readConfirmer) canServeReads(term uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.barrierTerm == term
}
