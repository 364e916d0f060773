package transport

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A HandOverRequest asks a follower to start an election at once. It is like Raft's TimeoutNow message, but valid for
// one term only.
//
// Nodes vote at once for a candidate that got a TimeoutNow, regardless of leases. The sender has given up its own
// lease, but a delayed message could depose a later leader that has not. So the receiver ignores the request once a
// later leader has reached it, and it asks for such votes only in the term that follows the sender's.
type HandOverRequest struct {
	raft.RPCHeader
	Term  uint64        // the term in which the sender is the leader
	Pause time.Duration // how long the receiver should refrain from handing over; see [Mux.PausedUntil]
}

var (
	errStaleHandOver     = errors.New("the handover is from an earlier term")
	errLeadershipGivenUp = errors.New("this node has given up its leadership")
)

// handOverState is one group's state for leadership handovers.
type handOverState struct {
	// mu is held while a handover waits for Raft's main loop, so that no message of a later leader overtakes the
	// handover.
	mu                sync.Mutex
	highestLeaderTerm atomic.Uint64 // highest term seen in any leader's message
	acceptedTerm      atomic.Uint64 // term of the last accepted handover; 0 after a plain TimeoutNow
	mutedTerm         atomic.Uint64 // term in which this node sends no more entries or heartbeats
}

// HandOver makes a peer start an election.
func (g *Group) HandOver(addr raft.ServerAddress, req *HandOverRequest) error {
	return g.linkTo(addr).control.call(g.shard, kindHandOver, req, &raft.TimeoutNowResponse{})
}

// Mute makes the transport stop sending this node's entries and heartbeats of term. It works even while Raft's main
// loop is blocked on the disk.
func (g *Group) Mute(term uint64) { g.handOver.mutedTerm.Store(term) }

// PausedUntil returns the time before which this node should not hand over its leadership, as the last accepted
// [HandOverRequest] requested. It returns the zero time if no pause was requested.
func (l *Mux) PausedUntil() time.Time {
	if t := l.pausedUntil.Load(); t != nil {
		return *t
	}
	return time.Time{}
}

// isMuted reports whether this node must not send entries or heartbeats of term.
func (h *handOverState) isMuted(term uint64) bool { return term != 0 && h.mutedTerm.Load() == term }

// observeLeaderTerm records the term of a leader's message. It must be called before the main loop gets that message.
func (h *handOverState) observeLeaderTerm(term uint64) {
	if term > h.highestLeaderTerm.Load() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.highestLeaderTerm.Store(max(term, h.highestLeaderTerm.Load()))
	}
}

// checkVote returns an error if req is a vote request for a leadership transfer, and its term does not directly follow
// the term of the accepted handover.
func (h *handOverState) checkVote(req *raft.RequestVoteRequest) error {
	if handOverTerm := h.acceptedTerm.Load(); req.LeadershipTransfer && handOverTerm != 0 &&
		req.Term != handOverTerm+1 {
		return fmt.Errorf("election for term %d: %w", req.Term, errStaleHandOver)
	}
	return nil
}

// acceptHandOver passes a handover to Raft's main loop, which replies on respond. It rejects a handover that is not
// from the current term.
func (g *Group) acceptHandOver(m *HandOverRequest, respond chan raft.RPCResponse) error {
	h := &g.handOver
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := g.fastPath.raft.Load(); r == nil || r.CurrentTerm() != m.Term || h.highestLeaderTerm.Load() > m.Term {
		return errStaleHandOver
	}
	h.acceptedTerm.Store(m.Term)
	if m.Pause > 0 {
		g.pausedUntil.Store(new(time.Now().Add(m.Pause)))
	}
	select {
	case g.rpcCh <- raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: m.RPCHeader}, RespChan: respond}:
		return nil
	case <-g.ctx.Done():
		return raft.ErrTransportShutdown
	}
}
