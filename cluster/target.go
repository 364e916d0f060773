package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

// A Status is the state that a node reports at one instant.
type Status struct {
	Node   string
	Ready  bool   // set if the node serves requests, or knows which node does
	Role   string // leader, follower or candidate; "" if the target has no roles
	Leader string // the node that this node regards as leader; "" for none
	Term   uint64
	// Applied is the node's position: how much of the replicated log it has applied. Read it with [Status.Position].
	Applied uint64
	// Replication describes what Applied means, or why it is missing.
	Replication Replication
	// Shards has one entry per Raft group, if there are several. Ready then covers all shards, and the other fields
	// describe shard 0.
	Shards []ShardStatus
	Err    error // why the query failed
	// RoleOnly is true if the node reports its own role but cannot name its leader. Such a node is assumed to follow
	// whichever node claims to be the leader.
	RoleOnly bool
	// Unmatched is set if the node's reply to the leader query did not match the expected pattern, and then describes
	// that reply. The node's role is then reported as follower.
	Unmatched string
	// RoleAnswer is the node's reply to the leader query, if that is neither a known role nor a node.
	RoleAnswer string
	// RoleAssumed is set if Role is follower only for lack of a proper reply, which an overloaded leader may send too.
	RoleAssumed bool
	// ClaimCount rises whenever a leader must have been elected again, as after a restart. It is 0 if that is unknown.
	// Only a probe without a term needs it.
	ClaimCount int
	// ClaimedAfter is the last time at which the node is known not to have led. The cluster sets it.
	ClaimedAfter time.Time
	// Absent is true if the node holds no copy of the shard. The node then names the leader, but has no role and no
	// applied index.
	Absent bool

	Group     string     // name of the node's [Group]; set by the cluster
	Set       string     // name of the node's replica set (see [Group.Set]); set by the cluster
	Leaders   Leadership // how many leaders each of its shards has (see [Group.Leaders]); set by the cluster
	Auxiliary bool       // set if the node is not a replica of the store; see [Cluster.AllStatuses]
}

// Replication describes a node's position in the replicated log. All fields are optional.
type Replication struct {
	// Known is set if the node reported a position. Without it, a position of 0 counts as unknown.
	Known bool
	// Problem is the reason why the position is unknown, such as a missing privilege.
	Problem string
	// Unit is what the position counts, in the plural, such as "bytes". The default is "entries".
	Unit string
	// Log identifies the log in which the position counts. Nodes with different logs are not compared.
	Log string
	// Delay is how long the node is configured to wait before it applies an entry.
	Delay time.Duration
	// MaxPause is how long the node may make no progress although it works, such as between two attempts to reconnect.
	MaxPause time.Duration
	// PauseReason is set while the node may make no progress for an unknown time although it works. It explains why, as
	// in "it is copying all data".
	PauseReason string
	// ReadAt is when the position was read, if that was before this status.
	ReadAt time.Time
	// Exempt is set if the node is not meant to follow the log, such as an arbiter.
	Exempt bool
}

// Position returns how much of the replicated log the node has applied, and whether that is known.
func (s Status) Position() (position uint64, known bool) {
	holdsCopy := !s.Absent && !s.Replication.Exempt
	reported := s.Applied > 0 || s.Replication.Known
	return s.Applied, s.Err == nil && holdsCopy && reported
}

// A ShardStatus is a node's state in one Raft group; see [Status].
type ShardStatus struct {
	Role, Leader  string
	Term, Applied uint64
	Absent        bool
}

// Shard returns the status of shard i, as if it were the node's only one.
func (s Status) Shard(i int) Status {
	if i < len(s.Shards) {
		one := s.Shards[i]
		s.Role = one.Role
		s.Leader = one.Leader
		s.Term = one.Term
		s.Applied = one.Applied
		s.Absent = one.Absent
	} else if i > 0 && s.Err == nil {
		s = Status{Node: s.Node, Group: s.Group, Set: s.Set, Leaders: s.Leaders, Auxiliary: s.Auxiliary}
		s.Err = fmt.Errorf("it has no shard %d", i)
	}
	s.Shards = nil
	return s
}

// Shard returns, for each node in st, the node's status in shard i.
func Shard(st []Status, i int) []Status {
	out := make([]Status, len(st))
	for n, s := range st {
		out[n] = s.Shard(i)
	}
	return out
}

// Shards returns the largest number of shards that a node reports, at least 1.
func Shards(st []Status) int {
	n := 1
	for _, s := range st {
		n = max(n, len(s.Shards))
	}
	return n
}

// A Target is the system under test, or another program that runs on nodes. It supplies a node's command and queries
// the node's status. Its client side is a workload.Dialer.
type Target interface {
	// Command returns the command for n. It is called before every start.
	Command(n *Node) Command
	// Status queries n for its status. If it returns [errors.ErrUnsupported], n counts as ready while it runs.
	Status(ctx context.Context, n *Node) (Status, error)
}

// The following interfaces are optional capabilities of a [Target]. A fault or a scenario field that needs a capability
// that the target lacks is rejected, with an error that names the capability.

// A Server is a target that accepts client connections.
type Server interface {
	// ClientPort returns the TCP port for clients.
	ClientPort() int
}

// A Speaker is a [Server] that names the protocol that its clients use. A target implements Speaker if that protocol
// has options, or is not named after the target.
type Speaker interface {
	Server
	// Protocol returns the name of the protocol's dialer and the options for its clients.
	Protocol() (name string, options map[string]string)
}

// An Installed target runs a program that is installed on this host.
type Installed interface {
	// Program returns the program's host path and its version, "" if unknown.
	Program() (path, version string)
}

