package kvserver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/kvserver/internal/transport"
	"brownout/kvserver/slots"
)

// movedReply returns the redirect for a key, formatted as testClient returns it.
func movedReply(key, addr string) string {
	return fmt.Sprintf("(error) MOVED %d %s", slots.Of(key), addr)
}

// mustRedirect requires that the node redirects a read of key to addr. The node may need time to learn of that leader,
// since a quorum can elect one without it, but it must not serve the read meanwhile.
func (c *testClient) mustRedirect(key, addr string) {
	c.tb.Helper()
	eventually(c.tb, "a redirect to "+addr, func() bool {
		got := c.do("GET", key)
		if !isErrorReply(got, "UNAVAIL", "MOVED") {
			c.tb.Fatalf("GET %s = %s, want a redirect to %s", key, got, addr)
		}
		return got == movedReply(key, addr)
	})
}

// startShardedCluster starts a cluster with several shards, each led by its preferred first leader.
func startShardedCluster(t *testing.T, nodes, shards int, tune func(*Config)) *testCluster {
	t.Helper()
	k := startCluster(t, nodes, func(c *Config) {
		// With one shard only one node may start the first election, or the nodes would depose each other.
		c.Shards, c.Kick = shards, c.Kick || shards > 1
		if tune != nil {
			tune(c)
		}
	}, nil)
	for shard := range shards {
		lead := k.waitForLeaderOf(shard)
		eventually(t, "nodes that know the leader", func() bool {
			for _, n := range k.nodes {
				if p, _ := n.srv.groups[shard].leader(); p.ID != k.configs[lead].ID {
					return false
				}
			}
			return true
		})
	}
	return k
}

// waitForLeaderOf waits until a node is the leader of a shard and can serve its reads, and returns that node's index.
func (tc *testCluster) waitForLeaderOf(shard int) (node int) {
	tc.tb.Helper()
	eventually(tc.tb, fmt.Sprint("leader of shard ", shard), func() bool {
		for i, n := range tc.nodes {
			if n != nil && n.srv.groups[shard].status().Readable {
				node = i
				return true
			}
		}
		return false
	})
	return node
}

// keyInShard returns the ith key of the form kN that maps to the given shard.
func keyInShard(shard, shards, i int) string {
	for n := 0; ; n++ {
		key := fmt.Sprint("k", n)
		if slots.ShardOf(key, shards) == shard {
			if i--; i < 0 {
				return key
			}
		}
	}
}

