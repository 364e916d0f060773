package etcd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/internal/plan"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
)

// The ports that etcd listens on, which are its defaults.
const (
	clientPort = 2379
	peerPort   = 2380
)

// dataDir is the directory of etcd's log and database, as seen from inside a node.
const dataDir = "/data/etcd"

// Server starts etcd on a cluster's nodes.
type Server struct {
	kind.Installed
	port    int // the port on which the nodes serve clients
	metrics scraper
	http    inside.HTTPClient

	statusSeen  atomic.Bool // set once any node has reported its status
	authMu      sync.Mutex  // authMu is held while enableAuth turns on authentication.
	authEnabled atomic.Bool

	mu          sync.Mutex
	conns       map[string]*conn  // the connection to each node, keyed by node name
	memberNames map[uint64]string // member names, keyed by member ID
	everStarted map[string]bool   // the nodes that have been started at least once
	// joinClusterFlags holds, by node name, the value of --initial-cluster for the next start of a new member.
	joinClusterFlags map[string]string
}

// NewStatusServer returns a Server that only queries the status of a program that speaks etcd's protocol on port.
func NewStatusServer(port int) *Server {
	return &Server{
		port: port, conns: map[string]*conn{}, everStarted: map[string]bool{},
		joinClusterFlags: map[string]string{},
	}
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) {
	if err := Kind.Validate(p.Config); err != nil {
		return nil, err
	}
	t := NewStatusServer(clientPort)
	t.Config = withDefaults(p.Config)
	t.Find = Recipe.Find
	var err error
	if t.Path, t.Version, err = Recipe.Find(t.Config["version"]); err != nil {
		return nil, err
	}
	if isVersionTooOld(t.Version) {
		return nil, fmt.Errorf("%w: %s is etcd %s, but 3.5 or later is required: brownout target build etcd",
			errors.ErrUnsupported, t.Path, t.Version)
	}
	t.Config["version"] = t.Version
	return t, nil
}

// isVersionTooOld reports whether a version is older than 3.5. Older nodes do not report everything that brownout
// queries.
func isVersionTooOld(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d.", &major, &minor)
	return err == nil && (major < 3 || (major == 3 && minor < 5))
}

// ClientPort implements [cluster.Server].
func (s *Server) ClientPort() int { return s.port }

// Protocol implements [cluster.Speaker].
func (s *Server) Protocol() (name string, options map[string]string) {
	return Kind.Name, map[string]string{optionReads: s.Config[optionReads], optionElection: s.Config[optionElection]}
}

// Ping implements [cluster.Pinger]. Go's HTTP server responds to "OPTIONS *" itself, without calling a handler.
func (s *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "OPTIONS * HTTP/1.1\r\nHost: etcd\r\n\r\n", Answers: []string{"HTTP/1.1 200"}}
}

// peerURL returns the URL at which the other members reach n.
func peerURL(n *cluster.Node) string { return fmt.Sprintf("http://%s:%d", n.Host(), peerPort) }

// Command implements [cluster.Target]. After the first start etcd ignores the initial-cluster flags, unless its data is
// gone.
func (s *Server) Command(n *cluster.Node) cluster.Command {
	var all []string
	for _, p := range n.Peers() {
		all = append(all, p.Name()+"="+peerURL(p))
	}
	members := strings.Join(all, ",")
	state := "new"
	s.mu.Lock()
	joins := s.joinClusterFlags[n.Name()]
	delete(s.joinClusterFlags, n.Name())
	s.mu.Unlock()
	if lost := s.recordStartAndDetectDataLoss(n); joins != "" {
		members = joins
		state = "existing"
	} else if lost && n.IsMember() {
		// If the replacement fails, etcd starts anyway and reports that it was a member before.
		if updated, err := s.replaceMember(n); err == nil {
			members = updated
			state = "existing"
		}
	}
	if !n.Founder() {
		state = "existing"
	}
	path, config := s.Start(n)
	clients := httpURL(n.IP4(), clientPort)
	listen := clients
	if network.HasIP6() {
		listen += "," + httpURL(n.IP6(), clientPort)
	}
	if n.Access().HasTLS() {
		clients = strings.ReplaceAll(clients, "http:", "https:")
		listen = strings.ReplaceAll(listen, "http:", "https:")
	}
	argv := []string{
		path, "--name=" + n.Name(), "--data-dir=" + dataDir,
		"--listen-peer-urls=" + httpURL(n.IP4(), peerPort), "--initial-advertise-peer-urls=" + peerURL(n),
		"--listen-client-urls=" + listen, "--advertise-client-urls=" + clients,
		"--initial-cluster=" + members, "--initial-cluster-state=" + state,
		// With the strict check, a member that lost its data cannot be replaced until the other members have been
		// connected for 5 s.
		"--strict-reconfig-check=false",
	}
	return cluster.Command{
		Argv: slices.Concat(argv, accessFlags(n.Access()), settingsFlags(config)), Env: s.GoEnv(n),
		Files: kind.WithTLSFiles(n, map[string][]byte{}),
	}
}

