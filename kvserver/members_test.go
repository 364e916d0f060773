package kvserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/logstore"
	"brownout/kvserver/slots"
)

// changeMember sends a membership change to a shard's leader, and returns the status and the error's text.
func (tc *testCluster) changeMember(kind string, shard int, p Peer) (int, string) {
	tc.tb.Helper()
	body, _ := json.Marshal(MemberRequest{shard, p})
	var e struct{ Error string }
	return tc.callAdmin(tc.waitForLeaderOf(shard), "POST", "/members/"+kind, string(body), &e), e.Error
}

func (tc *testCluster) mustPost(i int, path, body string) {
	tc.tb.Helper()
	var e struct{ Error string }
	if status := tc.callAdmin(i, "POST", path, body, &e); status != 200 {
		tc.tb.Fatalf("POST %s %s: %d %s", path, body, status, e.Error)
	}
}

// A flakyLog fails the first attempt to store each membership change.
type flakyLog struct {
	raft.LogStore
	lastFailedIndex *atomic.Uint64
}

func (l flakyLog) StoreLogs(logs []*raft.Log) error {
	if e := logs[0]; e.Type == raft.LogConfiguration && e.Index > 1 && l.lastFailedIndex.Swap(e.Index) != e.Index {
		return errors.New("disk error")
	}
	return l.LogStore.StoreLogs(logs)
}

// IsMonotonic implements [raft.MonotonicLogStore]. Without it, Raft keeps a follower's old entries when it installs a
// snapshot, and the gap after them stops the next start.
func (l flakyLog) IsMonotonic() bool { return logstore.IsMonotonic(l.LogStore) }

// TestMemberCanBeReplacedAndChangeSurvivesRestart adds an empty node after a compaction, removes the first leader,
// and restarts the other nodes.
func TestMemberCanBeReplacedAndChangeSurvivesRestart(t *testing.T) {
	t.Parallel()
	const shards = 2
	conf := newTestConfigs(t, 4, func(c *Config) {
		c.Shards, c.Log, c.Kick = shards, "bolt", true
		setRaftTimeouts(c, 2*time.Second)
	})
	all := conf[0].Peers
	for i := range 3 {
		conf[i].Peers = all[:3]
	}
	conf[3].Join = true
	k := &testCluster{tb: t, configs: conf, nodes: make([]*testNode, 4)}
	k.wrapStore = func(s raft.LogStore) raft.LogStore { return flakyLog{s, new(atomic.Uint64)} }
	k.startAll(nil)
	keys := make([]string, shards)
	for i := 0; slices.Contains(keys, ""); i++ {
		keys[slots.ShardOf(fmt.Sprint(i), shards)] = fmt.Sprint(i)
	}
	for shard, key := range keys {
		k.dial(k.waitForLeaderOf(shard)).mustReply("OK", "SET", key, "v")
	}
	if got := k.dial(3).do("GET", keys[0]); !isErrorReply(got, "MOVED") {
		t.Errorf("a node that has not joined replies %s, want a redirect", got)
	}

	var before, after Storage
	k.callAdmin(0, "GET", "/storage", "", &before)
	k.mustPost(0, "/compact", "")
	k.mustPost(0, "/defragment", "")
	k.callAdmin(0, "GET", "/storage", "", &after)
	if after.SnapshotIndex <= before.SnapshotIndex || after.FirstIndex <= before.FirstIndex ||
		(after.FileInode != 0 && after.FileInode == before.FileInode) {
		t.Errorf("storage went from %+v to %+v, want a snapshot, a shorter log and a new file", before, after)
	}

	for _, tt := range []struct {
		kind   string
		peer   Peer
		status int
		want   string
	}{
		{"add", Peer{}, 400, "id is missing"},
		{"add", Peer{"n5", "nowhere", all[3].Client}, 400, "host:port"},
		{"add", Peer{"n5", all[1].Raft, all[3].Client}, 400, "n2 is a member"},
		{"add", Peer{"n5", all[3].Raft + "1", all[3].Client}, 409, "must run"},
		{"remove", all[k.waitForLeaderOf(0)], 409, "transfer the leadership first"},
		{"remove", Peer{ID: "n5"}, 200, ""},
	} {
		if status, why := k.changeMember(tt.kind, 0, tt.peer); status != tt.status || !strings.Contains(why, tt.want) {
			t.Errorf("%s %v: %d %s, want %d %s", tt.kind, tt.peer, status, why, tt.status, tt.want)
		}
	}

	for shard := range keys {
		k.mustPost(k.waitForLeaderOf(shard), "/compact", "")
	}
	for shard, key := range keys {
		for range 2 { // a repeated request succeeds
			if status, why := k.changeMember("add", shard, all[3]); status != 200 {
				t.Fatal(status, why)
			}
		}
		k.mustPost(k.waitForLeaderOf(shard), "/transfer", fmt.Sprintf(`{"shard":%d,"to":"n4"}`, shard))
		if status, why := k.changeMember("remove", shard, all[0]); status != 200 {
			t.Fatal(status, why)
		}
		k.dial(3).mustReply(`"v"`, "GET", key)
		want := movedReply(key, all[3].Client)
		for i := range 3 {
			c := k.dial(i)
			eventually(t, "redirect to the new node", func() bool { return c.do("GET", key) == want })
		}
	}

	if n := k.nodes[3].srv.metrics().SnapshotsInstalled; n < shards {
		t.Errorf("the new member installed %d snapshots, want one for each of %d shards", n, shards)
	}

	k.mustPost(1, "/compact", "") // after this, n2 has the new membership in a snapshot, and n3 has it in its log
	for i := range 4 {
		k.stop(i)
	}
	for i := 1; i < 4; i++ {
		k.start(i, nil)
		eventually(t, "new membership", func() bool { return slices.Equal(k.nodes[i].srv.status().Peers, all[1:]) })
	}
	for shard, key := range keys {
		k.dial(k.waitForLeaderOf(shard)).mustReply(`"v"`, "GET", key)
	}
}

func TestReadQuorumFollowsMembershipChanges(t *testing.T) {
	f := &readConfirmer{cfg: Config{ID: "n1"}}
	f.setVoters([]Peer{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}})
	c := &call{results: make([]result, 1)}
	f.waiting, f.waitingSeqs, f.lastSeq = []pendingOp{{call: c, generation: c.begin(1)}}, []uint64{1}, 1
	f.peers[0].confirmedSeq = 1
	f.setVoters([]Peer{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4"}})
	f.setVoters([]Peer{{ID: "n1"}, {ID: "n3"}, {ID: "n4"}})
	if c.finished.Load() {
		t.Fatal("the read was confirmed by half of the members, or by a removed one")
	}
	f.peers[1].confirmedSeq = 1
	if f.releaseConfirmed(); !c.finished.Load() {
		t.Error("the added member does not confirm reads")
	}
}