func TestShardedClusterRoutesKeysToTheirShardLeaders(t *testing.T) {
	t.Parallel()
	const shards = 4
	k := startShardedCluster(t, 3, shards, disableTimeouts)
	var at [shards]int
	t.Run("leaders are spread over the nodes", func(t *testing.T) {
		for shard := range shards {
			if at[shard] = k.waitForLeaderOf(shard); at[shard] != shard%3 {
				t.Errorf("shard %d is led by node %d, want %d", shard, at[shard], shard%3)
			}
		}
	})
	clients := []*testClient{k.dial(0), k.dial(1), k.dial(2)}
	t.Run("each node serves the keys of its shards and redirects the others", func(t *testing.T) {
		for i := range 60 {
			key := fmt.Sprint("k", i)
			lead := at[slots.ShardOf(key, shards)]
			for node, c := range clients {
				want := "OK"
				if node != lead {
					c.mustRedirect(key, k.configs[lead].Client)
					want = movedReply(key, k.configs[lead].Client)
				}
				c.mustReply(want, "SET", key, "v"+key)
			}
			clients[lead].mustReply(fmt.Sprintf("%q", "v"+key), "GET", key)
		}
	})
	t.Run("a pipeline over shards is answered in order", func(t *testing.T) {
		mine, second, foreign := keyInShard(0, shards, 0), keyInShard(3, shards, 0), keyInShard(1, shards, 0)
		got := clients[0].pipeline([]string{"SET", mine, "1"}, []string{"SET", second, "2"}, []string{"GET", mine},
			[]string{"GET", foreign},
			[]string{"PING"}, []string{"GET", second}, []string{"SET", mine, "3"}, []string{"GET", second},
			[]string{"GET", mine})
		want := []string{"OK", "OK", `"1"`, movedReply(foreign, k.configs[1].Client), "PONG", `"2"`, "OK", `"2"`, `"3"`}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("pipeline = %v, want %v", got, want)
		}
	})
	t.Run("random pipelines over shards behave like sequential commands", func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 0))
		keys := []string{keyInShard(0, shards, 50), keyInShard(0, shards, 51), keyInShard(3, shards, 50), keyInShard(3, shards, 51)}
		state := map[string]string{}
		show := func(key string) string {
			if v, ok := state[key]; ok {
				return fmt.Sprintf("%q", v)
			}
			return "(nil)"
		}
		for range 100 {
			var commands [][]string
			var want []string
			for range 1 + rng.IntN(30) {
				key, value := keys[rng.IntN(len(keys))], fmt.Sprint(rng.IntN(1000))
				switch rng.IntN(7) {
				case 0:
					commands, want = append(commands, []string{"SET", key, value}), append(want, "OK")
					state[key] = value
				case 1:
					state[key] += value
					commands, want = append(commands, []string{"APPEND", key, value}), append(want,
						fmt.Sprintf("(integer) %d", len(state[key])))
				case 2:
					_, there := state[key]
					commands, want = append(commands, []string{"DEL", key}), append(want,
						map[bool]string{true: "(integer) 1", false: "(integer) 0"}[there])
					delete(state, key)
				case 3:
					commands, want = append(commands, []string{"PING", value}), append(want, fmt.Sprintf("%q", value))
				default:
					commands, want = append(commands, []string{"GET", key}), append(want, show(key))
				}
			}
			if got := clients[0].pipeline(commands...); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("pipeline %q\n = %v\nwant %v", commands, got, want)
			}
		}
		for _, key := range keys {
			clients[0].do("DEL", key)
		}
	})
	t.Run("commands with several keys", func(t *testing.T) {
		a, b, other := keyInShard(0, shards, 0), keyInShard(0, shards, 1), keyInShard(3, shards, 0)
		clients[0].mustReply("OK", "MSET", a, "1", b, "2")
		clients[0].mustReply(`["1" "2"]`, "MGET", a, b)
		for _, cmd := range [][]string{{"MSET", a, "1", other, "2"}, {"MGET", a, other}, {"DEL", a, other}, {"EXISTS", other, a}, {"ONCE", a, "1", "SET", other, "v"}} {
			clients[0].mustReply("(error) "+replyCrossSlot, cmd...)
		}
		clients[0].mustReply("(integer) 0", "SESSION", "{"+a+"}s")
		clients[0].mustReply("OK", "ONCE", "{"+a+"}s", "1", "SET", a, "once")
	})
	t.Run("DBSIZE counts only the shards that a node leads", func(t *testing.T) {
		want := [3]int{}
		for i := range 60 {
			want[at[slots.ShardOf(fmt.Sprint("k", i), shards)]]++
		}
		for node, c := range clients {
			c.mustReply(fmt.Sprint("(integer) ", want[node]), "DBSIZE")
		}
	})
	t.Run("replicas agree shard by shard", func(t *testing.T) {
		eventually(t, "equal state", func() bool {
			var all [3]StateHash
			for i := range all {
				k.callAdmin(i, "GET", "/statehash", "", &all[i])
			}
			return len(all[0].Shards) == shards && fmt.Sprint(all[0]) == fmt.Sprint(all[1]) &&
				fmt.Sprint(all[1]) == fmt.Sprint(all[2])
		})
	})
	t.Run("one connection to a peer carries the messages of all shards", func(t *testing.T) {
		l := k.nodes[0].srv.groups[0].trans.peerTransport.(*transport.Group)
		// Each of the two peers has two connections in each direction. The node may also count both ends of a
		// connection to itself, which startElection opens.
		if n := l.NumConns(); n > 2*2*2+2 {
			t.Errorf("%d connections, want at most 10", n)
		}
	})
}

