package kv

import (
	"context"

	"brownout/cluster"
)

// TransferLeader implements [cluster.Transferring].
func (t *Server) TransferLeader(ctx context.Context, leader, to *cluster.Node, shard int) error {
	req := map[string]any{"shard": shard}
	if to != nil {
		req["to"] = to.Name()
	}
	return post(ctx, leader.Admin(), "/transfer", req)
}
