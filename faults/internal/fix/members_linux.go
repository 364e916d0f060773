package fix

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/process"
	"brownout/internal/plan"
)

// reconfigurerFor returns the implementation of membership changes: the action's commands if it has any, and otherwise
// the node's target.
func reconfigurerFor(b *fault.Bench, n *cluster.Node, f plan.Fix) cluster.Reconfigurable {
	if f.Commands != nil {
		return &commandRunner{b: b, Commands: f.Commands}
	}
	t, _ := n.Target().(cluster.Reconfigurable) // the fix's Lacks function has checked the type
	return t
}

// findCoordinator returns the node that a membership change is sent to. That is the leader or, in a store without
// roles, any running member except the one that is added or removed.
func findCoordinator(ctx context.Context, b *fault.Bench, affectedNode *cluster.Node) (*cluster.Node, error) {
	st := affectedNode.PeerStatuses(ctx)
	if slices.ContainsFunc(st, func(s cluster.Status) bool { return s.Role != "" }) {
		return leaderOf(b, st, 0)
	}
	i := slices.IndexFunc(st, func(s cluster.Status) bool { return s.Ready && s.Node != affectedNode.Name() })
	if i < 0 {
		return nil, errors.New("no other member is ready")
	}
	return b.Node(st[i].Node)
}

// changeMembership sends a membership change until the store accepts or rejects it. It then waits until the store's
// member list contains n, or omits n if wantListed is false. After an error, unchanged is true if the membership is
// certainly the same as before.
func changeMembership(
	ctx context.Context, b *fault.Bench, n *cluster.Node, f plan.Fix, wantListed bool, send func(via *cluster.Node) error,
) (members []string, unchanged bool, err error) {
	var via *cluster.Node
	sent := 0
	err = retry(ctx, "the outcome is unknown", func() (err error) {
		if via, err = findCoordinator(ctx, b, n); err != nil {
			return err
		}
		sent++
		return send(via)
	})
	if err != nil {
		// A user's command may fail even though it changed the membership, so its failure does not prove that nothing
		// changed.
		return nil, sent == 0 || (sent == 1 && cluster.Rejected(err) && f.Commands == nil), err
	}
	if f.Commands != nil {
		if other, err := findCoordinator(ctx, b, n); err == nil {
			via = other
		}
		if peers := slices.DeleteFunc(n.Peers(), func(o *cluster.Node) bool { return o == n }); via == n {
			via = peers[0]
		}
		return nil, false, runVerifyCommand(ctx, b, f, via, n)
	}
	return members, false, retry(ctx, "the outcome is unknown", func() error {
		listed, names, err := n.Listed(ctx)
		members = names
		if err == nil && listed != wantListed {
			err = fmt.Errorf("the store reports the members %s", strings.Join(names, ", "))
		}
		return err
	})
}

// addMember adds the node that the action names, or else one that was removed.
func addMember(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	ctx, cancel := withNodeTimeout(ctx, f)
	defer cancel()
	n := nodes[0]
	inDoubt := b.Cluster.Reconcile(ctx)
	was := n.Membership()
	switch was {
	case cluster.Member, cluster.Down:
		return nil, fmt.Errorf("%s is a member already", n.Name())
	case cluster.Joining, cluster.Leaving: // the store may still rely on this node's data
		return nil, fmt.Errorf("the outcome of an earlier change of %s is unknown, so its data are kept", n.Name())
	case cluster.Removed:
		if err := checkWipeIsSafe(b, n, inDoubt); err != nil {
			return nil, err
		}
		if err := wipeData(ctx, n); err != nil {
			return nil, fmt.Errorf("wipe %s: %w", n.Name(), err)
		}
	case cluster.Spare:
	}
	overrideCommand(n, f.Commands)
	n.ChangeMembership(cluster.Joining)
	startCount := n.Lives()
	start := func(ctx context.Context) error {
		switch {
		case n.Running():
			return nil
		case process.BenchOf(b).Downs.IsKeptDown(n.Name()):
			return errors.New("a fault keeps the node down")
		case n.Lives() > startCount+2:
			return n.WaitReady(ctx) // returns an error that explains why the node exited
		}
		return admin.StartNode(ctx, b, n)
	}
	t := reconfigurerFor(b, n, f)
	members, unchanged, err := changeMembership(ctx, b, n, f, true, func(via *cluster.Node) error {
		return t.AddMember(ctx, via, n, start)
	})
	if err == nil {
		err = b.WaitReady(ctx, n)
	}
	if err != nil {
		if unchanged && n.Lives() == startCount {
			n.ChangeMembership(cluster.Removed)
		}
		return nil, err
	}
	err = waitCaughtUp(ctx, b, n)
	n.ChangeMembership(cluster.Member)
	if err != nil {
		return nil, err
	}
	return verifiedMembership(b, members, n.Name()+" joined"+caughtUpSuffix(ctx, n))
}

// checkWipeIsSafe returns an error if one of the nodes whose membership is in doubt belongs to n's replica set. Such a
// node may have been removed without knowing it. It then still counts n as a voter, and wins with the vote of an empty
// n, although it lacks acknowledged writes.
func checkWipeIsSafe(b *fault.Bench, n *cluster.Node, inDoubt []string) error {
	for _, name := range inDoubt {
		if other, err := b.Node(name); err == nil && other.Set() == n.Set() {
			return fmt.Errorf("the outcome of an earlier change of %s is unknown, so the data of %s are kept", name, n.Name())
		}
	}
	return nil
}

// wipeData stops a removed node and deletes its data.
func wipeData(ctx context.Context, n *cluster.Node) error {
	if err := n.Stop(ctx); err != nil {
		return err
	}
	entries, err := os.ReadDir(n.Data())
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(n.Data(), e.Name())))
	}
	return errors.Join(err, n.SyncDisk(ctx))
}

// removeMembers removes nodes one at a time. They keep their data, and keep running unless they exit by themselves.
func removeMembers(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	var members []string
	b.Cluster.Reconcile(ctx)
	err := forEachNode(ctx, b, nodes, f, func(ctx context.Context, n *cluster.Node) error {
		was := n.Membership()
		switch {
		case was == cluster.Spare || was == cluster.Removed:
			return errors.New("the node is not a member")
		case len(n.Peers()) == 1:
			return errors.New("the node is the last member")
		}
		stepDown(ctx, b, n)
		n.ChangeMembership(cluster.Leaving)
		t := reconfigurerFor(b, n, f)
		names, unchanged, err := changeMembership(ctx, b, n, f, false, func(via *cluster.Node) error {
			return t.RemoveMember(ctx, via, n)
		})
		members = names
		if err == nil {
			n.ChangeMembership(cluster.Removed)
		} else if unchanged {
			n.ChangeMembership(was)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return verifiedMembership(b, members, joinNames(nodes)+" left")
}

// verifiedMembership returns a [fault.VerifyFunc] that reports success, for a membership change that is already
// verified. reported is the store's member list, or nil if a user's command did the verification.
func verifiedMembership(b *fault.Bench, reported []string, what string) (fault.VerifyFunc, error) {
	if reported == nil {
		names := joinNames(b.Cluster.Nodes())
		return alreadyVerified(map[string]any{"members": names}, "%s; the members are %s", what, names)
	}
	names := strings.Join(reported, ", ")
	return alreadyVerified(map[string]any{"members": names}, "%s; the store reports the members %s", what, names)
}
