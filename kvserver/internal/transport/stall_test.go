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

// TestFollowerCatchesUpAfterAStall has a write to a follower's log hang and then fail, as behind a
// time-out. With the library's transport the leader may then never send it an entry again
// (hashicorp/raft#612): its pipeline waits for room, and what would make room has ended with the refusal.
// BROWNOUT_BUGS=1 also measures how often that happens.
func TestFollowerCatchesUpAfterAStall(t *testing.T) {
	tries := 3
	if os.Getenv("BROWNOUT_BUGS") != "" {
		tries = 30
		for _, inFlight := range []int{2, 1} { // the library's default; no pipeline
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
				if !catchesUp(t, library, 5*time.Second) {
					behind++
				}
			}
			t.Logf("the library's transport, MaxRPCsInFlight %d: the follower stayed behind in %d of %d tries", inFlight, behind, tries)
		}
	}
	ours := func() (raft.Transport, raft.ServerAddress) { p := newPeer(t, time.Second); return p, p.addr }
	for try := range tries {
		if !catchesUp(t, ours, patience) {
			t.Fatalf("try %d: the follower stayed behind", try+1)
		}
	}
	t.Logf("kvserver's transport: the follower caught up in all of %d tries", tries)
}

// catchesUp reports whether a follower gets entries again after one stall, while its leader writes on.
func catchesUp(t *testing.T, connect func() (raft.Transport, raft.ServerAddress), within time.Duration) bool {
	t.Helper()
	var nodes [2]*raft.Raft
	var logs [2]*heldStore
	var members raft.Configuration
	for i, suffrage := range []raft.ServerSuffrage{raft.Voter, raft.Nonvoter} { // the leader needs no other
		c := raft.DefaultConfig()
		c.LocalID, c.LogOutput = raft.ServerID(fmt.Sprint(i)), io.Discard
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = 50*time.Millisecond, 50*time.Millisecond, 50*time.Millisecond
		tr, addr := connect()
		logs[i] = &heldStore{LogStore: raft.NewInmemStore()}
		r, err := raft.NewRaft(c, new(raft.MockFSM), logs[i], raft.NewInmemStore(), raft.NewDiscardSnapshotStore(), tr)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Shutdown() // not waited for: a leader with the bug never ends
		nodes[i], members.Servers = r, append(members.Servers, raft.Server{Suffrage: suffrage, ID: c.LocalID, Address: addr})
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
	release := logs[1].hold(errors.New("the disk timed out"))
	defer release()
	eventually(t, "follower that is behind", func() bool { return logs[1].held.Load() > 0 && leader.LastIndex() > follower.LastIndex()+50 })
	release()
	want, end := leader.LastIndex(), time.Now().Add(within)
	for tick := time.Tick(2 * time.Millisecond); follower.LastIndex() < want; {
		if now := <-tick; now.After(end) {
			return false
		}
	}
	return true
}

// A heldStore lets a test decide when a node's log is written.
type heldStore struct {
	raft.LogStore
	mu   sync.Mutex
	gate chan struct{} // not nil: writes wait until it is closed
	err  error         // and then fail with this
	held atomic.Int64
}

func (h *heldStore) StoreLogs(logs []*raft.Log) error {
	h.mu.Lock()
	gate, err := h.gate, h.err
	h.mu.Unlock()
	if gate != nil {
		h.held.Add(1)
		<-gate
		if err != nil {
			return err
		}
	}
	return h.LogStore.StoreLogs(logs)
}

// hold makes writes wait. The release may make them fail.
func (h *heldStore) hold(err error) (release func()) {
	gate := make(chan struct{})
	h.mu.Lock()
	h.gate, h.err = gate, err
	h.mu.Unlock()
	return sync.OnceFunc(func() {
		h.mu.Lock()
		h.gate = nil
		h.mu.Unlock()
		close(gate)
	})
}
