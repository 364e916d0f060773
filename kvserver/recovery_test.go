package kvserver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

// TestLiveKillingNodesLosesNoAcknowledgedWrite repeatedly kills all nodes, or only the leader, with kill -9 under load,
// and checks that every acknowledged write survives. A killed leader's followers may have entries that were not in its
// own log.
func TestLiveKillingNodesLosesNoAcknowledgedWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts processes and waits for elections")
	}
	for _, tt := range []struct {
		log    string
		leader bool // kill only the leader
	}{{"wal", false}, {"wal", true}, {"bolt", false}, {"bolt", true}} {
		name := "log " + tt.log + ", all nodes"
		if tt.leader {
			name = "log " + tt.log + ", the leader"
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := startProcesses(t, 3, func(c *Config) {
				c.Log = tt.log
				c.Heartbeat, c.Election = Duration(300*time.Millisecond), Duration(300*time.Millisecond)
				c.SnapshotThreshold, c.SnapshotInterval, c.TrailingLogs = 20, Duration(50*time.Millisecond), 10
			})
			rng := rand.New(rand.NewPCG(1, 2))
			acked := map[string]string{}
			round := 0
			for ; round < 4 || len(acked) < 200; round++ {
				if round == 50 {
					t.Fatalf("only %d writes were acknowledged in %d rounds", len(acked), round)
				}
				for key, value := range k.writeUntilKilled(round, 50+rng.IntN(50), tt.leader) {
					acked[key] = value
				}
				for i, cmd := range k.procs {
					if cmd == nil {
						k.startProcess(i)
					}
				}
				k.checkAcked(k.waitForLeaderProcess(), acked)
			}
			for i := range k.procs {
				k.checkAcked(i, acked)
			}
			t.Logf("%d acknowledged writes survived %d kills", len(acked), round)
		})
	}
}

// checkAcked checks that node i has every acknowledged write. It uses linearizable reads on the leader; on a follower
// it waits until the node has caught up.
func (tc *testCluster) checkAcked(i int, acked map[string]string) {
	tc.tb.Helper()
	c := tc.dial(i)
	for _, key := range sortedKeys(acked) {
		got, want := "", fmt.Sprintf("%q", acked[key])
		eventually(tc.tb, "leader that answers, or follower that has caught up", func() bool {
			if got = c.do("GET", key); isErrorReply(got, "UNAVAIL", "MOVED") {
				c.mustReply("OK", "READONLY")
				return false
			}
			return got == want || got != "(nil)"
		})
		if got != want {
			tc.tb.Fatalf("GET %s = %s, want %s", key, got, want)
		}
	}
}

