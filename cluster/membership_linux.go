package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// ChangeMembership records a node's new membership state and emits an event. In any state but [Member], the node's
// processes may exit without that counting as a crash.
func (n *Node) ChangeMembership(m Membership) {
	n.AllowExit(m != Member)
	n.SetMembership(m)
	if m == Joining {
		n.addedLater.Store(true)
	}
	n.emit(run.Event{Type: run.MemberChanged, Kind: m.String()})
}

// Status queries the node for at most 500 ms, whether or not it is a member.
func (n *Node) Status(ctx context.Context) Status { return n.status(ctx) }

// PeerStatuses returns the statuses from [Cluster.Statuses] that belong to n's replica set.
func (n *Node) PeerStatuses(ctx context.Context) []Status {
	return InSet(n.sandbox.cluster.Statuses(ctx), n.Set())
}

// RunsWith checks that one of the node's processes has all of args on its command line, and returns an error otherwise.
func (n *Node) RunsWith(args ...string) error {
	pids, err := n.Pids()
	for _, pid := range pids {
		line, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // the process may have exited
		have := strings.Split(string(line), "\x00")
		if !slices.ContainsFunc(args, func(a string) bool { return !slices.Contains(have, a) }) {
			return nil
		}
	}
	return errors.Join(err, fmt.Errorf("no process of %s runs with %s", n.name, strings.Join(args, " ")))
}

// Listed reports whether the store counts n as a member, and returns the member names that the store reports. It
// returns an error unless a majority of the other members agree.
func (n *Node) Listed(ctx context.Context) (listed bool, names []string, err error) {
	others := slices.DeleteFunc(n.Peers(), func(o *Node) bool { return o == n })
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout)
	defer cancel()
	lists := make([][]string, len(others))
	errs := make([]error, len(others))
	var wg sync.WaitGroup
	for i, o := range others {
		t, ok := o.Target().(Reconfigurable)
		if !ok {
			return false, nil, fmt.Errorf("%s does not report its members: %w", o.name, errors.ErrUnsupported)
		}
		wg.Go(func() { lists[i], errs[i] = t.MemberNames(ctx, o) })
	}
	wg.Wait()
	votes := map[bool]int{}
	for i, names := range lists {
		if errs[i] != nil {
			continue
		}
		listed = slices.Contains(names, n.name)
		votes[listed]++
		if votes[listed] > len(others)/2 {
			return listed, slices.Sorted(slices.Values(names)), nil
		}
	}
	err = fmt.Errorf("of %d other members, %d list %s and %d do not", len(others), votes[true], n.name, votes[false])
	return false, nil, errors.Join(append([]error{err}, errs...)...)
}

// Reconcile asks the store whether the nodes that are still [Joining] or [Leaving] are members, and updates their
// states. It returns the nodes whose state is still unknown.
func (c *Cluster) Reconcile(ctx context.Context) (unknown []string) {
	for _, n := range c.nodes {
		m := n.Membership()
		if m != Joining && m != Leaving {
			continue
		}
		switch listed, _, err := n.Listed(ctx); {
		case err == nil && listed && n.Running():
			n.ChangeMembership(Member)
		case err == nil && !listed && m == Leaving:
			n.ChangeMembership(Removed)
		default: // a joining node that is not listed may be a non-voting member (a Raft learner)
			unknown = append(unknown, n.name)
		}
	}
	return unknown
}

// Successor returns the best candidate to replace n as a shard's leader: the ready peer that has applied the most
// entries of that shard's log.
func (n *Node) Successor(ctx context.Context, shard int) (*Node, error) {
	var best *Node
	var maxApplied uint64
	for _, s := range Shard(n.PeerStatuses(ctx), shard) {
		if s.Node != n.name && s.Ready && !s.Absent && (best == nil || s.Applied > maxApplied) {
			best, _ = n.sandbox.cluster.Node(s.Node)
			maxApplied = s.Applied
		}
	}
	if best == nil {
		return nil, fmt.Errorf("no follower of %s is ready", n.name)
	}
	return best, nil
}