// Furnished is implemented by targets that customize the sandboxes of their nodes, for example with extra mounts or a
// container image.
type Furnished interface {
	// Furniture returns the options for the sandboxes.
	Furniture() Furniture
}

// Furniture is the set of sandbox options that a target requests for its nodes: mounts, a container, host names and
// resource limits.
type Furniture struct {
	Show  []string // absolute paths of host files and directories to mount in the sandbox at the same path
	Image string   // root directory that replaces the host's programs, libraries and /etc; optional

	Container *Container // runs the target in a container image; optional; Show and Image are then not needed

	TmpBytes, ShmBytes int64    // sizes of /tmp and /dev/shm; default [DefaultTmpBytes] and [DefaultShmBytes]
	Hostname           string   // the host name that uname reports; default: the node's name
	Aliases            []string // extra names for these nodes, which all nodes and the clients can resolve
	ExtraHosts         []string // extra lines for these nodes' /etc/hosts, such as "10.0.0.1 db"
	Limits             Limits
}

// A Pinger is a [Server] that defines a liveness request. brownout sends that request to verify that a fault has made a
// node unresponsive.
type Pinger interface {
	Server
	Ping() Ping
}

// Guarded is implemented by a [Pinger] that requires a TLS handshake or a login before it replies to pings.
type Guarded interface {
	// Admit performs the TLS handshake or the login on a new connection to n, so that the connection can carry pings.
	// It closes conn on error.
	Admit(ctx context.Context, n *Node, conn net.Conn) (net.Conn, error)
}

// A Ping is a request that every running node answers at once, whatever its role.
type Ping struct {
	Port    int    // TCP port; 0 for the client port
	Request string // bytes to send, repeatedly on one connection
	// Answers lists the prefixes that a valid reply line may have. If it is nil, any HTTP response is valid.
	Answers []string
}

// An Administered target serves an HTTP admin API on the Unix socket [Node.Admin]. brownout uses that API to inject and
// verify faults inside the target's process.
type Administered interface {
	// AdminPaths returns the endpoints that the target implements in the same way as kvserver, such as /fault/lock and
	// /clock.
	AdminPaths() []string
}

// A Metered target exports metrics.
type Metered interface {
	// Metrics returns a node's counters by their names in [run.Metrics].
	Metrics(ctx context.Context, n *Node) (map[string]float64, error)
}

// Syncing is implemented by targets whose metrics include their own fsync latency.
type Syncing interface {
	Metered
	// Syncs returns the number of fsync calls and their total duration in nanoseconds, given the result of Metrics. ok
	// is false if metrics does not include those values.
	Syncs(metrics map[string]float64) (n, ns float64, ok bool)
}

// A Configured target reports its settings.
type Configured interface {
	// Settings returns the target's active settings, including defaults. downstream holds the settings for the cache,
	// and is nil without a cache.
	Settings() (config, downstream map[string]string, err error)
}

// A Resettable target can restart a single node with different settings.
type Resettable interface {
	Configured
	// Reset overrides the given settings for n, starting with n's next start. It returns the settings in the format
	// that InForce reports, so that the two results can be compared.
	Reset(n *Node, settings map[string]string) (map[string]string, error)
	// InForce queries n for the settings that it is currently running with.
	InForce(ctx context.Context, n *Node) (map[string]string, error)
}

// Caching is implemented by targets that can also send each write to the cluster's cache node; see [Config.Cache].
type Caching interface {
	// Through enables write-through to the cache, with the given settings. It is called before the first node starts.
	Through(settings map[string]string) error
}

// A Sharded target splits its keys among several groups of replicas.
type Sharded interface {
	// Shards returns the number of shards, at least 1.
	Shards() int
}

// A Replicated target can hash its state, so that replicas can be compared.
type Replicated interface {
	// Digests returns one digest for each of n's shards.
	Digests(ctx context.Context, n *Node) ([]Digest, error)
}

// AsReplicated returns t as a [Replicated] target, if it can hash its state. A target that can do so only with some
// settings also has the method HashesState() bool.
func AsReplicated(t Target) (_ Replicated, canHash bool) {
	if optional, isOptional := t.(interface{ HashesState() bool }); isOptional && !optional.HashesState() {
		return nil, false
	}
	r, canHash := t.(Replicated)
	return r, canHash
}

// A LocalReader is a target whose replicas are known not to forward reads. Equal answers then show equal data.
type LocalReader interface {
	// ReadsOwnCopy reports whether a replica answers a read from its own copy of the data.
	ReadsOwnCopy() bool
}

// A Digest is a hash of a replica's state. It is equal on replicas that have applied the same entries of their log.
type Digest struct {
	Applied uint64 // index of the last applied entry
	// Compacted is the index at which the hashed history begins, if a compaction does not advance Applied.
	Compacted uint64
	SHA256    string
}

// IsComparableTo reports whether two correct replicas with these digests must have the same hash.
func (d Digest) IsComparableTo(other Digest) bool {
	return d.Applied == other.Applied && d.Compacted == other.Compacted
}

// ClientAddr returns the client address of t on n, or "" if t is not a [Server].
func ClientAddr(t Target, n *Node) string {
	s, ok := t.(Server)
	if !ok {
		return ""
	}
	return n.Addr(s.ClientPort())
}

// Serves reports whether the admin API of target t has an HTTP endpoint at path; see [Administered].
func Serves(t Target, path string) bool {
	a, ok := t.(Administered)
	return ok && slices.Contains(a.AdminPaths(), path)
}
