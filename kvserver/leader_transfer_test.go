package kvserver

import (
	"context"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A stalledLink blocks AppendEntries to one peer, like a connection to a host that is down.
type stalledLink struct {
	peerTransport
	peer   *atomic.Value // holds the raft.ServerID of the blocked peer
	resume <-chan struct{}
}

func (l stalledLink) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if l.peer.Load() == id {
		<-l.resume
	}
	return l.peerTransport.AppendEntries(id, addr, req, resp)
}

// servesAfterFailedTransfers repeatedly tries to transfer leadership to a peer that is down. Meanwhile it deposes the
// leader and has it elected again. It reports whether that node then accepts writes.
func servesAfterFailedTransfers(t *testing.T, transfer func(context.Context, *group, Peer)) bool {
	const timeout = Duration(200 * time.Millisecond)
	g := faultyLinks{}
	var stalled atomic.Value
	stall, resume := context.WithCancel(t.Context())
	defer resume()
	k := startCluster(t, 3,
		func(c *Config) { c.Log, c.Heartbeat, c.Election, c.Lease = "memory", timeout, timeout, timeout },
		func(id string, l peerTransport) peerTransport {
			return stalledLink{g.wrap(id, l), &stalled, stall.Done()}
		})
	lead := k.waitForLeader()
	leader, down := k.nodes[lead].srv.groups[0], k.configs[lead].Peers[(lead+1)%3]
	stalled.Store(raft.ServerID(down.ID))
	if !k.leadsAndServes(lead, "old") {
		t.Fatal("the node serves nothing before the transfers")
	}
	for range 2 {
		transfer(t.Context(), leader, down)
		time.Sleep(10 * time.Millisecond) // the library cleans up a transfer only after it has returned the result
	}
	g.isolate(k.configs[lead].ID)
	eventually(t, "step down", func() bool { return leader.raft.State() != raft.Leader })
	g.heal()
	resume()
	eventually(t, "second election", func() bool {
		if leader.raft.State() == raft.Follower {
			_ = leader.startElection() // a failed attempt is repeated at the next poll
			time.Sleep(100 * time.Millisecond)
		}
		return leader.raft.State() == raft.Leader
	})
	return k.leadsAndServes(lead, "new")
}

// leadsAndServes reports whether node i writes and reads value within testTimeout. Whenever the node is a follower, it
// starts an election.
func (tc *testCluster) leadsAndServes(i int, value string) bool {
	c, g := tc.dial(i), tc.nodes[i].srv.groups[0]
	for end := time.Now().Add(testTimeout); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if g.raft.State() == raft.Follower {
			_ = g.startElection() // a failed attempt is repeated at the next poll
		}
		if c.do("SET", "k", value) == "OK" && c.do("GET", "k") == `"`+value+`"` {
			return true
		}
	}
	return false
}

func TestAFailedTransferOfLeadershipDoesNotBlockLaterWrites(t *testing.T) {
	t.Parallel()
	if !servesAfterFailedTransfers(t, func(ctx context.Context, g *group, p Peer) {
		if err := g.transferTo(ctx, []Peer{p}); err == nil {
			t.Error("a transfer to a peer that is down succeeded")
		}
	}) {
		t.Error("the node leads again, but serves nothing")
	}
}

// TestAFailedTransferReproducesRaftLibraryBug logs whether a failed leadership transfer by the Raft library blocks
// later writes (hashicorp/raft#696). The result is counted for docs/evidence/track-record.md and does not fail the
// test.
func TestAFailedTransferReproducesRaftLibraryBug(t *testing.T) {
	if os.Getenv("BROWNOUT_BUGS") == "" {
		t.Skip("measures a bug of hashicorp/raft: set BROWNOUT_BUGS=1")
	}
	t.Parallel()
	t.Log("the node serves again:", servesAfterFailedTransfers(t, func(ctx context.Context, g *group, p Peer) {
		_ = awaitFuture(ctx, g.raft.LeadershipTransferToServer(raft.ServerID(p.ID), raft.ServerAddress(p.Raft)))
	}))
}

func TestLeadershipTransferToUnreachablePeerDoesNotInterruptWrites(t *testing.T) {
	t.Parallel()
	g := faultyLinks{}
	k := startCluster(t, 3, configureStableLeader, g.wrap)
	lead := k.waitForLeader()
	down := k.configs[lead].Peers[(lead+1)%3]
	g.isolate(down.ID)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- k.nodes[lead].srv.groups[0].transferTo(ctx, []Peer{down}) }()
	c := k.dial(lead)
	for range 50 {
		c.mustReply("OK", "SET", "k", "v")
	}
	cancel()
	if err := <-ended; err == nil {
		t.Error("a transfer to a peer that is down succeeded")
	}
}
