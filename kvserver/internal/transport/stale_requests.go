package transport

import (
	"github.com/hashicorp/raft"
)

// This file handles requests that a leader repeats or that arrive late.
//
// Every entry that a node has applied is committed, so every current leader has it too (leader completeness, Raft paper
// 5.4.3). The library does not always use this fact, so some requests are adjusted before it gets them.

// normalizeAppend adjusts an AppendEntries request to avoid two defects of the library. It caps the commit index, and
// removes the entries that this node has already applied.
func (g *Group) normalizeAppend(a *raft.AppendEntriesRequest) {
	// The library applies the leader's commit index to its whole log, including entries after those of the request,
	// which another leader may have left (raft@v1.8.0 raft.go:1591). The paper (figure 2) stops at the last entry that
	// is known to match.
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))

	r := g.fastPath.raft.Load()
	if r == nil || a.PrevLogEntry == 0 {
		return
	}
	applied := r.AppliedIndex()
	if a.PrevLogEntry > applied {
		return
	}
	// The library looks up the previous entry in its log, and would reject the request if a snapshot has replaced that
	// entry (raft@v1.8.0 raft.go:1502).
	a.PrevLogEntry = 0
	a.PrevLogTerm = 0
	for len(a.Entries) > 0 && a.Entries[0].Index <= applied {
		a.Entries = a.Entries[1:]
	}
}

// replyIfOutdated returns a successful reply to a snapshot that holds nothing new. For any other snapshot it returns
// nil. The library would roll back to the old snapshot and delete the later entries, although a leader may have counted
// this node as holding them (raft@v1.8.0 raft.go:1837).
func (g *Group) replyIfOutdated(m *raft.InstallSnapshotRequest) *raft.InstallSnapshotResponse {
	r := g.fastPath.raft.Load()
	if r == nil || m.LastLogIndex > r.AppliedIndex() || m.Term < r.CurrentTerm() {
		return nil
	}
	return &raft.InstallSnapshotResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      m.Term, Success: true,
	}
}

// adoptStaleAppend implements the planted bug that [Config.AcceptStaleTerm] enables. If the bug is enabled and a is
// from an earlier term, it raises a's term to the current one and returns true.
func (g *Group) adoptStaleAppend(a *raft.AppendEntriesRequest) bool {
	r := g.fastPath.raft.Load()
	if !g.acceptStaleTerm || r == nil || a.Term >= r.CurrentTerm() {
		return false
	}
	a.Term = r.CurrentTerm()
	return true
}
