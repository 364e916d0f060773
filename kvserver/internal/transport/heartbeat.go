package transport

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A heartbeatFastPath replies to heartbeats outside Raft's main loop.
//
// The main loop blocks on the disk, and a leader that gets no reply from its followers in that time would step down.
// The library offers a handler for this case ([raft.Transport.SetHeartbeatHandler]), but the handler changes the node's
// term, role and leader concurrently with the main loop. An fsync separates its checks from its changes (raft@v1.8.0
// raft.go:1480 and 2164), so a node could return to a term in which it has already voted, and vote again. That handler
// is therefore never called. The fast path accepts a heartbeat only if it changes nothing: the node already follows
// this leader in this term. The fast path only reads the node's state, and its reply claims only that the node was in
// that term at that moment. Every other heartbeat goes through the main loop.
//
// The main loop must still learn that the leader is alive, or it would start an election. So accepted heartbeats are
// also forwarded to the main loop, at most one at a time.
//
// A lease needs more than a matching term: the follower must not start an election before the lease expires. Only the
// main loop can guarantee that, so a fast-path reply is marked and does not start a lease. If leases are in use, a
// heartbeat first waits a short time for the main loop.
type heartbeatFastPath struct {
	raft            atomic.Pointer[raft.Raft] // nil until Attach is called; until then all heartbeats go through the main loop
	forwardInterval time.Duration             // minimum time between heartbeats that are forwarded to the main loop
	mainLoopTimeout time.Duration             // how long a heartbeat waits for the main loop before it takes the fast path

	forwarding    atomic.Bool
	lastForwarded atomic.Pointer[time.Time] // when the main loop last received a forwarded heartbeat
}

func newHeartbeatFastPath(c Config) *heartbeatFastPath {
	// The library sends a heartbeat at most every Heartbeat/10 (raft@v1.8.0 replication.go:402).
	return &heartbeatFastPath{forwardInterval: c.Heartbeat / 20, mainLoopTimeout: c.Lease / 4}
}

// Attach enables the fast path, which answers heartbeats outside r's main loop.
func (g *Group) Attach(r *raft.Raft) { g.fastPath.raft.Store(r) }

// replyIfUnchanged returns the reply to a heartbeat that changes none of the node's state, and nil for any other
// heartbeat.
func (p *heartbeatFastPath) replyIfUnchanged(a *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	r := p.raft.Load()
	if r == nil || r.State() != raft.Follower {
		return nil
	}
	if addr, id := r.LeaderWithID(); string(id) != string(a.ID) || string(addr) != string(a.Addr) {
		return nil
	}
	if r.CurrentTerm() != a.Term {
		return nil
	}
	// NoRetryBackoff marks a fast-path reply. The library reads that field only in rejections (raft@v1.8.0
	// replication.go:257).
	return &raft.AppendEntriesResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: a.Term, LastLog: r.LastIndex(),
		Success: true, NoRetryBackoff: true,
	}
}

// CanStartLease reports whether a response is a success from the follower's main loop. Only such a response may start a
// read lease.
func CanStartLease(resp *raft.AppendEntriesResponse) bool {
	return resp.Success && !resp.NoRetryBackoff
}

// withholdLease marks a successful reply of a node that is not a follower, so that the reply does not start a read
// lease for the leader. After a handover, the Raft library's candidate accepts messages from a leader of its term and
// still continues its election (raft@v1.8.0 raft.go:1480).
func (g *Group) withholdLease(m any) {
	resp, ok := m.(*raft.AppendEntriesResponse)
	if r := g.fastPath.raft.Load(); ok && resp.Success && r != nil && r.State() != raft.Follower {
		resp.NoRetryBackoff = true
	}
}

// handleHeartbeat replies to a heartbeat, through either the main loop or the fast path.
func (in *inboundConn) handleHeartbeat(f frame, a *raft.AppendEntriesRequest, respond chan raft.RPCResponse) error {
	g := in.mux.Groups[f.group]
	g.handOver.observeLeaderTerm(a.Term)
	rpc := raft.RPC{Command: a, RespChan: respond}
	if g.fastPath.mainLoopTimeout > 0 {
		timer := time.NewTimer(g.fastPath.mainLoopTimeout)
		defer timer.Stop()
		select {
		case g.rpcCh <- rpc:
			return in.awaitAndReply(f, respond)
		case <-timer.C:
		case <-in.mux.ctx.Done():
			return raft.ErrTransportShutdown
		}
	}
	if resp := g.fastPath.replyIfUnchanged(a); resp != nil {
		g.forwardHeartbeat(a)
		return in.sendReply(f, raft.RPCResponse{Response: resp})
	}
	return in.dispatchToRaft(f, rpc, respond)
}

// forwardHeartbeat passes a heartbeat that the fast path accepted to the main loop, in the background. It does nothing
// if another heartbeat is still waiting or was forwarded recently. The main loop's reply is discarded.
func (g *Group) forwardHeartbeat(a *raft.AppendEntriesRequest) {
	b := g.fastPath
	if last := b.lastForwarded.Load(); (last != nil && time.Since(*last) < b.forwardInterval) ||
		!b.forwarding.CompareAndSwap(false, true) {
		return
	}
	g.goIfOpen(func() {
		defer b.forwarding.Store(false)
		select {
		case g.rpcCh <- raft.RPC{Command: a, RespChan: make(chan raft.RPCResponse, 1)}:
			now := time.Now()
			b.lastForwarded.Store(&now)
		case <-g.ctx.Done():
		}
	})
}
