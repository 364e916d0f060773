package cluster

import (
	"context"
	"slices"
)

// allAgreeOnLeaders reports whether all nodes are ready and each replica group agrees on its leaders.
func allAgreeOnLeaders(st []Status) bool {
	_, found := Disagreement(st)
	return !found
}

// A MismatchError means that a node's reply to a readiness or leader query does not match the pattern that the scenario
// expects. The scenario's definition of the query may be at fault.
type MismatchError struct {
	Text string // names the scenario field and its pattern, and quotes the most similar line of the reply
}

func (e *MismatchError) Error() string { return e.Text }

// A HintError is the reason why a node is not ready, together with a hint for the user. The hint would mislead while
// the node is still starting, so it is shown only when the wait times out, and not in progress messages.
type HintError struct {
	Err  error
	Hint string
}

func (e *HintError) Error() string { return e.Err.Error() + " (" + e.Hint + ")" }
func (e *HintError) Unwrap() error { return e.Err }

// A Prober is a target with a readiness probe that is independent of the node's role, since a node may get its role
// only after a setup step. Its [Target.Status] may reuse the result of a successful readiness probe.
type Prober interface {
	// Ready returns nil if n has just passed its readiness probe.
	Ready(ctx context.Context, n *Node) error
}

// Roles of a node.
const (
	RoleLeader    = "leader"
	RoleFollower  = "follower"
	RoleCandidate = "candidate"
)

// A NotReadyError means that the target, not the testbed, failed: it exited or did not become ready in time.
type NotReadyError struct {
	Node string // name of the node that failed; "" if every node is ready but they agree on no leader
	Err  error

	Auxiliary bool // set if the node is not a replica of the store; see [Group]
	Unmatched bool // set if the nodes reply, but not as the scenario expects; see [MismatchError]

	// Group is the replica group that agrees on no leader, if Node is "".
	Group *ReplicaGroup
}

func (e *NotReadyError) Error() string { return e.Err.Error() }
func (e *NotReadyError) Unwrap() error { return e.Err }

// OnlyNotReady reports whether every error that err wraps or joins is a [NotReadyError].
func OnlyNotReady(err error) bool {
	switch e := err.(type) {
	case *NotReadyError:
		return true
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(e.Unwrap(), func(err error) bool { return !OnlyNotReady(err) })
	case interface{ Unwrap() error }:
		return OnlyNotReady(e.Unwrap())
	}
	return false
}

type stoppedNodeKey struct{}

type stoppedNode struct {
	name    string
	resumed <-chan struct{}
}

// WithStoppedNode returns a context for a caller that has stopped the process of the node called name. Until resumed is
// closed, a status query with this context fails at once for that node, instead of waiting for its timeout.
func WithStoppedNode(ctx context.Context, name string, resumed <-chan struct{}) context.Context {
	return context.WithValue(ctx, stoppedNodeKey{}, stoppedNode{name, resumed})
}

// IsStopped reports whether [WithStoppedNode] marks the node called name as stopped, and the node has not resumed.
func IsStopped(ctx context.Context, name string) bool {
	stopped, ok := ctx.Value(stoppedNodeKey{}).(stoppedNode)
	select {
	case <-stopped.resumed:
		return false
	default:
		return ok && stopped.name == name
	}
}

type freshRolesKey struct{}

// WithFreshRoles returns a context in which a target does not answer a status query from an old run of a costly probe.
func WithFreshRoles(ctx context.Context) context.Context {
	return context.WithValue(ctx, freshRolesKey{}, true)
}

// WantsFreshRoles reports whether ctx comes from [WithFreshRoles].
func WantsFreshRoles(ctx context.Context) bool { return ctx.Value(freshRolesKey{}) != nil }
