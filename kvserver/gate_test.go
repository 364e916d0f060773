package kvserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A faultyLink wraps one node's transport. It can fail the node's messages to chosen peers, and delay the responses to
// messages that were delivered.
type gate struct {
	peerLink
	mu               sync.Mutex
	cutOff           map[raft.ServerID]bool
	releaseResponses chan struct{} // if not nil, responses are delayed until it is closed
	heldResponses    int
}

// faultyLinks holds the faultyLink of each node, by node id.
type gates map[string]*gate

func (g gates) wrap(id string, l peerLink) peerLink {
	g[id] = &gate{peerLink: l, cutOff: map[raft.ServerID]bool{}}
	return g[id]
}

// isolate partitions node id from all others, in both directions.
func (g gates) isolate(id string) {
	for _, from := range sortedKeys(g) {
		for _, to := range sortedKeys(g) {
			if from != to && (from == id || to == id) {
				g[from].setCutOff(raft.ServerID(to), true)
			}
		}
	}
}

func (g gates) heal() {
	for from := range g {
		for to := range g {
			g[from].setCutOff(raft.ServerID(to), false)
		}
	}
}

func (g *gate) setCutOff(to raft.ServerID, cut bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cutOff[to] = cut
}

// holdResponses delays the responses to all later messages until release is called.
func (g *gate) holdResponses() (release func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.releaseResponses = make(chan struct{})
	return sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		close(g.releaseResponses)
		g.releaseResponses = nil
	})
}

func (g *gate) heldCount() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.heldResponses
}

var errCut = errors.New("cut")

// forward calls send unless the peer is blocked, and delays the response while holdResponses is in effect.
func (g *gate) forward(to raft.ServerID, send func() error) error {
	g.mu.Lock()
	cut, hold := g.cutOff[to], g.releaseResponses
	g.mu.Unlock()
	if cut {
		return errCut
	}
	err := send()
	if hold != nil {
		g.mu.Lock()
		g.heldResponses++
		g.mu.Unlock()
		<-hold
	}
	return err
}

func (g *gate) AppendEntries(
	id raft.ServerID, a raft.ServerAddress, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	return g.forward(id, func() error { return g.peerLink.AppendEntries(id, a, q, r) })
}

func (g *gate) RequestVote(
	id raft.ServerID, a raft.ServerAddress, q *raft.RequestVoteRequest, r *raft.RequestVoteResponse,
) error {
	return g.forward(id, func() error { return g.peerLink.RequestVote(id, a, q, r) })
}

func (g *gate) RequestPreVote(
	id raft.ServerID, a raft.ServerAddress, q *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse,
) error {
	return g.forward(id, func() error { return g.peerLink.RequestPreVote(id, a, q, r) })
}

func (g *gate) InstallSnapshot(
	id raft.ServerID, a raft.ServerAddress, q *raft.InstallSnapshotRequest, r *raft.InstallSnapshotResponse, data io.Reader,
) error {
	return g.forward(id, func() error { return g.peerLink.InstallSnapshot(id, a, q, r, data) })
}

// AppendEntriesPipeline refuses pipelining, so that Raft sends all entries through AppendEntries.
func (g *gate) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// stableLeaderConfig sets long Raft timeouts, so that an isolated leader stays the leader for the length of a test.
func stableLeaderConfig(c *Config) {
	c.Log = "memory"
	c.Heartbeat, c.Election, c.Lease = Duration(4*time.Second), Duration(4*time.Second), Duration(4*time.Second)
	c.Timeout = Duration(700 * time.Millisecond)
}

// TestReadIsNotServedByAnOldHeartbeat deposes a leader without its noticing, while responses to its earlier messages
// are still in flight. When they arrive, Raft's own VerifyLeader accepts them as proof of leadership.
func TestReadIsNotServedByAnOldHeartbeat(t *testing.T) {
	t.Parallel()
	g := gates{}
	k := startCluster(t, 3, stableLeaderConfig, g.wrap)
	old := k.leader()
	oldID := k.conf[old].ID
	k.dial(old).mustReply("OK", "SET", "k", "old")

	// A read begins while the node is still the leader. Its heartbeats are accepted, but the responses are delayed.
	release := g[oldID].holdResponses()
	defer release()
	early := make(chan string, 1)
	earlyClient := k.dial(old)
	go func() { early <- earlyClient.do("GET", "k") }()
	eventually(t, "held answer from both peers, to reads and to Raft's own messages",
		func() bool { return g[oldID].heldCount() >= 4 })

	// Then the others elect a new leader, which acknowledges a write.
	g.isolate(oldID)
	successor := (old + 1) % 3
	if err := k.nodes[successor].s.groups[0].startElection(); err != nil {
		t.Fatal(err)
	}
	if got := k.leader(old); got != successor {
		t.Fatalf("node %d leads, want %d", got, successor)
	}
	k.dial(successor).mustReply("OK", "SET", "k", "new")
	if st := k.nodes[old].s.status(); st.Role != "leader" {
		t.Fatalf("the deposed node is %s, want one that believes to lead", st.Role)
	}

	// A read that begins now must not see the old value.
	late := make(chan string, 1)
	lateClient := k.dial(old)
	go func() { late <- lateClient.do("GET", "k") }()
	naive := k.nodes[old].s.groups[0].raft.VerifyLeader()
	eventually(t, "waiting read", func() bool {
		f := k.nodes[old].s.groups[0].reads
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.waiting) == 2
	})
	time.Sleep(20 * time.Millisecond) // give Raft's main loop time to register the VerifyLeader call
	release()

	if err := naive.Error(); err != nil {
		t.Logf("VerifyLeader = %v: this time the naive way would not have been wrong", err)
	} else {
		t.Log("VerifyLeader = nil on the deposed leader: the naive way would have served the old value")
	}
	if got := <-early; got != `"old"` && !isError(got, "UNAVAIL", "MOVED") {
		t.Errorf("read that began before the write = %s, want the old value or a refusal", got)
	}
	if got := <-late; !isError(got, "UNAVAIL", "MOVED") {
		t.Errorf("read that began after the write = %s, want a refusal", got)
	}
}

