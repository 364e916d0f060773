package transport

import (
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/logstore"
)

// noopFSM is a Raft state machine that discards all entries and snapshots.
type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any                 { return nil }
func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.New("none") }
func (noopFSM) Restore(r io.ReadCloser) error       { return r.Close() }

// A testFollower is a real Raft node of a three-node cluster that uses this package's transport. The test acts as the
// other two nodes.
type testFollower struct {
	t        *testing.T
	testPeer // the follower's own transport
	raft     *raft.Raft
}

// startFollower starts node "f". Its peers "a" and "b" never reply to it.
func startFollower(t *testing.T, f, a, b testPeer, logs raft.LogStore, stable raft.StableStore) testFollower {
	t.Helper()
	return startFollowerWithSnapshots(t, f, a, b, logs, stable, raft.NewInmemSnapshotStore())
}

func startFollowerWithSnapshots(
	t *testing.T, f, a, b testPeer, logs raft.LogStore, stable raft.StableStore, snaps raft.SnapshotStore,
) testFollower {
	t.Helper()
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "f", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = 30*time.Second, 30*time.Second, 20*time.Second
	old, err := raft.HasExistingState(logs, stable, snaps)
	if err == nil && !old {
		all := raft.Configuration{Servers: []raft.Server{{ID: "f", Address: f.addr}, {ID: "a", Address: a.addr}, {ID: "b", Address: b.addr}}}
		err = raft.BootstrapCluster(conf, logs, stable, snaps, f, all)
	}
	if err != nil {
		t.Fatal(err)
	}
	r, err := raft.NewRaft(conf, noopFSM{}, logs, stable, snaps, f)
	if err != nil {
		t.Fatal(err)
	}
	f.Attach(r)
	t.Cleanup(func() { r.Shutdown().Error() })
	return testFollower{t, f, r}
}

func rpcHeaderFrom(id string, p testPeer) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte(id), Addr: []byte(p.addr)}
}

// sendAppendEntries sends the follower the entries after index prev, as leader id. If prev is 0, it sends a heartbeat.
func (f testFollower) sendAppendEntries(
	id string, p testPeer, term, prev, prevTerm uint64, logs ...*raft.Log,
) (resp raft.AppendEntriesResponse) {
	req := &raft.AppendEntriesRequest{RPCHeader: rpcHeaderFrom(id, p), Term: term, PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: logs}
	if err := p.AppendEntries("f", f.addr, req, &resp); err != nil {
		f.t.Error(err)
	}
	return resp
}

// requestVote requests a vote for a candidate whose log ends at index 1.
func (f testFollower) requestVote(id string, p testPeer, term uint64) (resp raft.RequestVoteResponse) {
	req := &raft.RequestVoteRequest{RPCHeader: rpcHeaderFrom(id, p), Term: term, LastLogIndex: 1, LastLogTerm: 1}
	if err := p.RequestVote("f", f.addr, req, &resp); err != nil {
		f.t.Error(err)
	}
	return resp
}

// A slowStableStore serializes its writes and delays each by latency.
type slowStableStore struct {
	raft.StableStore
	latency time.Duration
	mu      sync.Mutex
}

func (s *slowStableStore) write(f func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	time.Sleep(s.latency)
	return f()
}

func (s *slowStableStore) Set(k, v []byte) error {
	return s.write(func() error { return s.StableStore.Set(k, v) })
}

func (s *slowStableStore) SetUint64(k []byte, v uint64) error {
	return s.write(func() error { return s.StableStore.SetUint64(k, v) })
}

// TestStaleHeartbeatDoesNotLowerTerm sends heartbeats of an older term while a node persists a newer term. It does so
// in two Raft groups of the same node.
func TestStaleHeartbeatDoesNotLowerTerm(t *testing.T) {
	const fsync = 4 * time.Millisecond
	twoGroups := func(c *Config) { c.Groups = 2 }
	f, a, b := newTestPeers(t, twoGroups), newTestPeers(t, twoGroups), newTestPeers(t, twoGroups)
	var nodes [2]testFollower
	for i := range nodes {
		mem := raft.NewInmemStore()
		nodes[i] = startFollower(t, f[i], a[i], b[i], mem, &slowStableStore{StableStore: mem, latency: fsync})
	}
	for round := range uint64(8) {
		older, newer := 3*round+2, 3*round+3
		var all sync.WaitGroup
		for i, n := range nodes {
			all.Go(func() { n.sendAppendEntries("a", a[i], newer, 1, 1) })
			all.Go(func() {
				// each round sends the heartbeat at a different moment of the write
				time.Sleep(time.Duration(round) * fsync / 8)
				n.sendAppendEntries("b", b[i], older, 0, 0)
			})
		}
		all.Wait()
		for i, n := range nodes {
			if term := n.raft.CurrentTerm(); term != newer {
				t.Fatalf("group %d is in term %d after it has heard of %d", i, term, newer)
			}
		}
	}
}

