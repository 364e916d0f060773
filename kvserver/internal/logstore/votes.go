package logstore

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A VoteStore keeps a node's term and vote through crashes and sick disks.
//
// The library writes the term of a vote first and then for whom it was
// (raft@v1.8.0 raft.go:2153). A process that is killed in between leaves the new term
// beside the candidate of an older one, who would then be voted for without a look at
// his log. So the term is written last: a vote without it is none.
//
// If the node's own term cannot be written, the library panics (raft.go:2166). A
// running node waits instead until its disk is well again: it has said nothing yet
// in the new term.
type VoteStore struct {
	raft.StableStore
	term  *uint64       // of the vote that is about to be written; used by Raft's main loop alone
	Retry atomic.Bool   // for the disk
	ended chan struct{} // closed when the node ends, which then need not wait
}

// NewVoteStore wraps s.
func NewVoteStore(s raft.StableStore) *VoteStore {
	return &VoteStore{StableStore: s, ended: make(chan struct{})}
}

// Shutdown lets a node go that waits for its disk. It votes for none from now on.
func (s *VoteStore) Shutdown() { close(s.ended) }

const (
	currentTerm  = "CurrentTerm" // the library's keys: raft@v1.8.0 raft.go:28
	lastVoteTerm = "LastVoteTerm"
	lastVoteCand = "LastVoteCand"
)

// SetUint64 implements [raft.StableStore].
func (s *VoteStore) SetUint64(key []byte, v uint64) error {
	if string(key) == lastVoteTerm {
		s.term = &v
		return nil
	}
	for {
		err := s.StableStore.SetUint64(key, v)
		if err == nil || string(key) != currentTerm || !s.Retry.Load() {
			return err
		}
		select {
		case <-s.ended:
			return nil // it will never vote in that term, since it has not written it
		case <-time.After(repairPause):
		}
	}
}

// Set implements [raft.StableStore].
func (s *VoteStore) Set(key, value []byte) error {
	term := s.term
	if string(key) != lastVoteCand || term == nil {
		return s.StableStore.Set(key, value)
	}
	s.term = nil
	select {
	case <-s.ended:
		return raft.ErrRaftShutdown
	default:
	}
	if err := s.StableStore.Set(key, value); err != nil {
		return err
	}
	return s.StableStore.SetUint64([]byte(lastVoteTerm), *term)
}
