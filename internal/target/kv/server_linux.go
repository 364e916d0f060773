package kv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"

	"brownout/cluster"
	"brownout/cluster/network"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/inside"
	"brownout/kvserver"
)

// The ports on which kvserver listens.
const (
	kvClientPort = 6379
	kvRaftPort   = 7000
)

// Paths inside a node's sandbox.
const (
	kvConfigFile  = "run/kv.json"
	kvAdminSocket = "/run/admin.sock"
	kvDataDir     = "/data"
	// kvNotesDir is the directory for the node's trace files.
	kvNotesDir   = "/notes"
	kvStagesFile = kvNotesDir + "/stages.bin"
)

// Server is the target that runs kvserver on a cluster's nodes. To avoid waiting for an election timeout, the first
// node starts an election on its first start. With several shards, each node does so for its own shards.
type Server struct {
	config     map[string]any
	downstream map[string]any // the nodes' downstream settings; nil if they do not write through to a cache
	mu         sync.Mutex
	// adminClients holds persistent connections for the admin requests that are sent many times a second.
	adminClients  map[adminClientKey]*kvserver.Asker
	nodeOverrides map[string]map[string]any // settings that Reset has overridden, by node name
	// founderPeers holds, by node name, the peer list with which each of the cluster's initial members first started.
	founderPeers map[string][]peer
}

// Open is the target's [kind.Constructor].
func Open(p plan.Target, _ string) (cluster.Target, error) { return New(p.Config) }

// New returns the target for the given settings, which are fields of kvserver's configuration. It reports all errors at
// once.
func New(settings map[string]string) (*Server, error) {
	t := &Server{
		config: map[string]any{}, nodeOverrides: map[string]map[string]any{},
		adminClients: map[adminClientKey]*kvserver.Asker{},
	}
	t.founderPeers = map[string][]peer{}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		value := settings[name]
		if slices.Contains(managedFields, name) {
			errs = append(errs, fmt.Errorf("%s: is set by brownout", name))
			continue
		}
		t.config[name] = jsonValue(value)
	}
	errs = append(errs, t.validate())
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("target.config: %w", err)
	}
	return t, nil
}

// Through implements [cluster.Caching]. It makes the nodes write through to the cache, which is a single kvserver.
func (server *Server) Through(settings map[string]string) error {
	server.downstream = map[string]any{}
	for name, value := range settings {
		if name == "addr" {
			return errors.New("target.downstream: addr: is set by brownout")
		}
		server.downstream[name] = jsonValue(value)
	}
	if err := server.validate(); err != nil {
		return fmt.Errorf("target.downstream: %w", err)
	}
	return nil
}

// jsonValue converts a setting to an integer or a boolean if it parses as one, so that it gets the right JSON type.
func jsonValue(value string) any {
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		return n
	}
	if b, err := strconv.ParseBool(value); err == nil {
		return b
	}
	return value
}

// validate checks the settings with kvserver's own configuration parser.
func (server *Server) validate() error {
	config, err := server.exampleConfig()
	if err == nil {
		_, err = kvserver.ParseConfig(config)
	}
	return err
}

// exampleConfig returns the configuration of the node in a single-node cluster with a cache.
func (server *Server) exampleConfig() ([]byte, error) {
	return server.configJSON([]peer{{name: "n1", host: network.IP4(0).String(), addr: network.IP4(0)}}, 0,
		network.IP4(2))
}

// A peer holds the properties of a node that kvserver's configuration needs.
type peer struct {
	name                string
	host                string // the host name or IP address by which other nodes reach the node; see [cluster.Node.Host]
	addr                netip.Addr
	ip6                 netip.Addr // invalid if the node has no IPv6 address
	joinsRunningCluster bool       // the node is added to a running cluster
	dedicatedCPUs       int        // the number of CPUs dedicated to the node, or 0 if the node shares the host's CPUs
}

func peerOf(n *cluster.Node) peer {
	p := peer{
		name: n.Name(), host: n.Host(), addr: n.IP4(), joinsRunningCluster: !n.Founder(),
		dedicatedCPUs: n.OwnCPUs(),
	}
	if network.HasIP6() {
		p.ip6 = n.IP6()
	}
	return p
}

// peers returns the peer list for n's configuration. If n is one of the cluster's initial members, it always gets the
// list with which it first started, as kvserver requires.
func (server *Server) peers(n *cluster.Node) (peers []peer) {
	for _, p := range n.Peers() {
		peers = append(peers, peerOf(p))
	}
	if !n.Founder() {
		return peers
	}
	server.mu.Lock()
	defer server.mu.Unlock()
	if server.founderPeers[n.Name()] == nil {
		server.founderPeers[n.Name()] = peers
	}
	return server.founderPeers[n.Name()]
}

