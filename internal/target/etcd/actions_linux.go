package etcd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"brownout/cluster"
)

// asRejection converts an error with which etcd permanently refuses an administrative request to a
// [*cluster.Rejection]. A transient failure becomes an ordinary error.
func asRejection(err error) error {
	s, _ := status.FromError(err)
	switch text := s.Message(); {
	case err == nil:
		return nil
	case s.Code() == codes.DeadlineExceeded, strings.Contains(text, "timed out"):
		return fmt.Errorf("%s: %w", text, context.DeadlineExceeded)
	case !strings.HasPrefix(text, "etcdserver: "), strings.HasSuffix(text, "not leader"),
		strings.Contains(text, "in sync with leader"), strings.Contains(text, "too many requests"):
	case s.Code() == codes.Unavailable && !strings.HasSuffix(text, "unhealthy cluster"):
	case s.Code() == codes.Canceled:
	default:
		return &cluster.Rejection{Message: text}
	}
	return errors.New(s.Message())
}

// memberList asks n for the member list. It returns the connection to n, all members, and the member at the address of
// the node wanted, or nil if there is no such member.
func (s *Server) memberList(ctx context.Context, n, wanted *cluster.Node) (*conn, []*pb.Member, *pb.Member, error) {
	c, err := s.conn(n)
	if err != nil {
		return nil, nil, nil, err
	}
	list, err := pb.NewClusterClient(c.ClientConn).MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return nil, nil, nil, normalizeTimeout(err)
	}
	return c, list.GetMembers(), memberAt(list.GetMembers(), wanted), nil
}

// memberAt returns the member that has n's peer URL, or nil.
func memberAt(all []*pb.Member, n *cluster.Node) *pb.Member {
	i := slices.IndexFunc(all, func(m *pb.Member) bool { return slices.Contains(m.GetPeerURLs(), peerURL(n)) })
	if i < 0 {
		return nil
	}
	return all[i]
}

// TransferLeader implements [cluster.Transferring].
func (s *Server) TransferLeader(ctx context.Context, leader, to *cluster.Node, shard int) (err error) {
	if to == nil {
		if to, err = leader.Successor(ctx, shard); err != nil {
			return err
		}
	}
	c, _, m, err := s.memberList(ctx, leader, to)
	if err == nil {
		_, err = pb.NewMaintenanceClient(c.ClientConn).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: m.GetID()})
	}
	return asRejection(err)
}

// AddMember implements [cluster.Reconfigurable]. The node joins as a learner, which does not count towards the quorum,
// and is promoted once it has caught up.
func (s *Server) AddMember(ctx context.Context, via, n *cluster.Node, start func(context.Context) error) error {
	c, all, m, err := s.memberList(ctx, via, n)
	if err != nil {
		return err
	}
	api := pb.NewClusterClient(c.ClientConn)
	if m == nil {
		added, err := api.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{peerURL(n)}, IsLearner: true})
		if err != nil {
			return asRejection(err)
		}
		all = added.GetMembers()
		m = added.GetMember()
	}
	if !n.Running() {
		s.waitUntilPeersListMember(ctx, n, m.GetID())
		s.mu.Lock()
		s.joinClusterFlags[n.Name()] = initialCluster(all, n)
		s.mu.Unlock()
	}
	if err := start(ctx); err != nil || !m.GetIsLearner() {
		return err
	}
	_, err = api.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: m.GetID()})
	return asRejection(err)
}

// initialCluster formats the members as a value for --initial-cluster. It uses the nodes' names, because a member has
// no name in etcd until it has started.
func initialCluster(all []*pb.Member, n *cluster.Node) string {
	var entries []string
	for _, p := range n.Replicas() {
		if memberAt(all, p) != nil {
			entries = append(entries, p.Name()+"="+peerURL(p))
		}
	}
	return strings.Join(entries, ",")
}

