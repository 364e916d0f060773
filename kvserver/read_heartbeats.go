package kvserver

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeatRetryInterval is the pause after a heartbeat that failed. The other peers may form a quorum meanwhile.
const heartbeatRetryInterval = 10 * time.Millisecond

// A readHeartbeat asks one peer to confirm the reads of a term, up to a sequence number.
type readHeartbeat struct {
	term, lastSeq    uint64
	sentAt           time.Time
	needsFurtherLoop bool // no other heartbeatLoop is left to send the next one
}

// heartbeatLoop confirms reads with one peer until ctx ends or the peer is removed.
//
// A loop sends one heartbeat at a time. It starts a further loop if all would be busy, and that one stays, because a
// new goroutine for each heartbeat slows a single client's reads by a third.
func (c *readConfirmer) heartbeatLoop(ctx context.Context, p *peerState) {
	var furtherLoops sync.WaitGroup
	defer furtherLoops.Wait()

	var timer sendTimer
	for ctx.Err() == nil {
		heartbeat, wait := c.nextHeartbeat(p)
		if heartbeat != nil {
			if heartbeat.needsFurtherLoop {
				furtherLoops.Go(func() { c.heartbeatLoop(ctx, p) })
			}
			c.recordAnswer(p, heartbeat, c.sendHeartbeat(p, heartbeat.term))
			continue
		}

		select {
		case <-ctx.Done():
		case <-p.removed:
			return
		case <-p.wake:
		case <-timer.after(wait):
		}
	}
}

// nextHeartbeat returns the heartbeat to send now. If there is none, wait is when to try again, or 0 to wait for p.wake.
func (c *readConfirmer) nextHeartbeat(p *peerState) (_ *readHeartbeat, wait time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	isUseful := len(c.waiting) > 0 && p.confirmedSeq < c.lastSeq && slices.Contains(c.peers, p)
	p.needsHeartbeat = p.needsHeartbeat && isUseful
	if !p.needsHeartbeat || p.window.isFull() {
		return nil, 0
	}

	now := time.Now()
	wait = p.retryAt.Sub(now)
	if !p.window.isEmpty() {
		wait = max(wait, p.window.waitTime(now, c.trans.LinkDelay(raft.ServerAddress(p.Raft))))
	}
	if wait > 0 {
		return nil, wait
	}

	p.needsHeartbeat = false
	p.window.recordSend(now)
	c.sentSeq = c.lastSeq

	needsFurtherLoop := !p.window.isFull() && len(p.window.sentAt) > p.furtherLoops
	if needsFurtherLoop {
		p.furtherLoops++
	}
	return &readHeartbeat{c.term, c.lastSeq, now, needsFurtherLoop}, 0
}

// sendHeartbeat reports whether p has accepted a heartbeat of term.
func (c *readConfirmer) sendHeartbeat(p *peerState, term uint64) (isAccepted bool) {
	// A heartbeat confirms only reads that arrived before it was sent (condition 2 in the comment of readConfirmer).
	// The heartbeat counts as sent after this check of the term.
	if currentTerm, isLeader := c.leaderTerm(); !isLeader || currentTerm != term {
		c.onLeadershipLost(term)
		return false
	}

	req := raft.AppendEntriesRequest{RPCHeader: c.header, Term: term}
	var resp raft.AppendEntriesResponse
	if err := c.trans.AppendEntries(raft.ServerID(p.ID), raft.ServerAddress(p.Raft), &req, &resp); err != nil {
		return false
	}
	c.heartbeatsSent.Add(1)

	if resp.Term > term {
		c.onLeadershipLost(term)
		return false
	}
	return resp.Success
}

// recordAnswer releases the reads that an accepted heartbeat has confirmed, or has a failed one repeated.
func (c *readConfirmer) recordAnswer(p *peerState, heartbeat *readHeartbeat, isAccepted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	p.window.recordOutcome(heartbeat.sentAt, now, isAccepted)

	switch {
	case !isAccepted:
		p.retryAt = now.Add(heartbeatRetryInterval)
		p.needsHeartbeat = true
	case heartbeat.term == c.term:
		p.confirmedSeq = max(p.confirmedSeq, heartbeat.lastSeq)
		c.releaseConfirmed()
	}
}
