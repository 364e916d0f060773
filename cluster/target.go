package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"
)

// A Command describes a program to run in a node's sandbox.
type Command struct {
	Argv []string // Argv[0] is a path inside the sandbox; "/bin/brownout" is this binary
	Env  []string
	// Files are written before each start, owned by the node's user. Keys are paths relative to the sandbox's root.
	Files map[string][]byte
	// Init is a command that runs before Argv whenever the node's disk is empty, with the same Env and Files. Its
	// writes are made durable.
	Init []string

	Restart      RestartPolicy
	MaxRestarts  int            // maximum number of consecutive restarts by the policy; 0 means no limit
	RestartDelay time.Duration  // fixed pause before a restart by the policy; 0 selects exponential backoff
	OneShot      bool           // set if the program is meant to finish with exit code 0; see [Node.Completed]
	StopSignal   syscall.Signal // signal that [Node.Terminate] sends first; default SIGTERM
}

// A Status is the state that a node reports at one instant.
type Status struct {
	Node   string
	Ready  bool   // set if the node serves requests, or knows which node does
	Role   string // leader, follower or candidate; "" if the target has no roles
	Leader string // the node that this node regards as leader; "" for none
	Term   uint64
	// Applied is the index of the last log entry that the node has applied.
	Applied uint64
	// Shards has one entry per Raft group, if there are several. Ready then covers all shards, and the other fields
	// describe shard 0.
	Shards []ShardStatus
	Err    error // why the query failed
	// RoleOnly is true if the node reports only its role and need not name its leader. It counts as agreeing if any
	// node claims to lead.
	RoleOnly bool
	// Unmatched describes the node's reply to the leader query if that reply was not understood, and is "" otherwise.
	// After such a reply, the node counts as a follower.
	Unmatched string
	// Absent is true if the node holds no copy of the shard. The node then names the leader, but has no role and no
	// applied index.
	Absent bool

	Group     string     // name of the node's [Group]; set by the cluster
	Set       string     // name of the node's replica set (see [Group.Set]); set by the cluster
	Leaders   Leadership // how many leaders each of its shards has (see [Group.Leaders]); set by the cluster
	Auxiliary bool       // set if the node is not a replica of the store; see [Cluster.AllStatuses]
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

// Shard returns every node's status of shard i.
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

// The following interfaces are optional capabilities of a [Target]. If a fault or a scenario field needs one that the
// target lacks, it is rejected with an error that names the missing capability.

// A Server is a target that accepts client connections.
type Server interface {
	// ClientPort returns the TCP port for clients.
	ClientPort() int
}

// A Speaker is a [Server] that specifies its client protocol, because the protocol has options or its name differs from
// the target's name.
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

// A Furnished target configures its sandboxes, for example with extra mounts or a container image; see [Furniture].
type Furnished interface {
	Furniture() Furniture
}

// Furniture holds a target's options for its sandboxes: mounts, a container, host names and resource limits.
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

// A Pinger is a [Server] with a liveness request, which probes use to verify faults that stop a node.
type Pinger interface {
	Server
	Ping() Ping
}

// A Guarded target is a [Pinger] that answers only after a TLS handshake or a login.
type Guarded interface {
	// Admit performs the TLS handshake or the login on a new connection to n, so that the connection can carry pings.
	// It closes conn on error.
	Admit(ctx context.Context, n *Node, conn net.Conn) (net.Conn, error)
}

// A Ping is a request that every running node answers at once, whatever its role.
type Ping struct {
	Port    int      // TCP port; 0 for the client port
	Request string   // bytes to send, repeatedly on one connection
	Answers []string // accepted prefixes of the reply line; nil accepts any HTTP response
}

// An Administered target serves HTTP on the socket [Node.Admin], through which faults inside its process are injected
// or verified.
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

// A Syncing target reports its own fsync latency.
type Syncing interface {
	Metered
	// Syncs extracts the number of fsync calls and their total time in ns from metrics. ok is false if metrics lacks
	// them.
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
	// Reset overrides settings from n's next start on. It returns them in the form in which InForce will report them.
	Reset(n *Node, settings map[string]string) (map[string]string, error)
	// InForce queries n for its active settings.
	InForce(ctx context.Context, n *Node) (map[string]string, error)
}

// A Caching target can write through to the cluster's cache.
type Caching interface {
	// Through makes the target write through to the cache, with the given settings. It is called before the first
	// start.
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

// A Digest is a hash of a replica's state. It is equal on replicas that have applied the same entries of their log.
type Digest struct {
	Applied uint64 // index of the last applied entry
	SHA256  string
}

// ClientAddr returns the client address of t on n, or "" if t is not a [Server].
func ClientAddr(t Target, n *Node) string {
	s, ok := t.(Server)
	if !ok {
		return ""
	}
	return n.Addr(s.ClientPort())
}

// Serves reports whether a target implements the HTTP endpoint path on its admin socket; see [Administered].
func Serves(t Target, path string) bool {
	a, ok := t.(Administered)
	return ok && slices.Contains(a.AdminPaths(), path)
}
