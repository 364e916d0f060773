package cluster

import (
	"context"
	"slices"
)

// leaderOf returns the node that claims leadership in the highest term. Without such a claim it returns the leader
// that the nodes of that term report, unless that node denies it. A partitioned or paused leader that has not yet
// learned of its replacement loses by its lower term.
func leaderOf(st []Status) (node string, term uint64) {
	claimed := false
	for _, s := range st {
		if s.Err != nil {
			continue
		}
		claims := s.Role == RoleLeader
		switch {
		case claims && (!claimed || s.Term > term):
			node = s.Node
			term = s.Term
			claimed = true
		case !claims && !claimed && s.Leader != "" && (node == "" || s.Term > term) && !denies(st, s.Leader, s.Term):
			node = s.Leader
			term = s.Term
		}
	}
	return node, term
}

// denies says whether a node that others believe to lead in a term says itself
// that it does not: it stepped down, and they have not noticed.
func denies(st []Status, node string, term uint64) bool {
	for _, s := range st {
		if s.Node == node {
			return s.Err == nil && s.Role != "" && s.Role != RoleLeader && s.Term >= term
		}
	}
	return false
}

// agreed says whether all nodes are ready and name one leader of each shard, or have no such notion.
func agreed(st []Status) bool {
	for shard := range Shards(st) {
		all := Shard(st, shard)
		naming := slices.DeleteFunc(slices.Clone(all), func(s Status) bool { return s.RoleOnly })
		for _, s := range all {
			switch {
			case s.Err != nil || !s.Ready:
				return false
			case !s.RoleOnly && (s.Leader != naming[0].Leader || s.Role != "" && s.Leader == ""):
				return false
			case s.RoleOnly && s.Role != "" && !slices.ContainsFunc(all, leads):
				return false
			}
		}
	}
	return true
}

func leads(s Status) bool { return s.Role == RoleLeader }

// A Prober is a target whose readiness can be checked apart from its role, which may depend on a setup step. Its
// [Target.Status] may reuse a passed check.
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
	Node string // "" if every node is ready but they agree on no leader
	Err  error

	Auxiliary bool // Node is not a replica of the store; see [Group]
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