// TestHeartbeatsDoNotWaitForTheDisk checks that a node that is blocked on a log write still replies to its leader's
// heartbeats. A heartbeat that would change its term or leader must wait for the main loop.
func TestHeartbeatsDoNotWaitForTheDisk(t *testing.T) {
	f, a, b := newTestPeer(t, 0), newTestPeer(t, 0), newTestPeer(t, 0)
	mem := raft.NewInmemStore()
	disk := &blockingLogStore{LogStore: mem}
	n := startFollower(t, f, a, b, disk, mem)
	if resp := n.sendAppendEntries("a", a, 2, 0, 0); !resp.Success || !CanStartLease(&resp) {
		t.Fatalf("first heartbeat: %+v, want it accepted by the main loop", resp)
	}
	release := disk.blockWrites(nil)
	defer release()
	written := make(chan raft.AppendEntriesResponse, 1)
	go func() { written <- n.sendAppendEntries("a", a, 2, 1, 1, makeEntries(2, 2)...) }()
	eventually(t, "held write", func() bool { return disk.blockedWrites.Load() == 1 })

	before := time.Now()
	if resp := n.sendAppendEntries("a", a, 2, 0, 0); !resp.Success || resp.Term != 2 || CanStartLease(&resp) {
		t.Errorf("heartbeat during a write: %+v, want it accepted, but no lease", resp)
	}
	newer := make(chan raft.AppendEntriesResponse, 1)
	go func() { newer <- n.sendAppendEntries("b", b, 3, 0, 0) }()
	select {
	case resp := <-newer:
		t.Errorf("heartbeat of a new leader was answered beside the main loop: %+v", resp)
	case <-time.After(20 * time.Millisecond):
	}
	if term := n.raft.CurrentTerm(); term != 2 {
		t.Errorf("term is %d while the main loop is busy, want 2", term)
	}
	release()
	if resp := <-written; !resp.Success {
		t.Errorf("entries: %+v", resp)
	}
	if resp := <-newer; !resp.Success || resp.Term != 3 {
		t.Errorf("heartbeat of the new leader: %+v", resp)
	}
	eventually(t, "contact that the main loop knows of", func() bool { return n.raft.LastContact().After(before) })
}

// TestNodeRefusesVotesForLeaseDurationAfterRestart checks that a restarted node grants no vote while a leader may still
// hold a lease from a heartbeat that the node accepted before the restart.
func TestNodeRefusesVotesForLeaseDurationAfterRestart(t *testing.T) {
	a, b, mem := newTestPeer(t, 0), newTestPeer(t, 0), raft.NewInmemStore()
	start := func(isFirstStart bool, lease time.Duration) testFollower {
		f := newTestPeers(t, func(c *Config) { c.Lease = lease })[0]
		n := startFollower(t, f, a, b, mem, mem)
		f.SetFirstStart(isFirstStart)
		return n
	}

	for _, isFirstStart := range []bool{true, false} {
		n := start(isFirstStart, time.Hour)
		if granted := n.requestVote("a", a, n.raft.CurrentTerm()+1).Granted; granted != isFirstStart {
			t.Errorf("first start %v: vote granted %v", isFirstStart, granted)
		}
		n.raft.Shutdown().Error()
	}

	const lease = 200 * time.Millisecond
	began := time.Now()
	n := start(false, lease)
	term := n.raft.CurrentTerm() + 1
	eventually(t, "vote", func() bool { return n.requestVote("a", a, term).Granted })
	if took := time.Since(began); took < lease {
		t.Errorf("voted %v after a restart, want no vote within %v", took, lease)
	}
}

