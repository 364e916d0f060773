package fix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Timeouts of a leadership transfer.
const (
	moveEach = 2 * time.Second  // for one request
	moveAll  = 10 * time.Second // for all shards of a node
)

// shardsLedBy returns the shards that a node leads.
func led(st []cluster.Status, node string) (shards []int) {
	for i := range cluster.Shards(st) {
		for _, s := range cluster.Shard(st, i) {
			if s.Node == node && s.Role == cluster.RoleLeader {
				shards = append(shards, i)
			}
		}
	}
	return shards
}

// leaderOf returns the member that claims to lead a shard in the highest term.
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

// moveLeader transfers every shard that the nodes lead.
func moveLeader(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.Look, error) {
	limit := max(moveAll, f.For)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	to, named := b.Cluster.Node(f.Params.String("to"))
	if named && !to.IsMember() {
		return nil, fmt.Errorf("%s is not a member", to.Name())
	}
	var leaders []*cluster.Node
	for _, n := range nodes {
		shards := led(b.Statuses(ctx), n.Name())
		switch {
		case len(shards) == 0:
			return nil, fmt.Errorf("%s is not the leader of any shard", n.Name())
		case n == to:
			return nil, fmt.Errorf("%s is the leader already", n.Name())
		}
		t, _ := n.Target().(cluster.Transferring)
		if f.Commands != nil {
			t = &commands{b: b, Commands: f.Commands}
		}
		now, err := handOver(ctx, b, t, n, to, shards)
		if err == nil {
			err = confirm(ctx, b, f, now[0], now[0])
		}
		if err != nil {
			return nil, err
		}
		leaders = append(leaders, now...)
	}
	names := namesOf(leaders)
	return verified(map[string]any{"leader": names}, "%s is now the leader", names)
}

// transferLeadership retries until the node to leads all the shards, and returns the new leaders. If to is nil, any
// leader other than from will do. It is not enough that from has stepped down, since it may be elected again.
func handOver(
	ctx context.Context, b *fault.Bench, t cluster.Transferring, from, to *cluster.Node, shards []int,
) (leaders []*cluster.Node, err error) {
	err = until(ctx, "transfer the leadership from "+from.Name(), func() (err error) {
		st := from.PeerStatuses(ctx)
		leaders = nil
		for _, shard := range shards {
			leader, none := leaderOf(b, st, shard)
			switch {
			case none != nil:
				err = errors.Join(err, none)
			case leader == to, to == nil && leader != from:
				leaders = append(leaders, leader)
			default:
				once, cancel := context.WithTimeout(ctx, moveEach)
				// a user's command runs only once, so it gets the whole timeout
				if c, ok := t.(*commands); ok && !c.ran {
					once = ctx
				}
				stays := fmt.Errorf("%s is still the leader", leader.Name())
				err = errors.Join(err, cmp.Or(t.TransferLeader(once, leader, to, shard), stays))
				cancel()
			}
		}
		return err
	})
	return leaders, err
}

// stepDown tries to move the leadership away from a node that is about to stop. If that fails, the others hold an
// election.
func stepDown(ctx context.Context, b *fault.Bench, n *cluster.Node) {
	t, ok := n.Target().(cluster.Transferring)
	if !ok || len(n.Peers()) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, moveEach)
	defer cancel()
	_, _ = handOver(ctx, b, t, n, nil, led(b.Statuses(ctx), n.Name()))
}

// firstLine returns the message of an error as one line, without the node's log that it may quote.
func firstLine(err error) string { return run.FirstLine(run.Summary(err)) }
