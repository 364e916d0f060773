package kvserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

// Leadership transfer (Ongaro, "Consensus: Bridging Theory and Practice", 3.10).
//
// kvserver does not call [raft.Raft.LeadershipTransfer]. In raft v1.8.0 a repeated transfer
// to a peer that does not answer can block for ever (hashicorp/raft#696). The node then
// refuses every entry in every later term that it leads, including the barrier that reads
// wait for. The transfer here keeps no state in the library, and every step has a deadline.

// These are the shortest and the longest interval between two checks of a peer's log.
const minLogPollInterval, maxLogPollInterval = 2 * time.Millisecond, 50 * time.Millisecond

var errTransferTimeout = errors.New("leadership transfer timed out")

// transferTo transfers leadership to the first of the candidates that has the whole log. It returns nil once this node
// is no longer the leader. Writes are refused only after a candidate has replied, so a transfer to a peer that is down
// does not interrupt them.
func (g *group) transferTo(ctx context.Context, candidates []Peer) error {
	term, ok := g.reads.leaderTerm()
	switch {
	case !ok:
		return raft.ErrNotLeader
	case len(candidates) == 0:
		return errors.New("leadership transfer needs another node")
	}
	catchUp, cancel := context.WithTimeoutCause(ctx, time.Duration(g.cfg.Election), errTransferTimeout)
	defer cancel()
	peer, err := g.awaitCaughtUpPeer(catchUp, term, candidates)
	if err != nil {
		return err
	}
	resume, err := g.writes.suspend(catchUp)
	if err != nil {
		return err
	}
	defer resume()
	if _, err := g.awaitCaughtUpPeer(catchUp, term, []Peer{peer}); err != nil {
		return err
	}
	election, cancel := context.WithTimeoutCause(ctx, time.Duration(g.cfg.Election), errTransferTimeout)
	defer cancel()
	return g.handOver(election, term, peer)
}

// awaitCaughtUpPeer waits until the log of one of the peers has all entries that this node has now, and returns that
// peer.
func (g *group) awaitCaughtUpPeer(ctx context.Context, term uint64, peers []Peer) (Peer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	last := g.raft.LastIndex()
	ready := make(chan Peer, len(peers))
	for _, p := range peers {
		go func() { // this goroutine ends with ctx, or when its last RPC times out after that
			for pause := minLogPollInterval; g.isLeaderOfTerm(term) &&
				!g.peerHasEntry(p, term, last); pause = min(2*pause, maxLogPollInterval) {
				select {
				case <-ctx.Done():
					return
				case <-time.After(pause):
				}
			}
			ready <- p
		}()
	}
	select {
	case p := <-ready:
		if !g.isLeaderOfTerm(term) {
			return Peer{}, raft.ErrLeadershipLost
		}
		return p, nil
	case <-ctx.Done():
		return Peer{}, fmt.Errorf("wait for a peer to reach index %d: %w", last, context.Cause(ctx))
	}
}

// peerHasEntry reports whether p's log matches this node's log up to index, which must be an entry of term. It sends
// Raft's consistency check: an AppendEntries request without entries.
func (g *group) peerHasEntry(p Peer, term, index uint64) bool {
	req := &raft.AppendEntriesRequest{RPCHeader: g.reads.header, Term: term, PrevLogEntry: index, PrevLogTerm: term}
	var resp raft.AppendEntriesResponse
	err := g.trans.peerTransport.AppendEntries(raft.ServerID(p.ID), raft.ServerAddress(p.Raft), req, &resp)
	return err == nil && resp.Success
}

// handOver makes p start an election, and waits until this node is no longer the leader of term.
func (g *group) handOver(ctx context.Context, term uint64, p Peer) error {
	g.reads.revokeLease(term)
	sent := make(chan error, 1)
	go func() { // this goroutine ends at the latest when the RPC times out
		req := &transport.HandOverRequest{RPCHeader: g.reads.header, Term: term}
		sent <- g.trans.HandOver(raft.ServerAddress(p.Raft), req)
	}()
	poll := time.NewTicker(minLogPollInterval)
	defer poll.Stop()
	for g.isLeaderOfTerm(term) {
		select {
		case err := <-sent:
			if err != nil {
				return fmt.Errorf("ask %s to start an election: %w", p.ID, err)
			}
		case <-ctx.Done():
			return fmt.Errorf("wait for the election of %s: %w", p.ID, context.Cause(ctx))
		case <-poll.C:
		}
	}
	return nil
}

// isLeaderOfTerm reports whether term is the current term and this node is its leader.
func (g *group) isLeaderOfTerm(term uint64) bool {
	now, ok := g.reads.leaderTerm()
	return ok && now == term
}
