package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// members returns the names of a cluster's members by their numbers, as a node has them.
func members(ctx context.Context, c *conn) (map[uint64]string, error) {
	list, err := pb.NewClusterClient(c.ClientConn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return nil, err
	}
	names := map[uint64]string{}
	for _, m := range list.GetMembers() {
		names[m.GetID()] = m.GetName()
	}
	return names, nil
}
