package transport

import (
	"io"

	"github.com/hashicorp/raft"
)

// What a leader sends again, or too late.
//
// All that a node has applied is committed, so every leader whose term is not over
// has it too (leader completeness, Raft paper 5.4.3). Where the library does not use
// that, requests are changed before it gets them.

// settle changes a request for entries so that the library does the right thing.
func (l *Group) settle(a *raft.AppendEntriesRequest) {
	// The library takes the leader's commit index for all of its log, also for entries
	// behind those of the request, which another leader may have left there
	// (raft@v1.8.0 raft.go:1591). The paper (figure 2) stops at the last one that is known to match.
	a.LeaderCommitIndex = min(a.LeaderCommitIndex, a.PrevLogEntry+uint64(len(a.Entries)))

	r := l.fastPath.raft.Load()
	if r == nil || a.PrevLogEntry == 0 {
		return
	}
	applied := r.AppliedIndex()
	if a.PrevLogEntry > applied {
		return
	}
	// The library looks for the entry before the first one in its log, where it is not
	// if a snapshot has taken its place, and would refuse the request (raft@v1.8.0 raft.go:1502).
	a.PrevLogEntry = 0
	a.PrevLogTerm = 0
	for len(a.Entries) > 0 && a.Entries[0].Index <= applied {
		a.Entries = a.Entries[1:]
	}
}

// outdated answers a snapshot that holds nothing new, else it returns nil. The
// library would go back to its state and delete the entries behind it, which this
// node may have been counted on to have (raft@v1.8.0 raft.go:1837).
func (l *Group) outdated(m *raft.InstallSnapshotRequest, data io.Reader) (*raft.InstallSnapshotResponse, error) {
	r := l.fastPath.raft.Load()
	if r == nil || m.LastLogIndex > r.AppliedIndex() || m.Term < r.CurrentTerm() {
		return nil, nil
	}
	if _, err := io.Copy(io.Discard, data); err != nil {
		return nil, err
	}
	return &raft.InstallSnapshotResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: m.Term, Success: true}, nil
}

// acceptsStale reports whether a request is of an earlier leader, and has it taken for one of the present leader's.
func (l *Group) acceptsStale(a *raft.AppendEntriesRequest) bool {
	r := l.fastPath.raft.Load()
	if !l.stale || r == nil || a.Term >= r.CurrentTerm() {
		return false
	}
	a.Term = r.CurrentTerm()
	return true
}