// TestLiveOnlyShardsOfStoppedNodeChangeLeader stops a node. The shards that it led must elect other leaders, and the
// other shards must keep theirs.
func TestLiveOnlyShardsOfStoppedNodeChangeLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for elections")
	}
	t.Parallel()
	const shards = 4
	k := startShardedCluster(t, 3, shards, func(c *Config) {
		setRaftTimeouts(c, 2*time.Second)
		c.SnapshotThreshold, c.SnapshotInterval, c.TrailingLogs = 50, Duration(50*time.Millisecond), 10
	})
	for shard := range shards {
		c := k.dial(k.waitForLeaderOf(shard))
		for i := range 20 {
			c.mustReply("OK", "SET", keyInShard(shard, shards, i), "before")
		}
	}
	terms := map[int]uint64{1: k.nodes[1].srv.groups[1].raft.CurrentTerm(), 2: k.nodes[2].srv.groups[2].raft.CurrentTerm()}
	k.stop(0)
	write := func(value string) {
		t.Helper()
		for shard := range shards {
			lead := k.waitForLeaderOf(shard)
			c := k.dial(lead)
			for i := range 40 {
				c.mustReply("OK", "SET", keyInShard(shard, shards, i), value)
			}
			for range 15 { // together with the 40 writes above, this triggers a snapshot
				c.mustReply("(integer) 1", "DEL", keyInShard(shard, shards, 0))
				c.mustReply("OK", "SET", keyInShard(shard, shards, 0), value)
			}
		}
	}
	write("meanwhile")
	for shard, term := range terms {
		if lead := k.waitForLeaderOf(shard); lead != shard ||
			k.nodes[lead].srv.groups[shard].raft.CurrentTerm() != term {
			t.Errorf("shard %d has another leader or term since a node that did not lead it stopped", shard)
		}
	}
	eventually(t, "snapshot of each shard", func() bool {
		for shard := range shards {
			if k.nodes[1].srv.groups[shard].status().Snapshot == 0 {
				return false
			}
		}
		return true
	})

	k.start(0, nil)
	eventually(t, "node that caught up", func() bool {
		var a, b StateHash
		k.callAdmin(0, "GET", "/statehash", "", &a)
		k.callAdmin(1, "GET", "/statehash", "", &b)
		return fmt.Sprint(a) == fmt.Sprint(b)
	})
	for i := range 3 {
		k.stop(i)
	}
	for i := range 3 {
		k.start(i, nil)
	}
	for shard := range shards {
		c := k.dial(k.waitForLeaderOf(shard))
		for i := range 40 {
			c.mustReply(`"meanwhile"`, "GET", keyInShard(shard, shards, i))
		}
	}
}

// TestBlockedShardDoesNotDelayWritesToOtherShard blocks the log of one shard on both of its followers. Writes to the
// other shard must still succeed.
func TestBlockedShardDoesNotDelayWritesToOtherShard(t *testing.T) {
	k := startClusterWithStore(t, 3, func(c *Config) {
		configureStableLeader(c)
		c.Shards = 2
		c.Kick = true
	}, nil, newBlockingStore)
	if k.waitForLeaderOf(0) != 0 || k.waitForLeaderOf(1) != 1 {
		t.Fatal("leaders are not where they should be")
	}
	var release []func()
	for _, n := range []int{1, 2} {
		h := k.nodes[n].srv.groups[0].store.meteredLog.LogStore.(*blockingStore)
		h.mu.Lock()
		gate := make(chan struct{})
		h.gate = gate
		h.mu.Unlock()
		release = append(release, func() {
			h.mu.Lock()
			h.gate = nil
			h.mu.Unlock()
			close(gate)
		})
	}
	done := make(chan string, 1)
	blocked := k.dial(0)
	go func() { done <- blocked.do("SET", keyInShard(0, 2, 0), "v") }()
	c := k.dial(1)
	for i := range 10 {
		c.mustReply("OK", "SET", keyInShard(1, 2, i), "v")
		c.mustReply(`"v"`, "GET", keyInShard(1, 2, i))
	}
	if len(done) > 0 {
		t.Error("the write was answered while its shard's followers could not store it")
	}
	for _, r := range release {
		r()
	}
	if got := <-done; got != "OK" {
		t.Errorf("write after the disks were released = %s, want OK", got)
	}
}