// writeUntilKilled writes from several clients until n writes are acknowledged or the leader refuses one. It then kills
// all nodes or only the leader while the clients still write, and returns the acknowledged writes.
func (tc *testCluster) writeUntilKilled(round, n int, leaderOnly bool) map[string]string {
	lead := tc.waitForLeaderProcess()
	acked := map[string]string{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	writing, requestKill := context.WithCancel(tc.tb.Context())
	defer requestKill()
	for w := range 8 {
		c := tc.dial(lead)
		wg.Go(func() {
			defer requestKill()
			for i := 0; ; i++ {
				key, value := fmt.Sprintf("r%d-w%d-%d", round, w, i), fmt.Sprint(i)
				if _, err := c.conn.Write(appendCommand(nil, "SET", key, value)); err != nil {
					return
				}
				if reply, err := c.readReply(); err != nil || reply != "OK" {
					return
				}
				mu.Lock()
				acked[key] = value
				if len(acked) == n {
					requestKill()
				}
				mu.Unlock()
			}
		})
	}

	<-writing.Done()
	tc.kill(lead)
	for i := 1; i < len(tc.procs) && !leaderOnly; i++ {
		tc.kill((lead + i) % len(tc.procs))
	}
	wg.Wait()
	return acked
}

func TestLaggingFollowerGetsASnapshot(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for hundreds of fsyncs")
	}
	t.Parallel()
	for _, log := range []string{"wal", "bolt"} {
		t.Run("log "+log, func(t *testing.T) {
			k := startCluster(t, 3, func(c *Config) {
				disableTimeouts(c)
				c.Log, c.TrailingLogs = log, 10
			}, nil)
			lead := k.waitForLeader()
			behind := (lead + 1) % 3
			k.stop(behind)
			c := k.dial(lead)
			c.mustReply("(integer) 0", "SESSION", "s")
			for i := range 100 {
				c.mustReply("OK", "SET", fmt.Sprint("k", i%50), fmt.Sprint(i))
			}
			c.mustReply("(integer) 1", "ONCE", "s", "1", "APPEND", "once", "x")
			var ok struct{ OK bool }
			if code := k.callAdmin(lead, "POST", "/snapshot", "", &ok); code != 200 || !ok.OK {
				t.Fatalf("POST /snapshot = %d %+v", code, ok)
			}
			c.mustReply("OK", "SET", "after", "snapshot")

			k.start(behind, nil)
			eventually(t, "equal state", func() bool {
				a, b := k.nodes[lead].srv.groups[0].fsm.newView(), k.nodes[behind].srv.groups[0].fsm.newView()
				defer a.release()
				defer b.release()
				return a.appliedIndex == b.appliedIndex && a.hash() == b.hash()
			})
			if k.nodes[behind].srv.metrics().SnapshotsInstalled == 0 {
				t.Errorf("follower caught up without a snapshot, want one installed")
			}
			// The sessions restored from the snapshot still deduplicate writes.
			if code := k.callAdmin(lead, "POST", "/transfer", fmt.Sprintf(`{"to":%q}`, k.configs[behind].ID),
				&ok); code != 200 {
				t.Fatalf("POST /transfer = %d", code)
			}
			eventually(t, "transfer", func() bool { return k.nodes[behind].srv.status().Readable })
			c = k.dial(behind)
			c.mustReply("(integer) 1", "ONCE", "s", "1", "APPEND", "once", "x")
			c.mustReply(`"x"`, "GET", "once")
			c.mustReply(`"99"`, "GET", "k49")

			k.stop(lead)
			k.start(lead, nil)
			if n := k.nodes[lead].srv.metrics().SnapshotsInstalled; n != 0 {
				t.Errorf("a node that started from its own snapshot reports %d installed snapshots", n)
			}
		})
	}
}

func TestRestartKeepsKeysAndSessions(t *testing.T) {
	t.Parallel()
	for _, log := range []string{"wal", "bolt"} {
		t.Run("log "+log, func(t *testing.T) {
			k := startCluster(t, 3, func(c *Config) {
				disableTimeouts(c)
				c.Log = log
			}, nil)
			lead := k.waitForLeader()
			c := k.dial(lead)
			c.mustReply("OK", "SET", "a", "1")
			c.mustReply("(integer) 0", "SESSION", "s")
			c.mustReply("(integer) 2", "ONCE", "s", "7", "APPEND", "a", "2")
			for i := range k.nodes {
				k.stop(i)
			}
			for i := range k.configs {
				k.start(i, nil)
			}

			c = k.dial(k.electAfterRestart(lead))
			c.mustReply("(integer) 2", "ONCE", "s", "7", "APPEND", "a", "2")
			c.mustReply(`"12"`, "GET", "a")
		})
	}
}

func TestNodeRefusesToStartWithChangedPeerList(t *testing.T) {
	k := startCluster(t, 1, nil, nil)
	k.stop(0)
	c := k.configs[0]
	c.Peers = append(c.Peers, Peer{ID: "n9", Raft: "127.9.9.9:7000", Client: "127.9.9.9:6379"})
	if err := Run(t.Context(), c, t.Output()); err == nil {
		t.Error("a node started with other peers than its cluster has")
	}
}
