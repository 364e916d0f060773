package logstore

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// TestCrashDuringVoteNeverPairsNewTermWithOldCandidate interrupts a vote after each of its writes. The stored vote must
// never give the new term to the candidate of the previous vote.
func TestCrashDuringVoteNeverPairsNewTermWithOldCandidate(t *testing.T) {
	for writes := range 3 {
		mem := raft.NewInmemStore()
		s := NewVoteStore(&crashingStableStore{mem, 2 + writes})
		vote := func(term uint64, candidate string) error {
			return errors.Join(s.SetUint64([]byte(keyLastVoteTerm), term),
				s.Set([]byte(keyLastVoteCandidate), []byte(candidate)))
		}
		if err := vote(2, "a"); err != nil {
			t.Fatal(err)
		}
		err := vote(3, "b")
		term, _ := mem.GetUint64([]byte(keyLastVoteTerm))
		candidate, _ := mem.Get([]byte(keyLastVoteCandidate))
		if (term == 3 && string(candidate) != "b") || (err == nil) != (term == 3) {
			t.Errorf("after %d writes of the second vote (%v), %q has it of term %d", writes, err, candidate, term)
		}
	}
}

// A crashingStableStore accepts writesLeft writes and fails all later ones.
type crashingStableStore struct {
	raft.StableStore
	writesLeft int
}

func (s *crashingStableStore) write(f func() error) error {
	if s.writesLeft--; s.writesLeft < 0 {
		return errInjectedIO
	}
	return f()
}

func (s *crashingStableStore) Set(k, v []byte) error {
	return s.write(func() error { return s.StableStore.Set(k, v) })
}

func (s *crashingStableStore) SetUint64(k []byte, v uint64) error {
	return s.write(func() error { return s.StableStore.SetUint64(k, v) })
}

// TestNodeRetriesTermWriteUntilDiskRecovers checks that a node neither exits nor replies before its new term is on
// disk.
func TestNodeRetriesTermWriteUntilDiskRecovers(t *testing.T) {
	mem := raft.NewInmemStore()
	disk := &failingStableStore{StableStore: mem}
	store := NewVoteStore(disk)
	n := startFollower(t, mem, store)
	store.RetryTermWrites.Store(true)
	disk.failing.Store(true)
	vote := make(chan bool, 1)
	go func() { vote <- n.requestVote("a", 3).Granted }()
	eventually(t, "second attempt", func() bool { return disk.failedWrites.Load() >= 2 })
	if term := n.raft.CurrentTerm(); term >= 3 || len(vote) > 0 {
		t.Errorf("the node is in term %d, which it has not written down", term)
	}
	disk.failing.Store(false)
	if !<-vote {
		t.Error("no vote, though the disk is well again")
	}
	disk.failing.Store(true)
	// This request gets no reply while the disk fails.
	go n.peers.AppendEntries("f", "f", &raft.AppendEntriesRequest{RPCHeader: rpcHeaderFrom("b"), Term: 4},
		&raft.AppendEntriesResponse{})
	eventually(t, "attempt", func() bool { return disk.failedWrites.Load() >= 3 })
	store.Shutdown() // abort the retries, or the test would hang
}

// A failingStableStore is a stable store whose SetUint64 fails while failing is set.
type failingStableStore struct {
	raft.StableStore
	failing      atomic.Bool
	failedWrites atomic.Int64
}

func (s *failingStableStore) SetUint64(k []byte, v uint64) error {
	if s.failing.Load() {
		s.failedWrites.Add(1)
		return errInjectedIO
	}
	return s.StableStore.SetUint64(k, v)
}
