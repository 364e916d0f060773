package kvserver

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

// A link is what Raft's network transport can do, and a little more.
type link interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
	// SendAhead sends a leader's new entries before they are in its own log, where that is of use.
	SendAhead(logs []*raft.Log, commit uint64)
	// SentAhead counts the messages sent that way, and those whose answers Raft has asked for since.
	SentAhead() (sent, claimed uint64)
	// Attach lets heartbeats that change nothing be answered beside the main loop of r.
	Attach(r *raft.Raft)
	// SetFirstStart says whether this is the group's very first start on this node.
	SetFirstStart(fresh bool)

	HandOver(addr raft.ServerAddress, req *transport.HandOverRequest) error
	Mute(term uint64)
	PausedUntil() time.Time
	Health(addr raft.ServerAddress, probe transport.Probe) (transport.Health, error)
}

// A meteredTransport is the link to the peers, seen from outside: it counts, and it
// reports when a message was sent that a peer has accepted since.
type meteredTransport struct {
	link
	accepted func(peer raft.ServerID, term uint64, sent time.Time) // set before Raft starts

	rpcs, failed atomic.Uint64
	rtt          histogram
}

// AppendEntries implements [raft.Transport].
func (t *meteredTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	sent := time.Now()
	err := t.link.AppendEntries(id, addr, req, resp)
	t.rpcs.Add(1)
	if err != nil {
		t.failed.Add(1)
		return err
	}
	t.rtt.record(time.Since(sent))
	if transport.BeginsLease(resp) && resp.Term == req.Term {
		t.accepted(id, req.Term, sent)
	}
	return nil
}

// transport returns the settings of the connections to peers.
func (c Config) transport() transport.Config {
	t := transport.Config{
		Addr: c.Raft, Groups: c.Shards, Heartbeat: time.Duration(c.Heartbeat), AcceptStale: c.Bug == bugStaleTerm,
		RPCTimeout: time.Duration(c.RPCTimeout), PeerTimeout: time.Duration(c.PeerTimeout),
	}
	for _, p := range c.Peers {
		t.Members = append(t.Members, p.Raft)
	}
	if c.Reads == "lease" {
		t.Lease = time.Duration(c.Lease)
	}
	return t
}
