package etcd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"brownout/cluster"
)

// memberReplaceTimeout limits the time for removing a member that lost its data and adding it again.
const memberReplaceTimeout = 3 * time.Second

// recordStartAndDetectDataLoss reports whether n was started before and its data directory is gone. It also records
// that n has been started.
func (s *Server) recordStartAndDetectDataLoss(n *cluster.Node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.everStarted[n.Name()]
	s.everStarted[n.Name()] = true
	if !before {
		return false
	}
	_, err := os.Stat(filepath.Join(n.Data(), strings.TrimPrefix(dataDir, "/data")))
	return errors.Is(err, os.ErrNotExist)
}

// replaceMember removes a member that lost its data from the cluster and adds it again as a new member, as an operator
// would. etcd refuses to restart the old member without its data, because that could violate Raft's guarantees. The
// result is the new value for --initial-cluster.
func (s *Server) replaceMember(n *cluster.Node) (members string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), memberReplaceTimeout)
	defer cancel()
	err = errors.New("the cluster has no other member")
	for _, p := range n.Peers() {
		if p == n {
			continue
		}
		if members, err = s.replaceMemberVia(ctx, p, n); err == nil {
			return members, nil
		}
	}
	return "", fmt.Errorf("replace %s: %w", n.Name(), err)
}

// replaceMemberVia replaces n's member by sending the requests to the node via.
func (s *Server) replaceMemberVia(ctx context.Context, via, n *cluster.Node) (string, error) {
	c, err := s.conn(via)
	if err != nil {
		return "", err
	}
	members := pb.NewClusterClient(c.ClientConn)
	list, err := members.MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return "", err
	}
	own := peerURL(n)
	for _, m := range list.GetMembers() {
		if len(m.GetPeerURLs()) > 0 && m.GetPeerURLs()[0] == own {
			if _, err := members.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.GetID()}); err != nil {
				return "", err
			}
		}
	}
	added, err := members.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{own}})
	if err != nil {
		return "", err
	}
	s.waitUntilPeersListMember(ctx, n, added.GetMember().GetID())
	return initialCluster(added.GetMembers(), n), nil
}

// waitUntilPeersListMember waits until every peer that responds lists the new member id. At startup, n gets its
// identity from one of the peers, and a peer that is behind would give n the old member's identity.
func (s *Server) waitUntilPeersListMember(ctx context.Context, n *cluster.Node, id uint64) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for _, p := range n.Peers() {
		for p != n {
			c, err := s.conn(p)
			if err != nil {
				break
			}
			names, err := memberNamesByID(ctx, c)
			if _, ok := names[id]; ok || err != nil {
				break
			}
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}
}

// memberNamesByID asks a node for the member list and returns the names by member ID.
func memberNamesByID(ctx context.Context, c *conn) (map[uint64]string, error) {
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