// TestFollowerCommitsOnlyEntriesThatMatchTheLeader checks that a request does not commit the follower's entries beyond
// its own last entry. A deposed leader may have left those entries.
func TestFollowerCommitsOnlyEntriesThatMatchTheLeader(t *testing.T) {
	f, a, b, mem := newTestPeer(t, 0), newTestPeer(t, 0), newTestPeer(t, 0), raft.NewInmemStore()
	n := startFollower(t, f, a, b, mem, mem)
	n.sendAppendEntries("b", b, 2, 1, 1, makeLogs(2, 10, 2)...)
	req := &raft.AppendEntriesRequest{RPCHeader: rpcHeaderFrom("a", a), Term: 3, PrevLogEntry: 1, PrevLogTerm: 1, Entries: makeLogs(2, 5, 2), LeaderCommitIndex: 100}
	var resp raft.AppendEntriesResponse
	if err := a.AppendEntries("f", f.addr, req, &resp); err != nil || !resp.Success {
		t.Fatal(err, resp)
	}
	if got := n.raft.CommitIndex(); got != 5 {
		t.Errorf("entries up to %d are committed, want 5", got)
	}
}

// TestFollowerResumesAfterSnapshotAndIgnoresOutdatedSnapshot checks that a follower continues from an installed
// snapshot, whatever an earlier leader left in its log, and that a late snapshot does not roll its state back.
func TestFollowerResumesAfterSnapshotAndIgnoresOutdatedSnapshot(t *testing.T) {
	for _, log := range []string{"wal", "bolt"} {
		t.Run(log, func(t *testing.T) {
			dir := t.TempDir()
			store, snaps, err := logstore.Open(logstore.Options{
				Kind: log, Dir: dir, DataDir: dir,
				SegmentBytes: 1 << 20, Times: new(logstore.DiskTimes),
			}, hclog.NewNullLogger())
			logs := logstore.NewCache(store, 512, 1<<20, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			f, a, b := newTestPeer(t, 0), newTestPeer(t, 0), newTestPeer(t, 0)
			n := startFollowerWithSnapshots(t, f, a, b, logs, logstore.NewVoteStore(store), snaps)
			defer func() { n.raft.Shutdown().Error() }() // stop Raft before its log is closed
			n.sendAppendEntries("b", b, 2, 1, 1, makeLogs(2, 10, 2)...)
			install := func() {
				t.Helper()
				members := raft.EncodeConfiguration(n.raft.GetConfiguration().Configuration())
				req := &raft.InstallSnapshotRequest{
					RPCHeader: rpcHeaderFrom("a", a), SnapshotVersion: 1, Term: 3, LastLogIndex: 5, LastLogTerm: 3,
					Configuration: members, ConfigurationIndex: 1, Size: 5,
				}
				var resp raft.InstallSnapshotResponse
				if err := a.InstallSnapshot("f", f.addr, req, &resp, strings.NewReader("state")); err != nil ||
					!resp.Success {
					t.Fatalf("snapshot: %+v, %v", resp, err)
				}
			}
			install()
			if applied := n.raft.AppliedIndex(); applied != 5 {
				t.Fatalf("entries up to %d are applied, want the snapshot's 5", applied)
			}
			req := &raft.AppendEntriesRequest{RPCHeader: rpcHeaderFrom("a", a), Term: 3, PrevLogEntry: 5, PrevLogTerm: 3, Entries: makeLogs(6, 7, 3), LeaderCommitIndex: 7}
			var resp raft.AppendEntriesResponse
			if err := a.AppendEntries("f", f.addr, req, &resp); err != nil || !resp.Success {
				t.Fatalf("entries behind the snapshot: %+v, %v", resp, err)
			}
			eventually(t, "applied entries", func() bool { return n.raft.AppliedIndex() == 7 })
			install()
			if applied, last := n.raft.AppliedIndex(), n.raft.LastIndex(); applied != 7 || last != 7 {
				t.Errorf("after an old snapshot, entries up to %d are applied and %d is the last, want 7 and 7",
					applied, last)
			}
			var l raft.Log
			if err := logs.GetLog(7, &l); err != nil || l.Term != 3 {
				t.Errorf("entry 7 is of term %d, %v", l.Term, err)
			}
		})
	}
}

func makeLogs(from, to, term uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, makeEntries(term, i)...)
	}
	return logs
}
