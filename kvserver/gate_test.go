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
type faultyLink struct {
	peerTransport
	mu               sync.Mutex
	blockedPeers     map[raft.ServerID]bool
	releaseResponses chan struct{} // if not nil, responses are delayed until it is closed
	heldResponses    int
	inFlight         int // messages that the peer has not answered yet
}

// faultyLinks holds the faultyLink of each node, by node id.
type faultyLinks map[string]*faultyLink

func (f faultyLinks) wrap(id string, l peerTransport) peerTransport {
	f[id] = &faultyLink{peerTransport: l, blockedPeers: map[raft.ServerID]bool{}}
	return f[id]
}

// isolate partitions node id from all others, in both directions.
func (f faultyLinks) isolate(id string) {
	for _, from := range sortedKeys(f) {
		for _, to := range sortedKeys(f) {
			if from != to && (from == id || to == id) {
				f[from].setBlocked(raft.ServerID(to), true)
			}
		}
	}
}

func (f faultyLinks) heal() {
	for from := range f {
		for to := range f {
			f[from].setBlocked(raft.ServerID(to), false)
		}
	}
}

func (l *faultyLink) setBlocked(to raft.ServerID, blocked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blockedPeers[to] = blocked
}

// holdResponses delays the responses to all later messages until release is called.
func (l *faultyLink) holdResponses() (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseResponses = make(chan struct{})
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		close(l.releaseResponses)
		l.releaseResponses = nil
	})
}

func (l *faultyLink) heldCount() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heldResponses
}

// isIdle reports whether the peers have answered all messages. The responses may still be held.
func (l *faultyLink) isIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inFlight == 0
}

var errPartitioned = errors.New("cut")

// forward calls send unless the peer is blocked, and delays the response while holdResponses is in effect.
func (l *faultyLink) forward(to raft.ServerID, send func() error) error {
	l.mu.Lock()
	if l.blockedPeers[to] {
		l.mu.Unlock()
		return errPartitioned
	}
	hold := l.releaseResponses
	l.inFlight++
	l.mu.Unlock()

	err := send()

	l.mu.Lock()
	l.inFlight--
	if hold != nil {
		l.heldResponses++
	}
	l.mu.Unlock()

	if hold != nil {
		<-hold
	}
	return err
}

func (l *faultyLink) AppendEntries(
	id raft.ServerID, a raft.ServerAddress, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	return l.forward(id, func() error { return l.peerTransport.AppendEntries(id, a, q, r) })
}

func (l *faultyLink) RequestVote(
	id raft.ServerID, a raft.ServerAddress, q *raft.RequestVoteRequest, r *raft.RequestVoteResponse,
) error {
	return l.forward(id, func() error { return l.peerTransport.RequestVote(id, a, q, r) })
}

func (l *faultyLink) RequestPreVote(
	id raft.ServerID, a raft.ServerAddress, q *raft.RequestPreVoteRequest, r *raft.RequestPreVoteResponse,
) error {
	return l.forward(id, func() error { return l.peerTransport.RequestPreVote(id, a, q, r) })
}

func (l *faultyLink) InstallSnapshot(
	id raft.ServerID, a raft.ServerAddress, q *raft.InstallSnapshotRequest, r *raft.InstallSnapshotResponse, data io.Reader,
) error {
	return l.forward(id, func() error { return l.peerTransport.InstallSnapshot(id, a, q, r, data) })
}

// AppendEntriesPipeline refuses pipelining, so that Raft sends all entries through AppendEntries.
func (l *faultyLink) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// configureCommandTimeout is like configureStableLeader, for a test that waits for a command to time out.
func configureCommandTimeout(c *Config) {
	configureStableLeader(c)
	c.Timeout = Duration(2 * time.Second)
}