func TestShardCountCannotChangeAfterFirstStart(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ before, after int }{{1, 2}, {2, 1}, {3, 4}} {
		conf := newTestConfigs(t, 1, func(c *Config) { c.Shards = tt.before })[0]
		run := func(shards int) error {
			c := conf
			c.Shards, c.SegmentBytes = shards, 0
			c, err := c.withDefaults()
			if err != nil {
				t.Fatal(err)
			}
			s, err := openServer(c, os.Stderr, testHooks{})
			if err != nil {
				return err
			}
			ctx, stop := context.WithCancel(t.Context())
			stop()
			return s.run(ctx)
		}
		if err := run(tt.before); err != nil {
			t.Fatal(err)
		}
		if err := run(tt.after); err == nil ||
			!strings.Contains(err.Error(), fmt.Sprintf("shards: configured as %d, but", tt.after)) {
			t.Errorf("start with %d shards after %d = %v, want a refusal", tt.after, tt.before, err)
		}
		if err := run(tt.before); err != nil {
			t.Errorf("start with %d shards as before = %v", tt.before, err)
		}
		if tt.before > 1 {
			if _, err := os.Stat(filepath.Join(conf.Dir, fmt.Sprint("shards-", tt.before), "0", "wal")); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestLiveClusterCommandListsShardsThatHaveNoLeader checks that CLUSTER reports shards that have no leader. Otherwise a
// client would not find them until its next topology refresh.
func TestLiveClusterCommandListsShardsThatHaveNoLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for election timeouts")
	}
	t.Parallel()
	for _, shards := range []int{1, 2} {
		k := startShardedCluster(t, 3, shards, func(c *Config) { c.Log = "memory" })
		k.stop(0)
		k.stop(1)
		c := k.dial(2)
		eventually(t, "node that knows no leader", func() bool { return k.nodes[2].srv.front.knowsNoLeader() })
		all, me := c.do("CLUSTER", "SLOTS"), redisNodeID("n3")
		for i := range shards {
			first, last := slots.Range(i, shards)
			host, _, _ := strings.Cut(k.configs[2].Client, ":")
			if want := fmt.Sprintf("[(integer) %d (integer) %d [%q (integer) 6379 %q] ", first, last, host,
				me); !strings.Contains(all, want) {
				t.Errorf("CLUSTER SLOTS of %d shards without a leader is %s, want %s in it", shards, all, want)
			}
		}
		if got := c.do("CLUSTER", "NODES"); strings.Count(got, "master") != 1 ||
			!strings.Contains(got, "myself,master - 0 0 3 connected 0-") {
			t.Errorf("CLUSTER NODES without a leader is %s, want this node to have all slots", got)
		}
		if got := c.do("CLUSTER", "SHARDS"); strings.Count(got, `"role" "master"`) != shards {
			t.Errorf("CLUSTER SHARDS without a leader is %s, want a master of each shard", got)
		}
	}
}

// knowsNoLeader reports whether the node knows the leader of none of its shards.
func (f *frontEnd) knowsNoLeader() bool {
	return !slices.ContainsFunc(f.groups, func(g *group) bool { _, known := g.leader(); return known })
}

func TestRedisClusterCommandsDescribeSlotsAndNodes(t *testing.T) {
	k := startShardedCluster(t, 3, 2, configureStableLeader)
	host := func(i int) string { h, _, _ := strings.Cut(k.configs[i].Client, ":"); return h }
	member := func(i int) string {
		return fmt.Sprintf("[%q (integer) 6379 %q]", host(i), redisNodeID(k.configs[i].ID))
	}
	c := k.dial(2)
	eventually(t, "node that knows all leaders",
		func() bool { return strings.Contains(c.do("CLUSTER", "INFO"), "cluster_state:ok") })
	c.mustReply(fmt.Sprintf("[[(integer) 0 (integer) 8191 %s %s %s] [(integer) 8192 (integer) 16383 %s %s %s]]",
		member(0), member(1), member(2), member(1), member(0), member(2)), "CLUSTER", "SLOTS")
	c.mustReply("(integer) 12182", "CLUSTER", "KEYSLOT", "foo")
	c.mustReply(fmt.Sprintf("%q", redisNodeID("n3")), "CLUSTER", "MYID")
	c.mustReply("(error) ERR unknown subcommand or wrong number of arguments for 'cluster' command", "CLUSTER", "MEET")
	var lines []string
	for i, rest := range []string{"master - 0 0 1 connected 0-8191", "master - 0 0 2 connected 8192-16383", "myself,slave " + redisNodeID("n1") + " 0 0 3 connected"} {
		lines = append(lines, fmt.Sprintf("%s %s:6379@7000 %s\n", redisNodeID(k.configs[i].ID), host(i), rest))
	}
	c.mustReply(fmt.Sprintf("%q", strings.Join(lines, "")), "CLUSTER", "NODES")
	commands := c.do("COMMAND")
	for _, want := range []string{
		`["mset" (integer) -3 [write] (integer) 1 (integer) -1 (integer) 2 [] [] [] []]`,
		`["get" (integer) 2 [readonly] (integer) 1 (integer) 1 (integer) 1 [] [] [] []]`,
		`["set" (integer) -3 [write] (integer) 1 (integer) 1 (integer) 1 [] [] [] []]`,
		`["del" (integer) -2 [write] (integer) 1 (integer) -1 (integer) 1 [] [] [] []]`,
		`["ping" (integer) -1 [] (integer) 0 (integer) 0 (integer) 0 [] [] [] []]`,
	} {
		if !strings.Contains(commands, want) {
			t.Errorf("COMMAND = %s, want %s in it", commands, want)
		}
	}
	got := c.do("CLUSTER", "SHARDS")
	for _, want := range []string{`["slots" [(integer) 8192 (integer) 16383] "nodes"`, `"role" "master"`, `"health" "online"`} {
		if !strings.Contains(got, want) {
			t.Errorf("CLUSTER SHARDS = %s, want %s in it", got, want)
		}
	}
}
