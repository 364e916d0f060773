package kvserver

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"
)

// startFirstElections starts elections at startup, so that the cluster need not wait for an election timeout. It does
// so in the Raft groups of which this node should be the first leader. As soon as the peers listen, it starts elections
// in each such group until the group has any leader. Later elections have no preferred node.
func (s *server) startFirstElections(ctx context.Context) error {
	var own []*group
	for _, g := range s.groups {
		if (g.isFirstStart && g.isInitialLeader) || (len(g.voters()) == 1 && g.voters()[0].ID == s.cfg.ID) {
			own = append(own, g)
		}
	}
	if len(own) == 0 {
		return nil
	}
	s.awaitPeers(ctx, own[0].voters())
	all := errgroup.Group{}
	for _, g := range own {
		all.Go(func() error { return g.campaignUntilLeaderKnown(ctx) })
	}
	return all.Wait()
}

// campaignUntilLeaderKnown starts an election whenever this node is a follower, until the group has a leader or ctx
// ends.
func (g *group) campaignUntilLeaderKnown(ctx context.Context) error {
	retry := time.NewTicker(50 * time.Millisecond)
	defer retry.Stop()
	initialIndex := g.raft.LastIndex()
	for {
		// A longer log shows a leader that has come and gone between two polls.
		if addr, _ := g.raft.LeaderWithID(); addr != "" || g.raft.LastIndex() > initialIndex {
			return nil
		}
		if g.raft.State() == raft.Follower {
			if err := g.startElection(); err != nil {
				g.log.Warn("kick", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retry.C:
		}
	}
}

// awaitPeers waits until all peers accept connections, or until a quorum does and one second has passed.
func (s *server) awaitPeers(ctx context.Context, voters []Peer) {
	start := time.Now()
	missing := withoutPeer(voters, s.cfg.ID)
	retry := time.NewTicker(500 * time.Microsecond)
	defer retry.Stop()
	for {
		missing = slices.DeleteFunc(missing, func(p Peer) bool {
			conn, err := net.DialTimeout("tcp", p.Raft, 100*time.Millisecond)
			if err == nil {
				conn.Close()
			}
			return err == nil
		})
		if len(missing) == 0 || (len(missing) <= (len(voters)-1)/2 && time.Since(start) > time.Second) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-retry.C:
		}
	}
}

// startElection makes this node start an election at once, even if there is a leader. The node sends itself TimeoutNow,
// the message with which a leader hands over.
func (g *group) startElection() error {
	req := &raft.TimeoutNowRequest{RPCHeader: g.reads.header}
	err := g.trans.TimeoutNow(raft.ServerID(g.cfg.ID), raft.ServerAddress(g.cfg.Raft), req, &raft.TimeoutNowResponse{})
	if err != nil {
		return fmt.Errorf("kick: %w", err)
	}
	return nil
}