// RemoveMember implements [cluster.Reconfigurable]. A removed etcd exits by itself.
func (s *Server) RemoveMember(ctx context.Context, via, n *cluster.Node) error {
	c, _, m, err := s.memberList(ctx, via, n)
	if err != nil || m == nil {
		return err
	}
	_, err = pb.NewClusterClient(c.ClientConn).MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.GetID()})
	if status.Code(err) == codes.NotFound { // An earlier request has already removed the member.
		return nil
	}
	return asRejection(err)
}

// MemberNames implements [cluster.Reconfigurable]. Learners are omitted.
func (s *Server) MemberNames(ctx context.Context, n *cluster.Node) (names []string, err error) {
	_, all, _, err := s.memberList(ctx, n, n)
	for _, p := range n.Replicas() {
		if m := memberAt(all, p); m != nil && !m.GetIsLearner() {
			names = append(names, p.Name())
		}
	}
	return names, err
}

// Maintain implements [cluster.Maintained]. A compaction discards all but the current revision, on every member.
func (s *Server) Maintain(ctx context.Context, n *cluster.Node, op cluster.Maintenance) error {
	c, err := s.conn(n)
	if err != nil {
		return err
	}
	api := pb.NewMaintenanceClient(c.ClientConn)
	switch op {
	case cluster.Snapshot:
		err = readSnapshot(ctx, api)
	case cluster.Defragment:
		_, err = api.Defragment(ctx, &pb.DefragmentRequest{})
	case cluster.Compact:
		var st *pb.StatusResponse
		if st, err = api.Status(ctx, &pb.StatusRequest{}); err == nil {
			_, err = c.Compact(ctx, &pb.CompactionRequest{Revision: st.GetHeader().GetRevision(), Physical: true})
		}
	}
	return asRejection(err)
}

// readSnapshot reads a backup as etcdctl snapshot save does, checks it against the SHA-256 at its end and discards it.
func readSnapshot(ctx context.Context, api pb.MaintenanceClient) error {
	stream, err := api.Snapshot(ctx, &pb.SnapshotRequest{})
	if err != nil {
		return err
	}
	sum := sha256.New()
	var last []byte
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		sum.Write(last)
		last = part.GetBlob()
	}
	if !bytes.Equal(sum.Sum(nil), last) {
		return errors.New("the snapshot does not match its checksum")
	}
	return nil
}

// maintenanceMetrics maps each maintenance operation to the series in /metrics that shows that the operation ran.
var maintenanceMetrics = map[cluster.Maintenance]struct{ name, series string }{
	cluster.Snapshot:   {"snapshots", "etcd_disk_backend_snapshot_duration_seconds_count"},
	cluster.Compact:    {"compact_revision", "etcd_debugging_mvcc_compact_revision"},
	cluster.Defragment: {"defragmentations", "etcd_disk_backend_defrag_duration_seconds_count"},
}

// Marker implements [cluster.Maintained]. It returns the value of a metric that changes when the operation op runs.
func (s *Server) Marker(ctx context.Context, n *cluster.Node, op cluster.Maintenance) (cluster.Marker, error) {
	text, err := s.http.Get(ctx, n, httpURL(n.IP4(), clientPort)+"/metrics")
	if err != nil {
		return cluster.Marker{}, err
	}
	_, rest, _ := bytes.Cut(text, []byte("\n"+maintenanceMetrics[op].series+" "))
	number, _, _ := bytes.Cut(rest, []byte("\n"))
	v, err := strconv.ParseFloat(string(number), 64)
	if err != nil {
		return cluster.Marker{}, fmt.Errorf("/metrics lacks %s", maintenanceMetrics[op].series)
	}
	return cluster.Marker{Name: maintenanceMetrics[op].name, Value: uint64(max(v, 0))}, nil
}

// InForce implements [cluster.Resettable]. It returns the node's active settings. The version comes from etcd, and the
// flags are checked against the command line of the process.
func (s *Server) InForce(ctx context.Context, n *cluster.Node) (map[string]string, error) {
	st, _, err := s.queryStatus(ctx, n)
	if err != nil {
		return nil, err
	}
	config := s.Nodes.Started(n.Name(), s.Config)
	config["version"] = st.GetVersion()
	return config, n.RunsWith(settingsFlags(config)...)
}
