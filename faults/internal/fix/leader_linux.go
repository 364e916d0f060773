package fix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// These are the timeouts of a leadership transfer.
const (
	stepDownTimeout = 2 * time.Second  // for a node that is about to stop
	transferTimeout = 10 * time.Second // the timeout for transferring all shards of a node
)

// shardsLedBy returns the shards that a node leads. If it is too slow to answer, its followers' word counts.
func shardsLedBy(st []cluster.Status, node string) (shards []int) {
	for i := range cluster.Shards(st) {
		replicas := cluster.Shard(st, i)
		named, _ := cluster.Select("leader", replicas, nil)
		for _, s := range replicas {
			if s.Node == node && (s.Role == cluster.RoleLeader || (isSlowToAnswer(s) && slices.Contains(named, node))) {
				shards = append(shards, i)
			}
		}
	}
	return shards
}

func isSlowToAnswer(s cluster.Status) bool {
	return s.Err != nil && !errors.Is(s.Err, cluster.ErrNotRunning)
}

// awaitRoleOf returns the nodes' statuses once they show whether a node leads, or else the last ones before ctx ends.
func awaitRoleOf(ctx context.Context, b *fault.Bench, node string) []cluster.Status {
	const interval = 50 * time.Millisecond
	isSilent := func(s cluster.Status) bool { return s.Node == node && isSlowToAnswer(s) }

	for {
		statuses := b.Statuses(ctx)
		isKnown := !slices.ContainsFunc(statuses, isSilent) || shardsLedBy(statuses, node) != nil
		if isKnown || !clock.Sleep(ctx, interval) {
			return statuses
		}
	}
}

// leaderOf returns the node that the selector "leader" chooses in a shard, if that node confirms its role.
func leaderOf(b *fault.Bench, st []cluster.Status, shard int) (*cluster.Node, error) {
	names, err := cluster.Select("leader", cluster.Shard(st, shard), nil)
	if err != nil {
		return nil, err
	}
	for _, s := range cluster.Shard(st, shard) {
		if s.Node == names[0] && s.Role == cluster.RoleLeader {
			return b.Node(s.Node)
		}
	}
	return nil, fmt.Errorf("%s does not confirm that it leads", names[0])
}

// moveLeader transfers the leadership of every shard that the nodes lead.
func moveLeader(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	limit := max(transferTimeout, f.For)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	var leaders []*cluster.Node
	for _, n := range nodes {
		statuses := awaitRoleOf(ctx, b, n.Name())
		shards := shardsLedBy(statuses, n.Name())
		if len(shards) == 0 {
			return nil, fmt.Errorf("%s is not the leader of any shard", n.Name())
		}
		to, err := chooseNewLeader(b, statuses, n, f)
		if err != nil {
			return nil, err
		}
		t, _ := n.Target().(cluster.Transferring)
		if f.Commands != nil {
			t = &commandRunner{b: b, Commands: f.Commands}
		}
		newLeaders, err := transferLeadership(ctx, b, t, n, to, shards)
		if err == nil {
			err = runVerifyCommand(ctx, b, f, newLeaders[0], newLeaders[0])
		}
		if err != nil {
			return nil, err
		}
		leaders = append(leaders, newLeaders...)
	}
	names := joinNames(leaders)
	return alreadyVerified(map[string]any{"leader": names}, "%s is now the leader", names)
}

// chooseNewLeader returns the node to which the action f moves the leadership of oldLeader, or nil if f leaves that
// choice to the store. Of several selected nodes, it takes the first member of the replica set that responds.
func chooseNewLeader(b *fault.Bench, st []cluster.Status, oldLeader *cluster.Node, f plan.Fix) (*cluster.Node, error) {
	to := f.Params.String("to")
	if to == "" {
		return nil, nil
	}
	names, err := cluster.Select(to, st, seed.Stream(b.Seed, "new leader/"+f.ID))
	if err != nil {
		return nil, err
	}
	candidates := slices.DeleteFunc(slices.Clone(oldLeader.Peers()), func(n *cluster.Node) bool {
		return n == oldLeader || !n.IsMember() || !slices.Contains(names, n.Name())
	})
	switch {
	case len(candidates) == 0 && slices.Contains(names, oldLeader.Name()):
		return nil, fmt.Errorf("%s is the leader already", oldLeader.Name())
	case len(candidates) == 0:
		return nil, fmt.Errorf("%s is not a member", to)
	}
	responding := slices.IndexFunc(candidates, func(n *cluster.Node) bool {
		return slices.ContainsFunc(st, func(s cluster.Status) bool { return s.Node == n.Name() && s.Err == nil })
	})
	return candidates[max(responding, 0)], nil
}

// transferLeadership retries until newLeader leads all the shards, and returns the new leaders. If newLeader is nil,
// any leader other than oldLeader is accepted. It is not enough that oldLeader has stepped down, since it may be
// elected again.
func transferLeadership(
	ctx context.Context, b *fault.Bench, t cluster.Transferring, oldLeader, newLeader *cluster.Node, shards []int,
) (leaders []*cluster.Node, err error) {
	asked := map[leadership]bool{}
	err = retry(ctx, "transfer the leadership from "+oldLeader.Name(), func() (err error) {
		st := oldLeader.PeerStatuses(ctx)
		leaders = nil
		for _, shard := range shards {
			leader, noLeaderErr := leaderOf(b, st, shard)
			if noLeaderErr != nil && slices.Contains(shardsLedBy(st, oldLeader.Name()), shard) {
				leader, noLeaderErr = oldLeader, nil
			}

			switch {
			case noLeaderErr != nil:
				err = errors.Join(err, noLeaderErr)
			case leader == newLeader, newLeader == nil && leader != oldLeader:
				leaders = append(leaders, leader)
			default:
				var sendErr error
				if current := leadershipOf(leader, st, shard); !asked[current] {
					sendErr = t.TransferLeader(ctx, leader, newLeader, shard)
					asked[current] = mayTakeEffect(sendErr)
				}
				err = errors.Join(err, cmp.Or(sendErr, fmt.Errorf("%s is still the leader", leader.Name())))
			}
		}
		return err
	})
	return leaders, err
}

// A leadership is one term of a node as the leader of a shard. It gets one request to hand over.
type leadership struct {
	node  *cluster.Node
	shard int
	term  uint64
}

func leadershipOf(leader *cluster.Node, st []cluster.Status, shard int) leadership {
	l := leadership{node: leader, shard: shard}
	for _, s := range cluster.Shard(st, shard) {
		if s.Node == leader.Name() || s.Leader == leader.Name() {
			l.term = max(l.term, s.Term)
		}
	}
	return l
}

// stepDown tries to move the leadership away from a node that is about to stop. If that fails, the other nodes hold an
// election.
func stepDown(ctx context.Context, b *fault.Bench, n *cluster.Node) {
	t, ok := n.Target().(cluster.Transferring)
	if !ok || len(n.Peers()) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stepDownTimeout)
	defer cancel()
	_, _ = transferLeadership(ctx, b, t, n, nil, shardsLedBy(b.Statuses(ctx), n.Name()))
}

// oneLineMessage returns the message of an error as one line, without the node's log that it may quote.
func oneLineMessage(err error) string { return run.FirstLine(run.ErrorSummary(err)) }