// TestDeposedLeaderDoesNotConfirmReadWithOldHeartbeat deposes a leader without its noticing, while responses to its
// earlier messages are still in flight. When they arrive, Raft's own VerifyLeader accepts them as proof of leadership.
func TestDeposedLeaderDoesNotConfirmReadWithOldHeartbeat(t *testing.T) {
	t.Parallel()
	g := faultyLinks{}
	k := startCluster(t, 3, configureCommandTimeout, g.wrap)
	old := k.waitForLeader()
	oldID := k.configs[old].ID
	k.dial(old).mustReply("OK", "SET", "k", "old")

	// The write needed only one follower. The successor gets no vote unless it has that entry too.
	successor := (old + 1) % 3
	eventually(t, "complete log on the successor", func() bool {
		return k.nodes[successor].srv.groups[0].raft.LastIndex() == k.nodes[old].srv.groups[0].raft.LastIndex()
	})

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
	eventually(t, "delivery of the old leader's messages, which would end an election", g[oldID].isIdle)
	if err := k.nodes[successor].srv.groups[0].startElection(); err != nil {
		t.Fatal(err)
	}
	if got := k.waitForLeader(old); got != successor {
		t.Fatalf("node %d leads, want %d", got, successor)
	}
	k.dial(successor).mustReply("OK", "SET", "k", "new")
	if st := k.nodes[old].srv.status(); st.Role != "leader" {
		t.Fatalf("the deposed node is %s, want one that believes to lead", st.Role)
	}

	// A read that begins now must not see the old value.
	arrivedReads := func() uint64 {
		reads := k.nodes[old].srv.groups[0].reads
		reads.mu.Lock()
		defer reads.mu.Unlock()
		return reads.lastSeq
	}
	readsBefore := arrivedReads()
	late := make(chan string, 1)
	lateClient := k.dial(old)
	go func() { late <- lateClient.do("GET", "k") }()
	naive := k.nodes[old].srv.groups[0].raft.VerifyLeader()
	eventually(t, "waiting read", func() bool { return arrivedReads() > readsBefore })
	time.Sleep(20 * time.Millisecond) // give Raft's main loop time to register the VerifyLeader call
	release()

	if err := naive.Error(); err != nil {
		t.Logf("VerifyLeader = %v: this time the naive way would not have been wrong", err)
	} else {
		t.Log("VerifyLeader = nil on the deposed leader: the naive way would have served the old value")
	}
	if got := <-early; got != `"old"` && !isErrorReply(got, "UNAVAIL", "MOVED") {
		t.Errorf("read that began before the write = %s, want the old value or a refusal", got)
	}
	if got := <-late; !isErrorReply(got, "UNAVAIL", "MOVED") {
		t.Errorf("read that began after the write = %s, want a refusal", got)
	}
}

// TestLeaderRefusesReadsDuringShutdown sends a read after the leader has begun to shut down. If the read were queued,
// it would never be answered, and the server would never exit.
func TestLeaderRefusesReadsDuringShutdown(t *testing.T) {
	g := faultyLinks{}
	k := startCluster(t, 3, configureStableLeader, g.wrap)
	leader := k.waitForLeader()
	c := k.dial(leader)
	c.mustReply("OK", "SET", "k", "v")
	k.nodes[leader].srv.groups[0].reads.shutdown()
	if got := c.do("GET", "k"); !isErrorReply(got, "UNAVAIL") {
		t.Errorf("a read after the server began to stop = %s, want a refusal", got)
	}
}

// TestWritesStayQueuedOnceTheProposersContextIsCancelled checks that a proposer whose context has ended takes no write
// from its queue, where the shutdown will refuse it.
func TestWritesStayQueuedOnceTheProposersContextIsCancelled(t *testing.T) {
	s := startCluster(t, 1, configureStableLeader, nil).nodes[0].srv
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	p, c := newProposer(nil, s.cfg, s.codec, nil), &call{ops: make([]op, 1), results: make([]result, 1)}
	p.queue = []pendingOp{{call: c, generation: c.begin(1)}}
	for range 20 { // repeat, because select picks at random between the canceled context and the wake-up
		trySignal(p.wake)
		p.run(canceled)
	}
	if p.queueLength() != 1 {
		t.Error("the write was taken and never proposed")
	}
}

