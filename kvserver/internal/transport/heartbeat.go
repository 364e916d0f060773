package transport

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Heartbeats that are answered beside Raft's main loop.
//
// The main loop waits for the disk, and a leader that hears nothing of its
// followers meanwhile would step down. The library has a handler for this
// ([raft.Transport.SetHeartbeatHandler]), but that changes the node's term, role
// and leader from another goroutine than the main loop, which may be changing them
// itself: its checks and its changes are apart by an fsync (raft@v1.8.0
// raft.go:1480 and 2164). A node could so go back to a term in which it had voted,
// and vote again. That handler is therefore never called. Here a heartbeat is
// accepted beside the main loop only if it changes nothing: the node is a follower
// of this very leader in this very term. This reads the node's state and writes none
// of it, and all that such an answer claims is that the node was in that term when
// it was given. Every other heartbeat goes through the main loop.
//
// The main loop still must learn that the leader is there, or it would stand for
// election. So one of the accepted heartbeats at a time is left for it to take
// when it can.
//
// A lease needs more than the term: the follower must not stand for election
// itself until the lease is over. Only the main loop can promise that, so an
// answer that was given beside it is marked as such, and begins no lease. Where
// leases are in use, the main loop is given some time to answer.
type heartbeatFastPath struct {
	raft  atomic.Pointer[raft.Raft] // nil: not started, and all goes through its main loop
	every time.Duration             // between heartbeats that are left for the main loop
	wait  time.Duration             // for the main loop, before it is done without

	leaving atomic.Bool
	left    atomic.Pointer[time.Time] // when the main loop took the last one
}

func newHeartbeatFastPath(c Config) *heartbeatFastPath {
	// The library sends a heartbeat at most every Heartbeat/10 (raft@v1.8.0 replication.go:402).
	return &heartbeatFastPath{every: c.Heartbeat / 20, wait: c.Lease / 4}
}

// Attach enables the fast path, which answers heartbeats outside r's main loop.
func (l *Group) Attach(r *raft.Raft) { l.fastPath.raft.Store(r) }

// unchanged answers a heartbeat if it changes nothing, else it returns nil.
func (b *heartbeatFastPath) unchanged(a *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	r := b.raft.Load()
	if r == nil || r.State() != raft.Follower {
		return nil
	}
	if addr, id := r.LeaderWithID(); string(id) != string(a.ID) || string(addr) != string(a.Addr) {
		return nil
	}
	if r.CurrentTerm() != a.Term {
		return nil
	}
	// The library looks at NoRetryBackoff only in refusals (raft@v1.8.0 replication.go:257).
	return &raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: a.Term, LastLog: r.LastIndex(), Success: true, NoRetryBackoff: true,
	}
}

// BeginsLease reports whether a response came from the follower's main loop, so that it may start a lease.
func BeginsLease(resp *raft.AppendEntriesResponse) bool { return resp.Success && !resp.NoRetryBackoff }

// withholdLease marks a candidate's answer as one that begins no lease. After a handover, the library's candidate
// accepts the messages of a leader of its term and still goes on with its election (raft@v1.8.0 raft.go:1480).
func (l *Group) withholdLease(m any) {
	resp, ok := m.(*raft.AppendEntriesResponse)
	if r := l.fastPath.raft.Load(); ok && resp.Success && r != nil && r.State() != raft.Follower {
		resp.NoRetryBackoff = true
	}
}

// heartbeat answers a heartbeat.
func (in *inbound) heartbeat(f frame, a *raft.AppendEntriesRequest, respond chan raft.RPCResponse) error {
	g := in.l.Groups[f.group]
	rpc := raft.RPC{Command: a, RespChan: respond}
	if g.fastPath.wait > 0 {
		patience := time.NewTimer(g.fastPath.wait)
		defer patience.Stop()
		select {
		case g.consume <- rpc:
			return in.await(f, respond)
		case <-patience.C:
		case <-in.l.ctx.Done():
			return raft.ErrTransportShutdown
		}
	}
	if resp := g.fastPath.unchanged(a); resp != nil {
		g.leave(a)
		return in.send(f, raft.RPCResponse{Response: resp})
	}
	return in.handle(f, rpc, respond)
}

// leave has the main loop take an accepted heartbeat as soon as it can, if it has
// not taken one just now. What it makes of it is its own affair.
func (l *Group) leave(a *raft.AppendEntriesRequest) {
	b := l.fastPath
	if last := b.left.Load(); last != nil && time.Since(*last) < b.every || !b.leaving.CompareAndSwap(false, true) {
		return
	}
	l.start(func() {
		defer b.leaving.Store(false)
		select {
		case l.consume <- raft.RPC{Command: a, RespChan: make(chan raft.RPCResponse, 1)}:
			now := time.Now()
			b.left.Store(&now)
		case <-l.ctx.Done():
		}
	})
}