// toRaftPeer returns the peer's ID and the addresses at which the other nodes and the clients reach it.
func (p peer) toRaftPeer() kvserver.Peer {
	at := func(port int) string { return p.host + ":" + strconv.Itoa(port) }
	return kvserver.Peer{ID: p.name, Raft: at(kvRaftPort), Client: at(kvClientPort)}
}

// listenAddrs returns the comma-separated addresses on which the peer serves clients. They cover all addresses that its
// name resolves to.
func (p peer) listenAddrs() string {
	if !p.ip6.IsValid() {
		return hostPort(p.addr, kvClientPort)
	}
	return hostPort(p.addr, kvClientPort) + "," + hostPort(p.ip6, kvClientPort)
}

func hostPort(a netip.Addr, port int) string { return netip.AddrPortFrom(a, uint16(port)).String() }

// configJSON returns the configuration of peers[self]. cache is the address of the cache that the nodes write through
// to.
func (server *Server) configJSON(peers []peer, self int, cache netip.Addr) ([]byte, error) {
	c := maps.Clone(server.config)
	server.mu.Lock()
	own := server.nodeOverrides[peers[self].name]
	if lock, ok := own["lock"]; ok && lock != "sharded" {
		delete(c, "lock_shards") // lock_shards applied only to the previous lock mode.
	}
	maps.Copy(c, own)
	server.mu.Unlock()
	all := make([]kvserver.Peer, len(peers))
	for i, p := range peers {
		all[i] = p.toRaftPeer()
	}
	c["id"] = peers[self].name
	c["dir"] = kvDataDir
	c["admin"] = kvAdminSocket
	c["peers"] = all
	c["client"] = peers[self].listenAddrs()
	c["raft"] = all[self].Raft
	c["kick"] = self == 0 || server.Shards() > 1
	if procs, _ := c["procs"].(int64); procs == 0 && peers[self].dedicatedCPUs > 0 {
		c["procs"] = peers[self].dedicatedCPUs
	}
	if peers[self].joinsRunningCluster {
		c["join"] = true
	}
	c["stages"] = kvStagesFile
	c["dumps"] = kvNotesDir
	if server.downstream != nil {
		down := maps.Clone(server.downstream)
		down["addr"] = hostPort(cache, kvClientPort)
		c["downstream"] = down
	}
	return json.MarshalIndent(c, "", "  ")
}

// cacheJSON returns the configuration of the cache. The cache is a single node that keeps its log in memory and does
// not trace its requests.
func cacheJSON(self peer) ([]byte, error) {
	client := hostPort(self.addr, kvClientPort)
	raft := hostPort(self.addr, kvRaftPort)
	return json.MarshalIndent(kvserver.Config{
		ID: self.name, Dir: kvDataDir, Admin: kvAdminSocket, Client: self.listenAddrs(), Raft: raft, Log: "memory",
		Kick: true, Dumps: kvNotesDir,
		Peers: []kvserver.Peer{{ID: self.name, Raft: raft, Client: client}},
	}, "", "  ")
}

// ClientPort implements [cluster.Server].
func (server *Server) ClientPort() int { return kvClientPort }

// Protocol implements [cluster.Speaker].
func (server *Server) Protocol() (name string, options map[string]string) {
	if server.config[optionReads] == readsLocal {
		options = map[string]string{optionReads: readsLocal}
	}
	return Kind.Name, options
}

// Ping implements [cluster.Pinger]. An error reply counts as alive.
func (server *Server) Ping() cluster.Ping {
	return cluster.Ping{Request: "*1\r\n$4\r\nPING\r\n", Answers: []string{"+", "-"}}
}

// AdminPaths implements [cluster.Administered].
func (server *Server) AdminPaths() []string { return adminPaths }

// Shards implements [cluster.Sharded].
func (server *Server) Shards() int {
	shards, _ := server.config["shards"].(int64)
	return max(1, int(shards))
}

