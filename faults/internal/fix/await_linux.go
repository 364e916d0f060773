package fix

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
)

// These are the intervals and timeouts of operator actions.
const (
	pollInterval     = 20 * time.Millisecond
	maxRetryInterval = 100 * time.Millisecond
	nodeTimeout      = 30 * time.Second // the timeout for each node, unless the action's `for` is longer
)

// withNodeTimeout returns a context with the timeout for an action on one node.
func withNodeTimeout(ctx context.Context, f plan.Fix) (context.Context, context.CancelFunc) {
	limit := max(nodeTimeout, f.For)
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
}

// retry calls try with backoff until it succeeds or the store rejects the request. If ctx ends first, the outcome is
// unknown, and retry returns a [*fault.InconclusiveError].
func retry(ctx context.Context, what string, try func() error) error {
	var last error
	for pause := pollInterval; ; pause = min(2*pause, maxRetryInterval) {
		err := try()
		if err == nil || cluster.Rejected(err) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if !clock.Sleep(ctx, pause) {
			return &fault.InconclusiveError{Why: fmt.Sprintf("%s: %v: %s", what, context.Cause(ctx), oneLineMessage(last))}
		}
	}
}

// forEachNode calls do for one node at a time, each with its own timeout. Leaders go last.
func forEachNode(
	ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix, do func(context.Context, *cluster.Node) error,
) error {
	if len(nodes) > 1 { // a node that a trigger blocks may be slow to report its status
		st := b.Statuses(ctx)
		nodes = slices.Clone(nodes)
		slices.SortStableFunc(nodes,
			func(x, y *cluster.Node) int { return len(shardsLedBy(st, x.Name())) - len(shardsLedBy(st, y.Name())) })
	}
	for i, n := range nodes {
		if i > 0 {
			clock.Sleep(ctx, f.Params.Duration("pause"))
		}
		if ctx.Err() != nil {
			return &fault.InconclusiveError{Why: "the run ended before " + n.Name()}
		}
		nodeCtx, cancel := withNodeTimeout(ctx, f)
		err := do(nodeCtx, n)
		cancel()
		if err != nil {
			return fmt.Errorf("%s: %w", n.Name(), err)
		}
	}
	return nil
}

// waitCaughtUp waits until n has reached the applied index that each shard's leader had at the time of the call.
func waitCaughtUp(ctx context.Context, b *fault.Bench, n *cluster.Node) error {
	others := cluster.InSet(b.Cluster.Statuses(ctx), n.Set())
	return retry(ctx, "wait for it to catch up", func() error {
		st := n.Status(ctx)
		if st.Err != nil {
			return st.Err
		}
		for shard := range cluster.Shards(others) {
			for _, o := range cluster.Shard(others, shard) {
				if own := st.Shard(shard); n.Serves() && isBehindLeader(own, o) {
					return fmt.Errorf("applied index %d, %s had %d", own.Applied, o.Node, o.Applied)
				}
			}
		}
		return nil
	})
}

// caughtUpSuffix returns " and caught up" for nodes that have passed [waitCaughtUp], or "" if that wait had no position
// or no leader to compare.
func caughtUpSuffix(ctx context.Context, nodes ...*cluster.Node) string {
	for _, n := range nodes {
		status := n.Status(ctx)
		if _, isKnown := status.Position(); !isKnown || status.Role == "" || status.Replication.Delay > 0 {
			return ""
		}
	}
	return " and caught up"
}

// isBehindLeader reports whether other is a leader, and a replica is known to have less of its log. A delayed replica
// is behind on purpose.
func isBehindLeader(replica, other cluster.Status) bool {
	position, isKnown := replica.Position()
	follows := other.Role == cluster.RoleLeader && replica.Role != cluster.RoleLeader
	isComparable := isKnown && replica.Replication.Log == other.Replication.Log && replica.Replication.Delay == 0
	return follows && isComparable && position < other.Applied
}

// alreadyVerified returns a [fault.VerifyFunc] that always reports success, for an action that was already verified
// while it ran.
func alreadyVerified(values map[string]any, format string, a ...any) (fault.VerifyFunc, error) {
	return func(context.Context) (fault.Reading, fault.Answer, error) {
		return fault.AnswerYes(values, format, a...)
	}, nil
}

func joinNames(nodes []*cluster.Node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name())
	}
	return strings.Join(names, ", ")
}
