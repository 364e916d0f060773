package kv

import (
	"context"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/internal/target/inside"
	"brownout/kvserver"
)

var _ interface {
	cluster.Transferring
	cluster.Reconfigurable
	cluster.Maintained
} = (*Server)(nil)

// TransferLeader implements [cluster.Transferring].
func (server *Server) TransferLeader(ctx context.Context, leader, to *cluster.Node, shard int) error {
	req := map[string]any{"shard": shard}
	if to != nil {
		req["to"] = to.Name()
	}
	return adminPost(ctx, leader.Admin(), "/transfer", req)
}

// AddMember implements [cluster.Reconfigurable].
func (server *Server) AddMember(ctx context.Context, _, n *cluster.Node, start func(context.Context) error) error {
	if err := start(ctx); err != nil {
		return err
	}
	if err := retryUntilSuccess(ctx, func() error { _, err := server.Status(ctx, n); return err }); err != nil {
		return fmt.Errorf("wait for %s to start: %w", n.Name(), err)
	}
	req := kvserver.MemberRequest{
		Peer: peerOf(n).toRaftPeer(),
	}
	for req.Shard = range server.Shards() {
		leader, err := server.waitForLeader(ctx, n, req.Shard)
		if err == nil {
			err = adminPost(ctx, leader.Admin(), "/members/add", req)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// RemoveMember implements [cluster.Reconfigurable]. If the node is a leader, it first transfers leadership, which
// spares the clients an election timeout.
func (server *Server) RemoveMember(ctx context.Context, _, n *cluster.Node) error {
	req := kvserver.MemberRequest{Peer: kvserver.Peer{ID: n.Name()}}
	for req.Shard = range server.Shards() {
		leader, err := server.waitForLeader(ctx, n, req.Shard)
		if leader == n && len(n.Peers()) > 1 {
			if err = server.TransferLeader(ctx, n, nil, req.Shard); err == nil {
				leader, err = server.waitForLeader(ctx, n, req.Shard)
			}
		}
		if err == nil {
			err = adminPost(ctx, leader.Admin(), "/members/remove", req)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// waitForLeader waits until one of n's peers leads a shard and serves reads, and returns that peer.
func (server *Server) waitForLeader(ctx context.Context, n *cluster.Node, shard int) (leader *cluster.Node, err error) {
	err = retryUntilSuccess(ctx, func() error {
		var term uint64
		for _, p := range n.Peers() {
			st, err := server.status(ctx, p)
			g := st.GroupStatus
			if shard < len(st.Shards) {
				g = st.Shards[shard].GroupStatus
			}
			if err == nil && g.Readable && g.Term > term {
				leader = p
				term = g.Term
			}
		}
		if leader == nil {
			return fmt.Errorf("shard %d has no leader", shard)
		}
		return nil
	})
	return leader, err
}

func (server *Server) status(ctx context.Context, n *cluster.Node) (kvserver.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, inside.QueryTimeout)
	defer cancel()
	return server.adminClient(n.Admin(), "status").Status(ctx)
}

// retryUntilSuccess calls try until it succeeds. If ctx ends first, it returns the last error of try.
func retryUntilSuccess(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// MemberNames implements [cluster.Reconfigurable].
func (server *Server) MemberNames(ctx context.Context, n *cluster.Node) (names []string, err error) {
	st, err := server.status(ctx, n)
	for _, p := range st.Peers {
		names = append(names, p.ID)
	}
	slices.Sort(names)
	return names, err
}

var maintenancePaths = map[cluster.Maintenance]string{
	cluster.Snapshot: "/snapshot", cluster.Compact: "/compact", cluster.Defragment: "/defragment",
}

// Maintain implements [cluster.Maintained].
func (server *Server) Maintain(ctx context.Context, n *cluster.Node, op cluster.Maintenance) error {
	return adminPost(ctx, n.Admin(), maintenancePaths[op], struct{}{})
}

// Marker implements [cluster.Maintained]. With several shards, a marker's value is the sum over all shards.
func (server *Server) Marker(ctx context.Context, n *cluster.Node, op cluster.Maintenance) (cluster.Marker, error) {
	var s kvserver.Storage
	err := adminGet(ctx, n.Admin(), "/storage", &s)
	return map[cluster.Maintenance]cluster.Marker{
		cluster.Snapshot:   {Name: "snapshot_index", Value: s.SnapshotIndex},
		cluster.Compact:    {Name: "first_index", Value: s.FirstIndex},
		cluster.Defragment: {Name: "file_inode", Value: s.FileInode},
	}[op], err
}
