package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestFollowerCatchesUpAfterAStalledDiskWrite makes a write to a follower's log hang and then fail, like an I/O
// timeout. With the library's transport, the leader may then never send that follower another entry
// (hashicorp/raft#612): its pipeline waits for a free slot, but the goroutine that frees slots exited after the
// follower's rejection. With BROWNOUT_BUGS=1, the test also measures how often that happens.
func TestFollowerCatchesUpAfterAStalledDiskWrite(t *testing.T) {
	tries := 3
	if os.Getenv("BROWNOUT_BUGS") != "" {
		tries = 30
		for _, inFlight := range []int{2, 1} { // 2 is the library's default; 1 disables pipelining
			library := func() (raft.Transport, raft.ServerAddress) {
				tr, err := raft.NewTCPTransportWithConfig("127.0.0.1:0", nil, &raft.NetworkTransportConfig{
					MaxPool: 3, MaxRPCsInFlight: inFlight, Timeout: time.Second, Logger: hclog.NewNullLogger(),
				})
				if err != nil {
					t.Fatal(err)
				}
				return tr, tr.LocalAddr()
			}
			behind := 0
			for range tries {
				if !followerCatchesUpAfterStall(t, library, 5*time.Second) {
					behind++
				}
			}
			t.Logf("the library's transport, MaxRPCsInFlight %d: the follower stayed behind in %d of %d tries",
				inFlight, behind, tries)
		}
	}
	kvTransport := func() (raft.Transport, raft.ServerAddress) { p := newTestPeer(t, time.Second); return p, p.addr }
	for try := range tries {
		if !followerCatchesUpAfterStall(t, kvTransport, testTimeout) {
			t.Fatalf("try %d: the follower stayed behind", try+1)
		}
	}
	t.Logf("kvserver's transport: the follower caught up in all of %d tries", tries)
}

// followerCatchesUpAfterStall reports whether a follower catches up within timeout after one disk stall, while its
// leader keeps writing.
func followerCatchesUpAfterStall(
	t *testing.T, connect func() (raft.Transport, raft.ServerAddress), timeout time.Duration,
) bool {
	t.Helper()
	var nodes [2]*raft.Raft
	var logs [2]*blockingLogStore
	var members raft.Configuration
	// The follower is a non-voter, so the leader commits without it.
	for i, suffrage := range []raft.ServerSuffrage{raft.Voter, raft.Nonvoter} {
		c := raft.DefaultConfig()
		c.LocalID, c.LogOutput = raft.ServerID(fmt.Sprint(i)), io.Discard
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
		tr, addr := connect()
		logs[i] = &blockingLogStore{LogStore: raft.NewInmemStore()}
		r, err := raft.NewRaft(c, new(raft.MockFSM), logs[i], raft.NewInmemStore(), raft.NewDiscardSnapshotStore(), tr)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Shutdown() // do not wait for the shutdown, which never completes on a leader with the bug
		nodes[i], members.Servers = r, append(members.Servers,
			raft.Server{Suffrage: suffrage, ID: c.LocalID, Address: addr})
	}
	leader, follower := nodes[0], nodes[1]
	if err := leader.BootstrapCluster(members).Error(); err != nil {
		t.Fatal(err)
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	writer.Go(func() {
		for tick := time.Tick(time.Millisecond); ctx.Err() == nil; <-tick {
			leader.Apply([]byte("x"), time.Second)
		}
	})
	eventually(t, "entries on the follower", func() bool { return follower.LastIndex() > 20 })
	release := logs[1].blockWrites(errors.New("the disk timed out"))
	defer release()
	eventually(t, "follower that is behind",
		func() bool { return logs[1].blockedWrites.Load() > 0 && leader.LastIndex() > follower.LastIndex()+50 })
	release()
	want, end := leader.LastIndex(), time.Now().Add(timeout)
	for tick := time.Tick(2 * time.Millisecond); follower.LastIndex() < want; {
		if now := <-tick; now.After(end) {
			return false
		}
	}
	return true
}

// A blockingLogStore is a log store whose writes a test can block and fail.
type blockingLogStore struct {
	raft.LogStore
	mu            sync.Mutex
	gate          chan struct{} // if not nil, writes block until it is closed
	err           error         // if not nil, blocked writes fail with this error when they are released
	blockedWrites atomic.Int64
}

func (s *blockingLogStore) StoreLogs(logs []*raft.Log) error {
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

// blockWrites blocks writes until release is called. The blocked writes then fail with err, unless err is nil.
func (s *blockingLogStore) blockWrites(err error) (release func()) {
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
