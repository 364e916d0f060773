package kvserver

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// startHeldCluster starts a cluster whose leader gets no response from its peers until release is called.
func startHeldCluster(t *testing.T, tune func(*Config)) (_ *testCluster, leader int, _ faultyLinks, release func()) {
	t.Helper()
	links := faultyLinks{}
	cluster := startCluster(t, 3, func(c *Config) {
		configureStableLeader(c)
		tune(c)
	}, links.wrap)

	leader = cluster.waitForLeader()
	link := links[cluster.configs[leader].ID]
	release = link.holdResponses()
	t.Cleanup(release)
	eventually(t, "link without earlier messages", link.isIdle)
	return cluster, leader, links, release
}

func TestEntriesInFlightAreBoundedAndKeepTheirOrder(t *testing.T) {
	t.Parallel()
	const numWrites = 6
	for name, tt := range map[string]struct {
		maxInFlight, valueBytes, wantInFlight int
	}{
		"no pipelining":  {1, 1, 1},
		"small commands": {4, 1, 4},
		"large commands": {4, 2 << 10, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, leader, _, release := startHeldCluster(t, func(c *Config) {
				c.MaxInFlight, c.MaxBatch, c.MaxBatchBytes = tt.maxInFlight, 1, 1<<10
			})
			writes, client := cluster.nodes[leader].srv.groups[0].writes, cluster.dial(leader)

			command := appendCommand(nil, "APPEND", "k", strings.Repeat("v", tt.valueBytes))
			if _, err := client.conn.Write([]byte(strings.Repeat(string(command), numWrites))); err != nil {
				t.Fatal(err)
			}
			eventually(t, "full window", func() bool { return writes.numInFlight() >= tt.wantInFlight })
			time.Sleep(30 * time.Millisecond) // gives a wrong proposer the time to go on
			if got := writes.numInFlight(); got != tt.wantInFlight {
				t.Errorf("%d entries are in flight, want %d", got, tt.wantInFlight)
			}

			release()
			for i := 1; i <= numWrites; i++ {
				if got, err := client.readReply(); got != fmt.Sprint("(integer) ", i*tt.valueBytes) {
					t.Errorf("reply %d = %s, %v", i, got, err)
				}
			}
		})
	}
}

func TestHandoverWaitsForEveryEntryInFlight(t *testing.T) {
	t.Parallel()
	cluster, leader, _, release := startHeldCluster(t, func(c *Config) { c.MaxBatch = 1 })
	writes, client := cluster.nodes[leader].srv.groups[0].writes, cluster.dial(leader)
	if _, err := client.conn.Write([]byte("SET a 1\r\nSET b 1\r\nSET c 1\r\n")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "three entries in flight", func() bool { return writes.numInFlight() == 3 })

	impatient, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := writes.suspend(impatient); err == nil {
		t.Fatal("writes were suspended with entries in flight")
	}

	release()
	resume, err := writes.suspend(t.Context())
	if err != nil || writes.committedEntries.Load() != 3 {
		t.Fatalf("suspended after %d of 3 entries: %v", writes.committedEntries.Load(), err)
	}
	other := cluster.dial(leader)
	if got := other.do("SET", "d", "1"); !isErrorReply(got, "UNAVAIL leadership is being transferred") {
		t.Errorf("write during a handover = %s", got)
	}
	resume()
	other.mustReply("OK", "SET", "d", "1")
}

// TestHeartbeatsInFlightConfirmOnlyEarlierReads lets a third read arrive while the heartbeats of two others are in
// flight. Its own heartbeat reaches no peer.
func TestHeartbeatsInFlightConfirmOnlyEarlierReads(t *testing.T) {
	t.Parallel()
	cluster, leader, links, release := startHeldCluster(t, func(*Config) {})
	id, reads := cluster.configs[leader].ID, cluster.nodes[leader].srv.groups[0].reads
	holds := func(condition func() bool) func() bool {
		return func() bool {
			reads.mu.Lock()
			defer reads.mu.Unlock()
			return condition()
		}
	}
	replies := make(chan string, 3)
	startRead := func() {
		client := cluster.dial(leader)
		go func() { replies <- client.do("GET", "k") }()
	}

	// Raft's heartbeats and its replication each stop at their first held response, for each of two peers.
	const heldByRaft, numConfirmed = 4, 2
	for n := 1; n <= numConfirmed; n++ {
		startRead()
		eventually(t, "heartbeat to each peer", holds(func() bool {
			return len(reads.peers[0].window.sentAt) == n && len(reads.peers[1].window.sentAt) == n
		}))
	}
	eventually(t, "held responses", func() bool { return links[id].heldCount() == heldByRaft+2*numConfirmed })

	links.isolate(id)
	startRead()
	eventually(t, "third read", holds(func() bool { return len(reads.waiting) == numConfirmed+1 }))
	release()
	for range numConfirmed {
		if got := <-replies; got != "(nil)" {
			t.Errorf("confirmed read = %s", got)
		}
	}
	if isWaiting := holds(func() bool { return len(reads.waiting) == 1 }); !isWaiting() {
		t.Error("the third read was confirmed by a heartbeat that was sent before it")
	}

	links.heal()
	if got := <-replies; got != "(nil)" {
		t.Errorf("third read after the heal = %s", got)
	}
}
