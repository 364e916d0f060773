package transport

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A HandOverRequest is Raft's TimeoutNow, limited to one term.
//
// Nodes vote at once for a candidate that got a TimeoutNow, regardless of leases. The sender has given up its own
// lease, but a delayed message could depose a later leader that has not. So the receiver ignores the request once a
// later leader has reached it, and it asks for such votes only in the term that follows the sender's.
type HandOverRequest struct {
	raft.RPCHeader
	Term  uint64        // the sender leads this term
	Pause time.Duration // the receiver should not hand over for this long; see [Mux.PausedUntil]
}

var (
	errStaleHandOver = errors.New("the handover is from an earlier term")
	errMuted         = errors.New("this node has given up its leadership")
)

// handOverState is one group's state for leadership handovers.
type handOverState struct {
	// held while a handover waits for the main loop, so that no later leader's message overtakes it
	mu                sync.Mutex
	highestLeaderTerm atomic.Uint64 // highest term seen in any leader's message
	acceptedTerm      atomic.Uint64 // term of the last accepted handover; 0 after a plain TimeoutNow
	mutedTerm         atomic.Uint64 // term in which this node sends no more entries or heartbeats
}

// HandOver makes a peer start an election.
func (l *Group) HandOver(addr raft.ServerAddress, req *HandOverRequest) error {
	return l.lane(addr, urgentLane).call(l.group, kindHandOver, req, &raft.TimeoutNowResponse{})
}

// Mute stops the entries and heartbeats of term. It works while Raft's main loop is blocked on the disk.
func (l *Group) Mute(term uint64) { l.handOver.mutedTerm.Store(term) }

// PausedUntil returns the end of the pause that the last accepted handover requested.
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

// checkVote refuses a forced election in any term but the one after the handover's.
func (h *handOverState) checkVote(req *raft.RequestVoteRequest) error {
	if handOverTerm := h.acceptedTerm.Load(); req.LeadershipTransfer && handOverTerm != 0 &&
		req.Term != handOverTerm+1 {
		return fmt.Errorf("election for term %d: %w", req.Term, errStaleHandOver)
	}
	return nil
}

// acceptHandOver passes a handover to Raft's main loop, which replies on respond. It rejects a handover that is not
// from the current term.
func (l *Group) acceptHandOver(m *HandOverRequest, respond chan raft.RPCResponse) error {
	h := &l.handOver
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := l.fastPath.raft.Load(); r == nil || r.CurrentTerm() != m.Term || h.highestLeaderTerm.Load() > m.Term {
		return errStaleHandOver
	}
	h.acceptedTerm.Store(m.Term)
	if m.Pause > 0 {
		l.pausedUntil.Store(new(time.Now().Add(m.Pause)))
	}
	select {
	case l.rpcCh <- raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: m.RPCHeader}, RespChan: respond}:
		return nil
	case <-l.ctx.Done():
		return raft.ErrTransportShutdown
	}
}
