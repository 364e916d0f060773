package kvserver

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// blockLogWrites blocks the log writes of a running node until release is called. They then fail with err, if it is not
// nil.
func blockLogWrites(s *server, err error) (h *blockingStore, release func()) {
	h = s.groups[0].store.meteredLog.LogStore.(*blockingStore)
	return h, h.block(err)
}

// TestLeaderReplicatesEntryWhileItsOwnDiskWriteIsBlocked blocks the leader's own disk. Its followers must still get the
// entry, but the client must get no reply before the leader has stored it.
func TestLeaderReplicatesEntryWhileItsOwnDiskWriteIsBlocked(t *testing.T) {
	t.Parallel()
	k := startClusterWithStore(t, 3, configureStableLeader, nil, newBlockingStore)
	lead := k.waitForLeader()
	c := k.dial(lead)
	l := k.nodes[lead].srv.groups[0].trans.peerTransport
	sent := func() uint64 { n, _ := l.SentAhead(); return n }
	eventually(t, "write sent ahead to both followers", func() bool {
		before := sent()
		c.mustReply("OK", "SET", "k", "1")
		return sent() == before+2
	})

	h, release := blockLogWrites(k.nodes[lead].srv, nil)
	defer release()
	last := k.nodes[lead].srv.groups[0].raft.LastIndex()
	done := make(chan string, 1)
	go func() { done <- c.do("SET", "k", "3") }()
	eventually(t, "held write", func() bool { return h.blockedWrites.Load() == 1 })
	eventually(t, "entry in the followers' logs", func() bool {
		for i, n := range k.nodes {
			if i != lead && n.srv.groups[0].raft.LastIndex() <= last {
				return false
			}
		}
		return true
	})
	if got := k.nodes[lead].srv.groups[0].raft.LastIndex(); got != last {
		t.Errorf("leader's last index is %d, want %d as long as its disk has not answered", got, last)
	}
	select {
	case got := <-done:
		t.Errorf("write was answered %s before the leader had stored it", got)
	case <-time.After(30 * time.Millisecond):
	}
	release()
	if got := <-done; got != "OK" {
		t.Errorf("SET = %s, want OK", got)
	}
	if _, claimed := l.SentAhead(); claimed == 0 {
		t.Errorf("%d messages were sent ahead, none of them was asked for", sent())
	}
}

// TestWriteOutcomeIsUnknownWhenLeaderDiskFails makes the leader's disk fail when its followers already have the
// entry.
func TestWriteOutcomeIsUnknownWhenLeaderDiskFails(t *testing.T) {
	t.Parallel()
	k := startClusterWithStore(t, 3, func(c *Config) {
		c.Log = "memory"
		setRaftTimeouts(c, 2*time.Second)
	}, nil, newBlockingStore)
	lead := k.waitForLeader()
	c := k.dial(lead)
	c.mustReply("OK", "SET", "k", "1")

	h, release := blockLogWrites(k.nodes[lead].srv, errors.New("no space left"))
	defer release()
	done := make(chan string, 1)
	go func() { done <- c.do("SET", "k", "2") }()
	eventually(t, "held write", func() bool { return h.blockedWrites.Load() == 1 })
	release()
	if got := <-done; !strings.HasPrefix(got, "(error) UNKNOWN") {
		t.Errorf("SET = %s, want UNKNOWN: the followers have it", got)
	}
	// Whether or not the next leader commits the entry, all nodes must reach the same state and keep serving.
	var got string
	eventually(t, "read", func() bool { // the old leader may not have stepped down yet
		got = k.dial(k.waitForLeader()).do("GET", "k")
		return !strings.HasPrefix(got, "(error)")
	})
	if got != `"1"` && got != `"2"` {
		t.Errorf("GET = %s, want the old value or the new one", got)
	}
	eventually(t, "write", func() bool { return k.dial(k.waitForLeader()).do("SET", "k", "3") == "OK" })
	eventually(t, "equal state", func() bool {
		var all []string
		for _, n := range k.nodes {
			v := n.srv.groups[0].fsm.newView()
			all = append(all, fmt.Sprintf("%d %x", v.appliedIndex, v.hash()))
			v.release()
		}
		return all[0] == all[1] && all[1] == all[2]
	})
}

func newBlockingStore(s raft.LogStore) raft.LogStore { return &blockingStore{LogStore: s} }

// A blockingStore is a log store whose writes a test can block.
type blockingStore struct {
	raft.LogStore
	mu            sync.Mutex
	gate          chan struct{} // if not nil, writes wait until it is closed
	err           error         // if not nil, blocked writes fail with it when they are released
	blockedWrites atomic.Int64
}

func (s *blockingStore) StoreLogs(logs []*raft.Log) error {
	s.mu.Lock()
	gate, err := s.gate, s.err
	s.mu.Unlock()
	if gate != nil {
		s.blockedWrites.Add(1)
		<-gate
		if err != nil {
			return err
		}
	}
	return s.LogStore.StoreLogs(logs)
}

// block makes writes wait until release is called. They then fail with err, if it is not nil.
func (s *blockingStore) block(err error) (release func()) {
	gate := make(chan struct{})
	s.mu.Lock()
	s.gate, s.err = gate, err
	s.mu.Unlock()
	return sync.OnceFunc(func() {
		s.mu.Lock()
		s.gate = nil
		s.mu.Unlock()
		close(gate)
	})
}
