package logstore

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A VoteStore wraps a stable store, to keep a node's term and vote safe across crashes and disk errors.
//
// The Raft library writes a vote's term before its candidate (raft@v1.8.0 raft.go:2153). A crash in between pairs the
// new term with an old candidate, which would get the vote without a log check. So a VoteStore writes the term last.
//
// The library panics if it cannot write the current term (raft.go:2166). A running node retries instead, which is safe
// because it has sent nothing in the new term yet.
type VoteStore struct {
	raft.StableStore
	pendingVoteTerm *uint64       // the term of a vote, held back until its candidate is written; used only by Raft's main loop
	RetryTermWrites atomic.Bool   // whether to retry failed writes of the term
	shutdownCh      chan struct{} // closed by Shutdown, to abort retries
	shutdownOnce    sync.Once
}

// NewVoteStore wraps s.
func NewVoteStore(s raft.StableStore) *VoteStore {
	return &VoteStore{StableStore: s, shutdownCh: make(chan struct{})}
}

// Shutdown aborts the retries of failed writes. Afterwards votes cannot be stored, so the node grants none.
func (s *VoteStore) Shutdown() { s.shutdownOnce.Do(func() { close(s.shutdownCh) }) }

const (
	// The Raft library stores the term and the vote under these three keys (raft@v1.8.0 raft.go:28).
	keyCurrentTerm       = "CurrentTerm"
	keyLastVoteTerm      = "LastVoteTerm"
	keyLastVoteCandidate = "LastVoteCand"
)

// SetUint64 implements [raft.StableStore].
func (s *VoteStore) SetUint64(key []byte, v uint64) error {
	if string(key) == keyLastVoteTerm {
		s.pendingVoteTerm = &v
		return nil
	}
	for {
		err := s.StableStore.SetUint64(key, v)
		if err == nil || string(key) != keyCurrentTerm || !s.RetryTermWrites.Load() {
			return err
		}
		select {
		case <-s.shutdownCh:
			// Reporting success is safe: after Shutdown the node grants no vote in the term that it failed to write.
			return nil
		case <-time.After(repairRetryInterval):
		}
	}
}

// Set implements [raft.StableStore].
func (s *VoteStore) Set(key, value []byte) error {
	term := s.pendingVoteTerm
	if string(key) != keyLastVoteCandidate || term == nil {
		return s.StableStore.Set(key, value)
	}
	s.pendingVoteTerm = nil
	select {
	case <-s.shutdownCh:
		return raft.ErrRaftShutdown
	default:
	}
	if err := s.StableStore.Set(key, value); err != nil {
		return err
	}
	return s.StableStore.SetUint64([]byte(keyLastVoteTerm), *term)
}