// TestStoppingLeaderRefusesReads sends a read after the leader has begun to shut down. If the read were queued, it
// would never be answered, and the server would never exit.
func TestStoppingLeaderRefusesReads(t *testing.T) {
	g := gates{}
	k := startCluster(t, 3, stableLeaderConfig, g.wrap)
	leader := k.leader()
	c := k.dial(leader)
	c.mustReply("OK", "SET", "k", "v")
	k.nodes[leader].s.groups[0].reads.shutdown()
	if got := c.do("GET", "k"); !isError(got, "UNAVAIL") {
		t.Errorf("a read after the server began to stop = %s, want a refusal", got)
	}
}

// TestCanceledProposerLeavesWritesQueued checks that a proposer whose context has ended takes no write from its queue,
// where the shutdown will refuse it.
func TestCanceledProposerLeavesWritesQueued(t *testing.T) {
	s := startCluster(t, 1, stableLeaderConfig, nil).nodes[0].s
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	p, c := newProposer(nil, s.c, s.codec, nil), &call{ops: make([]op, 1), res: make([]result, 1)}
	p.queue = []pendingOp{{c: c, gen: c.begin(1)}}
	for range 20 { // repeat, because select picks at random between the canceled context and the wake-up
		trySignal(p.wake)
		p.run(canceled)
	}
	if p.queueLength() != 1 {
		t.Error("the write was taken and never proposed")
	}
}

func isError(reply string, words ...string) bool {
	for _, w := range words {
		if strings.HasPrefix(reply, "(error) "+w) {
			return true
		}
	}
	return false
}

// TestRepliesOfPartitionedLeader checks the errors that an isolated leader returns, and its redirect after the
// partition heals.
func TestRepliesOfPartitionedLeader(t *testing.T) {
	t.Parallel()
	g := gates{}
	k := startCluster(t, 3, func(c *Config) {
		c.Log = "memory"
		c.Heartbeat, c.Election, c.Lease = Duration(600*time.Millisecond), Duration(600*time.Millisecond), Duration(300*time.Millisecond)
	}, g.wrap)
	old := k.leader()
	c := k.dial(old)
	c.mustReply("OK", "SET", "k", "1")

	g.isolate(k.conf[old].ID)
	if got := c.do("SET", "k", "2"); !isError(got, "UNKNOWN leadership lost") {
		t.Errorf("write whose leader lost its quorum = %s, want UNKNOWN", got)
	}
	if got := c.do("SET", "k", "3"); !isError(got, "UNAVAIL no leader is known") {
		t.Errorf("write to a node that knows no leader = %s, want UNAVAIL", got)
	}
	if got := c.do("GET", "k"); !isError(got, "UNAVAIL no leader is known") {
		t.Errorf("read from a node that knows no leader = %s, want UNAVAIL", got)
	}
	successor := k.leader(old)
	c2 := k.dial(successor)
	c2.mustReply(`"1"`, "GET", "k")
	c2.mustReply("OK", "SET", "k", "4")

	g.heal()
	want := movedReply("k", k.conf[successor].Client)
	eventually(t, "redirect from the deposed leader",
		func() bool { return c.do("SET", "k", "5") == want || k.leader() != successor })
	k.dial(k.leader()).mustReply(`"4"`, "GET", "k")
}

// TestTimedOutWriteIsUnknownIfProposedAndRefusedIfQueued keeps a leader from committing an entry until Config.Timeout
// has passed.
func TestExpiredWrites(t *testing.T) {
	t.Parallel()
	g := gates{}
	k := startCluster(t, 3, stableLeaderConfig, g.wrap)
	lead := k.leader()
	g.isolate(k.conf[lead].ID)
	first, second := make(chan string, 1), make(chan string, 1)
	c1, c2 := k.dial(lead), k.dial(lead)
	go func() { first <- c1.do("SET", "a", "1") }()
	eventually(t, "entry in flight", func() bool {
		p := k.nodes[lead].s.groups[0].writes
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.inflight) == 1
	})
	go func() { second <- c2.do("SET", "b", "1") }()
	if got := <-first; !isError(got, "UNKNOWN no answer from a quorum") {
		t.Errorf("write in flight = %s, want UNKNOWN", got)
	}
	if got := <-second; !isError(got, "UNAVAIL waited") {
		t.Errorf("write in the queue = %s, want UNAVAIL", got)
	}
	g.heal()
	// The write that was in flight can commit now. The write that was refused from the queue must never be applied.
	c := k.dial(k.leader())
	eventually(t, "first write", func() bool { return c.do("GET", "a") == `"1"` })
	c.mustReply("(nil)", "GET", "b")
	// A connection whose command timed out must still work.
	for i := range 20 {
		c1.mustReply("OK", "SET", "c", fmt.Sprint(i))
		c1.mustReply(fmt.Sprintf("%q", fmt.Sprint(i)), "GET", "c")
	}
}
