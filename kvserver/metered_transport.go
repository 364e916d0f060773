package kvserver

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

// A peerTransport is Raft's network transport, extended with the operations that kvserver needs.
type peerTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
	// SendAhead sends a leader's new entries before they are in its own log, to the followers that can use them.
	SendAhead(logs []*raft.Log, commit uint64)
	// SentAhead returns how many messages SendAhead has sent, and for how many of them Raft has used the response.
	SentAhead() (sent, claimed uint64)
	// Attach lets the transport answer heartbeats that change no state without waiting for r's main loop.
	Attach(r *raft.Raft)
	// SetFirstStart records whether this is the group's very first start on this node.
	SetFirstStart(fresh bool)

	LinkDelay(addr raft.ServerAddress) time.Duration
	LongestLinkDelay(limit time.Duration) time.Duration
	HandOver(addr raft.ServerAddress, req *transport.HandOverRequest) error
	Mute(term uint64)
	PausedUntil() time.Time
	Health(addr raft.ServerAddress, probe transport.Probe) (transport.Health, error)
}

// A meteredTransport wraps a peerTransport. It measures AppendEntries calls, and reports the send time of each message
// that a peer accepts, for read leases.
type meteredTransport struct {
	peerTransport
	// onAccepted is called for each message that a peer accepts. It must be set before Raft starts.
	onAccepted func(peer raft.ServerID, term uint64, sent time.Time)

	rpcs, failedRPCs atomic.Uint64
	rtt              histogram
}

// AppendEntries implements [raft.Transport].
func (t *meteredTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	sent := time.Now()
	err := t.peerTransport.AppendEntries(id, addr, req, resp)
	t.rpcs.Add(1)
	if err != nil {
		t.failedRPCs.Add(1)
		return err
	}
	t.rtt.record(time.Since(sent))
	if transport.CanStartLease(resp) && resp.Term == req.Term {
		t.onAccepted(id, req.Term, sent)
	}
	return nil
}

// transportConfig returns the settings of the connections to peers.
func (c Config) transportConfig() transport.Config {
	t := transport.Config{
		Addr: c.Raft, Groups: c.Shards, Heartbeat: time.Duration(c.Heartbeat),
		AcceptStaleTerm: c.Bug == bugStaleTermAccepted,
		MaxInFlight:     c.MaxInFlight,
		RPCTimeout:      time.Duration(c.RPCTimeout), PeerTimeout: time.Duration(c.PeerTimeout),
	}
	for _, p := range c.Peers {
		t.Members = append(t.Members, p.Raft)
	}
	if c.Reads == "lease" {
		t.Lease = time.Duration(c.Lease)
	}
	return t
}