func isErrorReply(reply string, words ...string) bool {
	for _, w := range words {
		if strings.HasPrefix(reply, "(error) "+w) {
			return true
		}
	}
	return false
}

// TestPartitionedLeaderReturnsErrorsAndRedirectsAfterHealing checks the errors that an isolated leader returns, and
// its redirect after the partition heals.
func TestPartitionedLeaderReturnsErrorsAndRedirectsAfterHealing(t *testing.T) {
	t.Parallel()
	g := faultyLinks{}
	k := startCluster(t, 3, func(c *Config) {
		configureStableLeader(c)
		setRaftTimeouts(c, 2*time.Second)
	}, g.wrap)
	old := k.waitForLeader()
	c := k.dial(old)
	c.mustReply("OK", "SET", "k", "1")

	g.isolate(k.configs[old].ID)
	if got := c.do("SET", "k", "2"); !isErrorReply(got, "UNKNOWN leadership lost") {
		t.Errorf("write whose leader lost its quorum = %s, want UNKNOWN", got)
	}
	if got := c.do("SET", "k", "3"); !isErrorReply(got, "UNAVAIL no leader is known") {
		t.Errorf("write to a node that knows no leader = %s, want UNAVAIL", got)
	}
	if got := c.do("GET", "k"); !isErrorReply(got, "UNAVAIL no leader is known") {
		t.Errorf("read from a node that knows no leader = %s, want UNAVAIL", got)
	}
	successor := k.waitForLeader(old)
	c2 := k.dial(successor)
	c2.mustReply(`"1"`, "GET", "k")
	c2.mustReply("OK", "SET", "k", "4")

	g.heal()
	want := movedReply("k", k.configs[successor].Client)
	eventually(t, "redirect from the deposed leader",
		func() bool { return c.do("SET", "k", "5") == want || k.waitForLeader() != successor })
	k.dial(k.waitForLeader()).mustReply(`"4"`, "GET", "k")
}

// TestTimedOutWriteReportsWhetherItMayApply keeps a leader from committing until Config.Timeout has passed. A write
// that was already proposed must get UNKNOWN, and a write that was still queued must get UNAVAIL.
func TestTimedOutWriteReportsWhetherItMayApply(t *testing.T) {
	t.Parallel()
	g := faultyLinks{}
	k := startCluster(t, 3, func(c *Config) {
		configureCommandTimeout(c)
		c.MaxInFlight = 1
	}, g.wrap)
	lead := k.waitForLeader()
	g.isolate(k.configs[lead].ID)
	first, second := make(chan string, 1), make(chan string, 1)
	c1, c2 := k.dial(lead), k.dial(lead)
	go func() { first <- c1.do("SET", "a", "1") }()
	eventually(t, "entry in flight", func() bool {
		p := k.nodes[lead].srv.groups[0].writes
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.inflight) == 1
	})
	go func() { second <- c2.do("SET", "b", "1") }()
	if got := <-first; !isErrorReply(got, "UNKNOWN no answer from a quorum") {
		t.Errorf("write in flight = %s, want UNKNOWN", got)
	}
	if got := <-second; !isErrorReply(got, "UNAVAIL waited") {
		t.Errorf("write in the queue = %s, want UNAVAIL", got)
	}
	g.heal()
	// The write that was in flight can commit now. The write that was refused from the queue must never be applied.
	c := k.dial(k.waitForLeader())
	eventually(t, "first write", func() bool { return c.do("GET", "a") == `"1"` })
	c.mustReply("(nil)", "GET", "b")
	// A connection whose command timed out must still work.
	for i := range 20 {
		c1.mustReply("OK", "SET", "c", fmt.Sprint(i))
		c1.mustReply(fmt.Sprintf("%q", fmt.Sprint(i)), "GET", "c")
	}
}
