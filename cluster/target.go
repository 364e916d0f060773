package cluster

import (
	"context"
	"fmt"
	"slices"
)

// A Command is a program for a node's sandbox.
type Command struct {
	Argv []string // Argv[0] is a path inside the sandbox; "/bin/brownout" is this binary
	Env  []string
	// Files are written, relative to the sandbox's root, before the program starts, owned by the node's user.
	Files map[string][]byte
}

// A Status is what a node says of itself at one instant.
type Status struct {
	Node    string
	Ready   bool   // serves, or knows who does
	Role    string // leader, follower, candidate; "" where the target has no such notion
	Leader  string // node it believes to lead; "" for none
	Term    uint64
	Applied uint64
	// Shards are what it says of each Raft group, where the target has several;
	// what is above is then shard 0's, but Ready, which is all of theirs.
	Shards []ShardStatus
	Err    error // could not be asked

	Group     string // name of its [Group]; set by the cluster
	Auxiliary bool   // its group does not serve; see [Cluster.AllStatuses]
}

// A ShardStatus is what a node says of one Raft group; see [Status].
type ShardStatus struct {
	Role, Leader  string
	Term, Applied uint64
}

// Shard returns the status of one shard, as that of a node which has no other.
func (s Status) Shard(i int) Status {
	if i < len(s.Shards) {
		one := s.Shards[i]
		s.Role, s.Leader, s.Term, s.Applied = one.Role, one.Leader, one.Term, one.Applied
	} else if i > 0 && s.Err == nil {
		s = Status{Node: s.Node, Group: s.Group, Auxiliary: s.Auxiliary, Err: fmt.Errorf("it has no shard %d", i)}
	}
	s.Shards = nil
	return s
}

// Shard returns what all nodes say of one shard.
func Shard(st []Status, i int) []Status {
	out := make([]Status, len(st))
	for n, s := range st {
		out[n] = s.Shard(i)
	}
	return out
}

// Shards is how many shards there are, as far as the nodes say: at least one.
func Shards(st []Status) int {
	n := 1
	for _, s := range st {
		n = max(n, len(s.Shards))
	}
	return n
}

// A Target is what a cluster needs to know of the program on its nodes. The
// client half belongs to package workload, its consumer.
type Target interface {
	// Command returns what to run on n. It is asked again for every start.
	Command(n *Node) Command
	// Status asks n for its state. [errors.ErrUnsupported] means that the
	// target has no such notion; n then counts as ready while it lives.
	Status(ctx context.Context, n *Node) (Status, error)
}

// What follows are abilities that a target may have beside [Target]'s. A fault or a field
// of a scenario that needs one is refused for a target without it, and says what is missing.

// A Server has clients.
type Server interface {
	// ClientPort is where its nodes listen for them, by TCP.
	ClientPort() int
}

// A Speaker says which protocol its clients speak, where that is not named like the target or
// can be had in several ways.
type Speaker interface {
	Server
	// Protocol returns the name by which package workload knows it, and what its clients are told.
	Protocol() (name string, options map[string]string)
}

// An Installed target runs a program of this host.
type Installed interface {
	// Program returns its path on the host and which version it says it is, "" if it does not.
	Program() (path, version string)
}

// A Furnished target needs more in its nodes' sandboxes than the host's programs and libraries.
type Furnished interface {
	Furniture() Furniture
}

// Furniture is what a node sees of the host beside the usual; all of it read-only.
type Furniture struct {
	Show  []string // files and directories, absolute; seen in the sandbox at the same path
	Image string   // a directory whose content stands in for the host's programs, libraries and /etc; "" for the host's
}

// A Pinger can be asked whether it answers: faults that stop a node are measured by it.
type Pinger interface {
	Server
	Ping() Ping
}

// A Ping is a question that every node answers at once while it runs, whatever its role.
type Ping struct {
	Port    int      // where it is asked; 0 for the clients'
	Request string   // sent on a connection of a client, again and again
	Answers []string // what the line that answers it begins with: one of these; nil for any answer of HTTP
}

// An Administered target serves requests of ours by HTTP on its admin socket, see
// [Node.Admin]: some faults are given by the node's program itself, or measured by what it says.
type Administered interface {
	// AdminPaths are those that it serves as kvserver does: /fault/lock, /clock, ...
	AdminPaths() []string
}

// A Metered target counts what it does.
type Metered interface {
	// Metrics returns a node's counters by their names in [run.Metrics].
	Metrics(ctx context.Context, n *Node) (map[string]float64, error)
}

// A Syncing target says itself how long it waits for its disk.
type Syncing interface {
	Metered
	// Syncs returns how many fsyncs some metrics of its count, and how many ns they took; false
	// if these do not say.
	Syncs(metrics map[string]float64) (n, ns float64, ok bool)
}

// A Configured target has settings.
type Configured interface {
	// Settings returns those in force on every node, defaults included, and those by which
	// nodes write through to the cache, nil if they do not.
	Settings() (config, downstream map[string]string, err error)
}

// A Resettable target can start a node with other settings than the others.
type Resettable interface {
	Configured
	// Reset gives n some settings from its program's next start on, and returns them as
	// InForce will tell them.
	Reset(n *Node, settings map[string]string) (map[string]string, error)
	// InForce asks n's program for its settings.
	InForce(ctx context.Context, n *Node) (map[string]string, error)
}

// A Caching target can write through to the cluster's cache.
type Caching interface {
	// Through has it do so. It is called before the target is started.
	Through(settings map[string]string) error
}

// A Sharded target splits its keys among several groups of replicas.
type Sharded interface {
	// Shards is how many there are, at least one.
	Shards() int
}

// A Replicated target can be asked whether its replicas are equal.
type Replicated interface {
	// Digests returns one of the state of each shard that n has.
	Digests(ctx context.Context, n *Node) ([]Digest, error)
}

// A Digest is equal on replicas that have applied the same entries of their log.
type Digest struct {
	Applied uint64 // the last of them
	SHA256  string
}

// ClientAddr is where clients reach a target on n, "" if it is no [Server].
func ClientAddr(t Target, n *Node) string {
	s, ok := t.(Server)
	if !ok {
		return ""
	}
	return n.Addr(s.ClientPort())
}

// Serves reports whether a target's admin socket serves a path.
func Serves(t Target, path string) bool {
	a, ok := t.(Administered)
	return ok && slices.Contains(a.AdminPaths(), path)
}
