package cluster

import (
	"context"
	"errors"
)

// The interfaces in this file describe the actions that an operator can perform on a store. Each method sends one
// request and returns by the deadline of its context. The caller verifies the effect. It repeats a request that did not
// arrive or that the store turned away, but not one that timed out. A change of members may take several calls, so its
// method must skip the work that is already done.

// A Rejection is a store's definite refusal of an operator's request. After any other error the outcome is unknown.
type Rejection struct {
	Message string // the store's error message
}

func (r *Rejection) Error() string { return r.Message }

// Rejected reports whether err is a [*Rejection].
func Rejected(err error) bool {
	_, ok := errors.AsType[*Rejection](err)
	return ok
}

// A Transferring target can transfer leadership to another node.
type Transferring interface {
	// TransferLeader asks the leader of a shard to hand over. If to is nil, the target chooses an up-to-date follower.
	TransferLeader(ctx context.Context, leader, to *Node, shard int) error
}

// A Reconfigurable target can change its membership, in all shards. The parameter via is the node that receives the
// request: the leader of shard 0, or any member if the store has no leader.
type Reconfigurable interface {
	// AddMember makes n a full member. n is [Joining] and has an empty disk. AddMember calls start when the store needs
	// n's process. start does nothing if the process is running, and does not wait for readiness.
	AddMember(ctx context.Context, via, n *Node, start func(context.Context) error) error
	// RemoveMember removes n, which may be down and may be the same node as via. n's process may exit or keep running.
	RemoveMember(ctx context.Context, via, n *Node) error
	// MemberNames returns the names of the nodes that n regards as full members.
	MemberNames(ctx context.Context, n *Node) ([]string, error)
}

// A Maintenance is an operation on a node's stored data.
type Maintenance string

// Kinds of [Maintenance], named as in a scenario.
const (
	Snapshot   Maintenance = "store.snapshot"
	Compact    Maintenance = "store.compact"
	Defragment Maintenance = "store.defragment"
)

// Maintained is implemented by targets that support at least one [Maintenance] operation, such as a snapshot or a
// compaction.
type Maintained interface {
	// Maintain starts the operation on n. It may return before the operation has finished.
	Maintain(ctx context.Context, n *Node, op Maintenance) error
	// Marker reads a value that changes when the operation has finished on n, such as the index of the latest snapshot.
	Marker(ctx context.Context, n *Node, op Maintenance) (Marker, error)
}

// A Marker is a named value whose change shows that a [Maintenance] operation has finished.
type Marker struct {
	Name  string // name of the value in snake case, such as snapshot_index
	Value uint64
}

// An Upgradable target can restart a node with a different executable, which the settings passed to [Resettable.Reset]
// select.
type Upgradable interface {
	// Prepare is called with the settings of each planned restart, before the sandboxes are built. It locates the
	// executables that those settings name, and adds them to the target's sandbox options ([Furniture]).
	Prepare(settings map[string]string) error
}

// An Overridable target runs a user-supplied command, which can be replaced for a node before the node restarts.
type Overridable interface {
	// Override replaces n's environment variables and, unless command is nil, its command line, from its next start on.
	Override(n *Node, command []string, env map[string]string) (undo func())
}
