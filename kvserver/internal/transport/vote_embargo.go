package transport

import (
	"time"

	"github.com/hashicorp/raft"
)

// A restartVoteGuard keeps a restarted node from voting while a leader may still hold a lease.
//
// A follower that accepts a leader's message guarantees not to vote for another node until the resulting lease expires.
// A new process does not know which guarantees its predecessor gave, so it refuses to vote for the length of one lease.
// Its own election timeout is longer than that anyway. Only a node that has never run before is exempt.
type restartVoteGuard struct {
	refuseUntil     time.Time
	firstStartKnown chan struct{} // closed by SetFirstStart, once it is known whether the node has run before
}

// newRestartVoteGuard returns a guard that refuses votes for the length of one lease, or nil if leases are not in use.
func newRestartVoteGuard(c Config) *restartVoteGuard {
	if c.Lease == 0 {
		return nil
	}
	return &restartVoteGuard{refuseUntil: time.Now().Add(c.Lease), firstStartKnown: make(chan struct{})}
}

// SetFirstStart sets whether the group runs on this node for the first time. Vote requests wait for this call.
func (g *Group) SetFirstStart(fresh bool) {
	if a := g.voteGuard; a != nil {
		if fresh {
			a.refuseUntil = time.Time{}
		}
		close(a.firstStartKnown)
	}
}

// rejectVoteAfterRestart returns a rejection if m is a vote or pre-vote request and the node restarted less than one
// lease ago. Otherwise it returns nil.
func (g *Group) rejectVoteAfterRestart(m any) any {
	a := g.voteGuard
	if a == nil {
		return nil
	}
	select {
	case <-a.firstStartKnown:
	case <-g.ctx.Done():
	}
	if time.Now().After(a.refuseUntil) {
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