// Command implements [cluster.Target].
func (server *Server) Command(n *cluster.Node) cluster.Command {
	peers := slices.Clone(server.peers(n))
	self := slices.IndexFunc(peers, func(p peer) bool { return p.name == n.Name() })
	current := peerOf(n) // The node must listen on its current addresses, which may have changed since its first start.
	peers[self].addr = current.addr
	peers[self].ip6 = current.ip6
	var config []byte
	var err error
	switch c := n.Cache(); c {
	case n:
		config, err = cacheJSON(peers[0])
	case nil:
		// There is no cache node. If the settings name a downstream cache anyway, kvserver rejects the empty address.
		config, err = server.configJSON(peers, self, netip.Addr{})
	default:
		config, err = server.configJSON(peers, self, c.IP4())
	}
	if err != nil {
		// This cannot happen, because the same settings were encoded during validation. If it does, the error text
		// becomes the configuration, and kvserver fails to start.
		config = fmt.Appendf(nil, "%q", err)
	}
	return cluster.Command{
		Argv:  []string{"/bin/brownout", "kvserver", "--config", "/" + kvConfigFile},
		Files: map[string][]byte{kvConfigFile: config},
	}
}

// Status implements [cluster.Target].
func (server *Server) Status(ctx context.Context, n *cluster.Node) (cluster.Status, error) {
	st, err := server.status(ctx, n)
	if err != nil {
		return cluster.Status{}, err
	}
	// A leader is ready once it has applied the Raft barrier entry of its term. A follower is ready once it knows a
	// leader.
	ready := func(g kvserver.GroupStatus) bool { return g.Leader != "" && (g.Role != "leader" || g.Readable) }
	out := cluster.Status{
		Node: n.Name(), Role: st.Role, Leader: st.Leader, Term: st.Term, Applied: st.Position,
		Ready: ready(st.GroupStatus), Replication: cluster.Replication{Known: true},
	}
	for _, g := range st.Shards {
		out.Shards = append(out.Shards,
			cluster.ShardStatus{Role: g.Role, Leader: g.Leader, Term: g.Term, Applied: g.Position})
		out.Ready = out.Ready && ready(g.GroupStatus)
	}
	return out, nil
}

// Metrics implements [cluster.Metered]. It returns the counters of the Go runtime and of kvserver.
func (server *Server) Metrics(ctx context.Context, n *cluster.Node) (map[string]float64, error) {
	return server.metrics(ctx, n.Admin())
}

func (server *Server) metrics(ctx context.Context, admin string) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, inside.QueryTimeout)
	defer cancel()
	m, err := server.adminClient(admin, "metrics").Metrics(ctx)
	if err != nil {
		return nil, err
	}
	return flattenMetrics(m), nil
}

// Syncs implements [cluster.Syncing]. It returns the number and the total duration of the WAL's fsyncs, which writes
// wait for.
func (server *Server) Syncs(metrics map[string]float64) (n, ns float64, ok bool) {
	n, ok = metrics[run.LogFsyncs]
	return n, metrics[run.LogFsyncTime], ok
}

// An adminClientKey identifies the connection for one kind of request to one admin socket. Each kind has its own
// connection, so that no request waits for the reply to another kind.
type adminClientKey struct{ socket, requestKind string }

func (server *Server) adminClient(socket, requestKind string) *kvserver.Asker {
	server.mu.Lock()
	defer server.mu.Unlock()
	a, ok := server.adminClients[adminClientKey{socket, requestKind}]
	if !ok {
		a = kvserver.NewAsker(socket)
		server.adminClients[adminClientKey{socket, requestKind}] = a
	}
	return a
}

