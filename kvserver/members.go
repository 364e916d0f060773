package kvserver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"brownout/kvserver/internal/transport"
)

// This file implements membership changes (Ongaro, "Consensus: Bridging Theory and Practice", 4.1). Each shard adds or
// removes one node at a time.
//
// Raft's configuration holds the members, so logs and snapshots keep them. The address of a node that was added is its
// Raft address and its client address, separated by a space, which lets every node redirect clients to it. Config.Peers
// has the client addresses of the initial members.

// peerOf converts a member of Raft's configuration to a Peer, with its Raft and client addresses.
func (g *group) peerOf(s raft.Server) Peer {
	p := Peer{ID: string(s.ID)}
	p.Raft, p.Client, _ = strings.Cut(string(s.Address), transport.AddressSeparator)
	if i := peerIndex(g.cfg.Peers, p.ID); p.Client == "" && i >= 0 {
		p.Client = g.cfg.Peers[i].Client
	}
	return p
}

func peerIndex(peers []Peer, id string) int {
	return slices.IndexFunc(peers, func(p Peer) bool { return p.ID == id })
}

func withoutPeer(peers []Peer, id string) []Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return p.ID == id })
}

// raftServers returns the members of the latest Raft configuration, committed or not. It does not wait for Raft's main
// loop.
func (g *group) raftServers() []raft.Server { return g.raft.GetConfiguration().Configuration().Servers }

// voters returns the members that count for a quorum.
func (g *group) voters() []Peer { return g.votersOf(g.raftServers()) }

func (g *group) votersOf(servers []raft.Server) (voters []Peer) {
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			voters = append(voters, g.peerOf(s))
		}
	}
	return voters
}

// leader returns the group's leader, as far as this node knows.
func (g *group) leader() (p Peer, known bool) {
	_, id := g.raft.LeaderWithID()
	if successor := g.successor.Load(); successor != nil && (id == "" || g.reads.hasResigned()) {
		return *successor, true
	}
	for _, s := range g.raftServers() {
		if s.ID == id {
			return g.peerOf(s), true
		}
	}
	if i := peerIndex(g.cfg.Peers, string(id)); i >= 0 { // a joining node has no Raft configuration yet
		return g.cfg.Peers[i], true
	}
	return Peer{}, false
}

// redirectTarget returns the node to which clients should go: the leader, or else this node. A node that is not a
// member will not learn of the next leader, so it returns the members in rotation.
func (g *group) redirectTarget() Peer {
	if p, known := g.leader(); known && p.Client != "" {
		return p
	}
	members := g.voters()
	if len(members) == 0 {
		members = withoutPeer(g.cfg.Peers, g.cfg.ID)
	}
	if len(members) > 0 && peerIndex(members, g.cfg.ID) < 0 {
		if p := members[g.nextRedirect.Add(1)%uint64(len(members))]; p.Client != "" {
			return p
		}
	}
	return g.cfg.Peers[peerIndex(g.cfg.Peers, g.cfg.ID)]
}

