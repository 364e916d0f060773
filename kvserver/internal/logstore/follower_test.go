package logstore

import (
	"errors"
	"io"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// noopFSM is a Raft state machine that discards all entries and snapshots.
type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                 { return nil }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (noopFSM) Restore(r io.ReadCloser) error       { return r.Close() }

// A testFollower is node "f" of a three-node cluster. The test acts as its peers "a" and "b".
type testFollower struct {
	t     *testing.T
	raft  *raft.Raft
	peers *raft.InmemTransport
}

func startFollower(t *testing.T, logs raft.LogStore, stable raft.StableStore) testFollower {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "f", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 30*time.Second, 30*time.Second, 20*time.Second
	_, own := raft.NewInmemTransport("f")
	_, peers := raft.NewInmemTransportWithTimeout("a", testTimeout)
	peers.Connect("f", own)
	snaps := raft.NewInmemSnapshotStore()
	all := raft.Configuration{Servers: []raft.Server{
		{ID: "f", Address: "f"},
		{ID: "a", Address: "a"},
		{ID: "b", Address: "b"},
	}}
	if err := raft.BootstrapCluster(conf, logs, stable, snaps, own, all); err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(conf, noopFSM{}, logs, stable, snaps, own)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Shutdown().Error() })
	return testFollower{t, r, peers}
}

func rpcHeaderFrom(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte(id), Addr: []byte(id)}
}

// sendAppendEntries sends the follower an AppendEntries request from leader id, with entries that follow index prev.
func (f testFollower) sendAppendEntries(
	id string, term, prev, prevTerm uint64, logs ...*raft.Log,
) (resp raft.AppendEntriesResponse) {
	req := &raft.AppendEntriesRequest{
		RPCHeader: rpcHeaderFrom(id), Term: term, PrevLogEntry: prev, PrevLogTerm: prevTerm,
		Entries: logs,
	}
	if err := f.peers.AppendEntries("f", "f", req, &resp); err != nil {
		f.t.Error(err)
	}
	return resp
}

// requestVote requests a vote for a candidate whose log ends at index 1.
func (f testFollower) requestVote(id string, term uint64) (resp raft.RequestVoteResponse) {
	req := &raft.RequestVoteRequest{RPCHeader: rpcHeaderFrom(id), Term: term, LastLogIndex: 1, LastLogTerm: 1}
	if err := f.peers.RequestVote("f", "f", req, &resp); err != nil {
		f.t.Error(err)
	}
	return resp
}

// testTimeout is how long a test waits for something that should happen soon.
const testTimeout = 20 * time.Second

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("no %s within %v", what, testTimeout)
		}
	}
}

// A failingBolt is a boltLog whose replace fails while failing is set.
type failingBolt struct {
	*boltLog
	failing atomic.Bool
}

func (b *failingBolt) replace(from uint64, logs []*raft.Log) error {
	if b.failing.Load() {
		return errInjectedIO
	}
	return b.boltLog.replace(from, logs)
}

// TestFollowerRecoversFromDiskFailureWhileReplacingLogEntries makes the disk fail while a follower replaces the entries
// of a deposed leader. The follower must keep the old entries, and accept the new ones once the disk has recovered.
func TestFollowerRecoversFromDiskFailureWhileReplacingLogEntries(t *testing.T) {
	for _, log := range []string{"wal", "bolt"} {
		t.Run(log, func(t *testing.T) {
			var store Store
			var setFailing func(bool)
			if log == "wal" {
				disk := &faultyDisk{}
				disk.heal()
				store = openOnFaultyDisk(t, t.TempDir(), disk)
				setFailing = func(fail bool) {
					if disk.heal(); fail {
						disk.opsLeft.Store(2) // let the first two disk operations succeed
					}
				}
			} else {
				b, err := openBolt(filepath.Join(t.TempDir(), "log.db"))
				if err != nil {
					t.Fatal(err)
				}
				s := &failingBolt{boltLog: b}
				store, setFailing = newDeferredTruncation(s), s.failing.Store
			}
			defer store.Close()
			n := startFollower(t, store, store)
			defer func() { n.raft.Shutdown().Error() }() // stop Raft before its log is closed
			if resp := n.sendAppendEntries("b", 2, 1, 1, makeLogs(2, 10, 2)...); !resp.Success {
				t.Fatalf("entries of term 2: %+v", resp)
			}
			setFailing(true)
			if resp := n.sendAppendEntries("a", 3, 5, 2, makeLogs(6, 7, 3)...); resp.Success {
				t.Fatal("entries were accepted that a sick disk did not take")
			}
			if err := (entryTerms{1, 2, 2, 2, 2, 2, 2, 2, 2, 2}).check(store); err != nil {
				t.Error(err)
			}
			setFailing(false)
			eventually(t, "entries of term 3",
				func() bool { return n.sendAppendEntries("a", 3, 5, 2, makeLogs(6, 7, 3)...).Success })
			if err := (entryTerms{1, 2, 2, 2, 2, 3, 3}).check(store); err != nil {
				t.Error(err)
			}
		})
	}
}