// flattenMetrics converts a node's metrics to a flat map from metric name to value.
func flattenMetrics(m kvserver.Metrics) map[string]float64 {
	v := map[string]float64{
		run.KVClients: float64(m.Clients), run.KVCommands: float64(m.Commands), run.KVFailures: float64(m.Failures),
		run.KVLogEntries: float64(m.Entries), run.KVEntryCommands: float64(m.EntryCommands),
		run.KVQueuedWrites:    float64(m.Queued),
		run.KVLogBytesWritten: float64(m.StoreBytes), run.KVReadsConfirmed: float64(m.ReadsConfirmed),
		run.KVFailedPeerRequests: float64(m.PeerFailed),
		run.KVGoroutines:         float64(m.Runtime.Goroutines), run.KVHeap: float64(m.Runtime.HeapBytes),
		run.KVMemory:   float64(m.Runtime.TotalBytes),
		run.KVGCCycles: float64(m.Runtime.GCCycles), run.KVGCCPU: float64(m.Runtime.GCCPUNS),
		run.KVMutexWait:       float64(m.Runtime.MutexWaitNS),
		run.KVTotalAllocBytes: float64(m.Runtime.AllocBytes), run.KVGCAssist: float64(m.Runtime.GCAssistNS),
		run.KVGCPause:            float64(m.Runtime.GCPauses.SumNS),
		run.KVRunnableGoroutines: float64(m.Runtime.Runnable),
	}
	v[run.SnapshotsInstalled] = float64(m.SnapshotsInstalled)
	v[run.LogFsyncs] = float64(m.Fsync.Count)
	v[run.LogFsyncTime] = float64(m.Fsync.SumNS)
	for _, b := range m.FsyncBuckets {
		v[run.FsyncBucketName(b.FromNS, b.BelowNS)] = float64(b.Count)
	}
	v[run.KVShedAbandoned] = float64(m.Defences.Abandoned)
	v[run.KVShedOverdue] = float64(m.Defences.Overdue)
	v[run.KVLeaderHandovers] = float64(m.Defences.HandOvers)
	v[run.KVStepDowns] = float64(m.Defences.StepDowns)
	set := func(name, word string, x float64) { v[run.MetricName(name, word)] = x }
	for pause, h := range map[string]kvserver.RuntimeH{
		"gc_pause": m.Runtime.GCPauses, "other_pause": m.Runtime.OtherPauses, "sched": m.Runtime.SchedLatency,
	} {
		set(run.KVPauseCount, pause, float64(h.Count))
		set(run.KVPauseP99, pause, float64(h.P99NS))
		set(run.KVPauseMax, pause, float64(h.MaxNS))
	}
	steps := map[string]kvserver.Latency{
		"lock_apply_wait": m.Locks.ApplyWait, "lock_apply_hold": m.Locks.ApplyHold, "lock_read_wait": m.Locks.ReadWait,
		"lock_read_hold": m.Locks.ReadHold,
		"codec_encode":   m.Codec.Encode.Entry, "codec_decode": m.Codec.Decode.Entry,
	}
	if d := m.Downstream; d != nil {
		v[run.KVDownstreamQueued] = float64(d.Queued)
		v[run.KVDownstreamWrites] = float64(d.Writes)
		v[run.KVDownstreamFailed] = float64(d.Failed)
		v[run.KVDownstreamRetried] = float64(d.Retried)
		v[run.KVDownstreamDropped] = float64(d.Dropped)
		v[run.KVDownstreamTimeouts] = float64(d.Late)
		steps[run.KVStepDownstreamWait] = d.Wait
	}
	for step, l := range steps {
		set(run.KVStepCount, step, float64(l.Count))
		set(run.KVStepTime, step, float64(l.SumNS))
		set(run.KVStepMax, step, float64(l.MaxNS))
	}
	for codec, c := range map[string]kvserver.Coding{"codec_encode": m.Codec.Encode, "codec_decode": m.Codec.Decode} {
		set(run.KVCodecCommands, codec, float64(c.Commands))
		set(run.KVCodecBytes, codec, float64(c.Bytes))
	}
	addRaftMetrics(v, "raft", m.Raft)
	for i, shardMetrics := range m.Shards {
		shard := fmt.Sprint("shard", i)
		set(run.KVShardEntries, shard, float64(shardMetrics.Entries))
		set(run.KVShardQueued, shard, float64(shardMetrics.Queued))
		addRaftMetrics(v, shard+"_raft", shardMetrics.Raft)
	}
	return v
}

// addRaftMetrics adds the statistics of one Raft group to v. With several shards, the metrics with the plain raft_
// prefix are those of shard 0.
func addRaftMetrics(v map[string]float64, group string, stats map[string]string) {
	for name, stat := range map[string]string{
		run.KVRaftCommitIndex: "commit_index", run.KVRaftAppliedIndex: "applied_index",
		run.KVRaftLastLogIndex: "last_log_index",
		run.KVRaftTerm:         "term", run.KVRaftPendingApplies: "fsm_pending", run.KVRaftLastContact: "last_contact",
	} {
		if x, err := strconv.ParseFloat(stats[stat], 64); err == nil {
			v[run.MetricName(name, group)] = x
		}
	}
	if role, ok := map[string]float64{"Follower": 0, "Candidate": 1, "Leader": 2}[stats["state"]]; ok {
		v[run.MetricName(run.KVRaftRole, group)] = role
	}
}

// Digests implements [cluster.Replicated].
func (server *Server) Digests(ctx context.Context, n *cluster.Node) ([]cluster.Digest, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*inside.QueryTimeout)
	defer cancel()
	var st kvserver.StateHash
	if err := adminGet(ctx, n.Admin(), "/statehash", &st); err != nil {
		return nil, err
	}
	if st.Shards == nil {
		return []cluster.Digest{{Applied: st.Applied, SHA256: st.SHA256}}, nil
	}
	var out []cluster.Digest
	for _, shardHash := range st.Shards {
		out = append(out, cluster.Digest{Applied: shardHash.Applied, SHA256: shardHash.SHA256})
	}
	return out, nil
}