// checkPeers returns an error if want differs from the peers that the cluster was created with, unless the membership
// has changed since.
func (g *group) checkPeers(want raft.Configuration) error {
	sorted := func(servers []raft.Server) []raft.Server {
		return slices.SortedFunc(slices.Values(servers), func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	}
	got := sorted(g.raftServers())
	if g.cfg.Join || slices.Equal(got, sorted(want.Servers)) {
		return nil
	}
	snaps, err := g.store.snaps.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	var founders raft.Configuration
	var first raft.Log
	switch {
	case len(snaps) > 0 && snaps[0].ConfigurationIndex > 1:
		return nil
	case len(snaps) > 0:
		founders = snaps[0].Configuration
	case g.store.logs.GetLog(1, &first) == nil && first.Type == raft.LogConfiguration:
		founders = raft.DecodeConfiguration(first.Data)
	}
	if !slices.Equal(got, sorted(founders.Servers)) {
		return nil
	}
	return fmt.Errorf("peers: configured as %v, but this cluster was created with %v", want.Servers, got)
}

// A MemberRequest is the body of POST /members/add and /members/remove. A removal needs only the shard and the id.
type MemberRequest struct {
	Shard int `json:"shard"`
	Peer
}

// memberChangeAction returns the admin action for one kind of membership change. The changes of a shard run one at a
// time, on its leader.
func (s *server) memberChangeAction(change func(*group, context.Context, uint64, Peer) error) adminAction {
	return func(ctx context.Context, in json.RawMessage) (any, error) {
		g, _, err := s.parseShardRequest(in)
		if err != nil {
			return nil, err
		}
		var req MemberRequest
		if json.Unmarshal(in, &req) != nil || req.ID == "" {
			return nil, fmt.Errorf("%w: id is missing", errBadRequest)
		}
		select {
		case g.memberChangeLock <- struct{}{}:
			defer func() { <-g.memberChangeLock }()
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for another membership change: %w", context.Cause(ctx))
		}
		term, ok := g.reads.leaderTerm()
		if !ok || !g.reads.canServeReads(term) {
			return nil, raft.ErrNotLeader
		}
		if err := change(g, ctx, term, req.Peer); err != nil {
			return nil, err
		}
		// If the request is a repeat, its change is already in the log but may be uncommitted. The barrier ensures that
		// it is committed.
		return okReply, awaitFuture(ctx, g.raft.Barrier(0))
	}
}

// addMember adds p without a vote, waits until it has the log, and then gives it its vote. So an empty node never
// delays a quorum.
func (g *group) addMember(ctx context.Context, term uint64, p Peer) error {
	for _, addr := range []string{p.Raft, p.Client} {
		if _, _, err := net.SplitHostPort(addr); err != nil || strings.Contains(addr, transport.AddressSeparator) {
			return fmt.Errorf("%w: raft and client must be host:port, not %q", errBadRequest, addr)
		}
	}
	for _, s := range g.raftServers() {
		switch old := g.peerOf(s); {
		case (old.ID == p.ID) != (old.Raft == p.Raft):
			return fmt.Errorf("%w: %s is a member with the address %s; remove it first", errBadRequest,
				old.ID, old.Raft)
		case old.ID == p.ID && s.Suffrage == raft.Voter:
			return nil
		}
	}
	if _, err := g.trans.Health(raft.ServerAddress(p.Raft), transport.NoProbe); err != nil {
		return fmt.Errorf("%s must run, with join and the same number of shards: %w", p.ID, err)
	}
	id := raft.ServerID(p.ID)
	addr := raft.ServerAddress(p.Raft + transport.AddressSeparator + p.Client)
	if err := awaitFuture(ctx, g.raft.AddNonvoter(id, addr, 0, time.Duration(g.cfg.Timeout))); err != nil {
		return err
	}
	for range 2 { // the second wait covers the entries written during the first
		if _, err := g.awaitCaughtUpPeer(ctx, term, []Peer{p}); err != nil {
			return err
		}
	}
	g.log.Info("adding member", "id", p.ID, "raft", p.Raft)
	return awaitFuture(ctx, g.raft.AddVoter(id, addr, 0, time.Duration(g.cfg.Timeout)))
}

// removeMember removes a node other than the leader, if a quorum of the remaining members is reachable.
func (g *group) removeMember(ctx context.Context, term uint64, p Peer) error {
	if !slices.ContainsFunc(g.raftServers(), func(s raft.Server) bool { return string(s.ID) == p.ID }) {
		return nil
	}
	rest := withoutPeer(g.voters(), p.ID)
	switch {
	case len(rest) == 0:
		return fmt.Errorf("%w: %s is the last member", errBadRequest, p.ID)
	case p.ID == g.cfg.ID:
		return errors.New("the leader cannot be removed; transfer the leadership first")
	}
	need := len(rest) / 2
	if up := g.healthPoller.poll(ctx, withoutPeer(rest, g.cfg.ID), need, transport.NoProbe); len(up) < need {
		return fmt.Errorf("only %d of the %d remaining members are reachable, which is no quorum", len(up)+1, len(rest))
	}
	if !g.isLeaderOfTerm(term) {
		return raft.ErrLeadershipLost
	}
	g.log.Info("removing member", "id", p.ID)
	return awaitFuture(ctx, g.raft.RemoveServer(raft.ServerID(p.ID), 0, time.Duration(g.cfg.Timeout)))
}

// isMemberChangeByLeader reports whether logs is a membership change that this node appends as the leader.
func isMemberChangeByLeader(r *raft.Raft, logs []*raft.Log) bool {
	return r != nil && len(logs) == 1 && logs[0].Type == raft.LogConfiguration && r.State() == raft.Leader
}

// memberChangeRetryInterval is the interval between two attempts to store a membership change.
const memberChangeRetryInterval = 50 * time.Millisecond

// shouldRetryMemberChange reports whether a failed append holds a membership change and must be repeated. The Raft
// library adopts a leader's new configuration even if it could not be stored (raft@v1.8.0 raft.go:1236), and would then
// count a different quorum than the other nodes.
func shouldRetryMemberChange(r *raft.Raft, logs []*raft.Log) bool {
	if !isMemberChangeByLeader(r, logs) {
		return false
	}
	<-time.After(memberChangeRetryInterval)
	return r.State() == raft.Leader // stop retrying after a shutdown
}
