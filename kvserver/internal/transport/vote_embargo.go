package transport

import (
	"time"

	"github.com/hashicorp/raft"
)

// Votes after a restart, where leases are in use.
//
// A follower that has accepted a message promises not to vote for another node as
// long as the lease which its leader has of that. A process that starts does not
// know what the one before it has promised, so it keeps any such promise: for the
// length of a lease, it refuses its vote. Its own candidacy comes later than that
// anyway. Only a node that has never run before has nothing to keep.
type voteEmbargo struct {
	until time.Time
	known chan struct{} // closed as soon as it is known whether the node has run before
}

// newVoteEmbargo returns nil where there are no leases.
func newVoteEmbargo(c Config) *voteEmbargo {
	if c.Lease == 0 {
		return nil
	}
	return &voteEmbargo{until: time.Now().Add(c.Lease), known: make(chan struct{})}
}

// SetFirstStart sets whether the group runs on this node for the first time. Vote requests wait for this call.
func (l *Group) SetFirstStart(fresh bool) {
	if a := l.embargo; a != nil {
		if fresh {
			a.until = time.Time{}
		}
		close(a.known)
	}
}

// refusal answers a candidate if the node must not vote yet, else it returns nil.
func (l *Group) refusal(m any) any {
	a := l.embargo
	if a == nil {
		return nil
	}
	select {
	case <-a.known:
	case <-l.ctx.Done():
	}
	if time.Now().After(a.until) {
		return nil
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	switch m := m.(type) {
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{RPCHeader: header, Term: m.Term}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{RPCHeader: header, Term: m.Term}
	}
	return nil
}