// settingsFlags converts the settings to etcd's command-line flags.
func settingsFlags(config map[string]string) []string {
	flags := []string{
		"--heartbeat-interval=" + settingInMilliseconds(config, "heartbeat"),
		"--election-timeout=" + settingInMilliseconds(config, "election"),
		"--snapshot-count=" + config["snapshot_count"], "--quota-backend-bytes=" + config["quota"],
	}

	// With their defaults, these two are left to the setting "flags".
	defaults := withDefaults(nil)
	if config[optionCommitInterval] != defaults[optionCommitInterval] {
		flags = append(flags, "--backend-batch-interval="+settingInMilliseconds(config, optionCommitInterval)+"ms")
	}
	if limit := config[optionCompactionBatch]; limit != defaults[optionCompactionBatch] {
		prefix := "--"
		if isVersion35(config) {
			prefix = "--experimental-"
		}
		flags = append(flags, prefix+"compaction-batch-limit="+limit)
	}
	return append(flags, strings.Fields(config["flags"])...)
}

func httpURL(a netip.Addr, port int) string {
	return "http://" + netip.AddrPortFrom(a, uint16(port)).String()
}

func settingInMilliseconds(config map[string]string, name string) string {
	return strconv.FormatInt(kind.DurationSetting(config, name).Milliseconds(), 10)
}

// Status implements [cluster.Target]. etcd responds only after its cluster has had a leader.
func (s *Server) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	st, leader, err := s.queryStatus(ctx, n)
	if err == nil && leader != "" {
		err = s.enableAuth(ctx, n)
	}
	if err != nil {
		return cluster.Status{}, err
	}
	return cluster.Status{
		Node: n.Name(), Ready: leader != "", Role: raftRoleOf(st), Leader: leader, Term: st.GetRaftTerm(),
		Applied: st.GetRaftAppliedIndex(), Replication: s.replicationOf(st),
	}, nil
}

func (s *Server) replicationOf(st *pb.StatusResponse) cluster.Replication {
	if st.GetRaftAppliedIndex() == 0 { // A member that responds has applied at least the entry that added it.
		return cluster.Replication{Problem: "the server reports no applied index; etcd does since version 3.4"}
	}

	replication := cluster.Replication{Known: true}
	if isUsersProgram := s.Path == ""; isUsersProgram { // Its nodes may form several clusters.
		replication.Log = strconv.FormatUint(st.GetHeader().GetClusterId(), 16)
	}
	return replication
}

func raftRoleOf(st *pb.StatusResponse) string {
	switch st.GetLeader() {
	case 0:
		return "candidate"
	case st.GetHeader().GetMemberId():
		return "leader"
	}
	return "follower"
}

// queryStatus returns a node's status and the name of its leader, or "" if it has no leader.
func (s *Server) queryStatus(ctx context.Context, n *cluster.Node) (st *pb.StatusResponse, leader string, err error) {
	ctx, cancel := context.WithTimeout(ctx, inside.QueryTimeout)
	defer cancel()
	c, err := s.conn(n)
	if err != nil {
		return nil, "", err
	}
	if st, err = pb.NewMaintenanceClient(c.ClientConn).Status(ctx, &pb.StatusRequest{}); err != nil {
		return nil, "", s.explainError(ctx, n, c, err)
	}
	s.statusSeen.Store(true)
	if st.GetLeader() == 0 {
		return st, "", nil
	}
	s.mu.Lock()
	leader = s.memberNames[st.GetLeader()]
	s.mu.Unlock()
	if leader == "" {
		names, err := memberNamesByID(ctx, c)
		if err != nil {
			return nil, "", normalizeTimeout(err)
		}
		s.mu.Lock()
		s.memberNames = names
		leader = names[st.GetLeader()]
		s.mu.Unlock()
	}
	return st, leader, nil
}

// normalizeTimeout converts a gRPC timeout to [context.DeadlineExceeded]. It returns other errors unchanged.
func normalizeTimeout(err error) error {
	if status.Code(err) == codes.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// handshakeTimeout bounds connecting to a node without TLS. It is short because the node is on the same host.
const handshakeTimeout = 100 * time.Millisecond

// idleTimeout is how long an unused connection to a node stays open. A target is not notified when its cluster shuts
// down, so connections have to close by themselves.
const idleTimeout = 2 * time.Second

// conn returns the cached connection to a node, which is dialed from inside the node's network namespace.
func (s *Server) conn(n *cluster.Node) (*conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.conns[n.Name()]; c != nil {
		return c, nil
	}
	timeout := handshakeTimeout
	if n.Access().HasTLS() {
		timeout = inside.QueryTimeout
	}
	user := ""
	if s.Config[optionRole] == readWriteRole { // the clients' user may not query or administer the nodes
		user = rootUser
	}
	l := loginFor(n.Access(), n.Addr(s.port), user)
	c, err := newConn(l, inside.Dialer(n), timeout, grpc.WithIdleTimeout(idleTimeout))
	if err == nil {
		s.conns[n.Name()] = c
	}
	return c, err
}

// Digests implements [cluster.Replicated]. It returns a hash of all keys and their history.
func (s *Server) Digests(ctx context.Context, n *cluster.Node) ([]cluster.Digest, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*inside.QueryTimeout)
	defer cancel()
	c, err := s.conn(n)
	if err != nil {
		return nil, err
	}
	h, err := pb.NewMaintenanceClient(c.ClientConn).HashKV(ctx, &pb.HashKVRequest{})
	if err != nil {
		return nil, normalizeTimeout(err)
	}
	revision := h.GetHashRevision()
	if revision == 0 { // etcd 3.5 does not report the hash's revision.
		revision = h.GetHeader().GetRevision()
	}
	return []cluster.Digest{{
		Applied:   uint64(revision),
		Compacted: uint64(max(h.GetCompactRevision(), 0)),
		SHA256:    fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, h.GetHash()))),
	}}, nil
}
