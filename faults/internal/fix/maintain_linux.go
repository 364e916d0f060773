package fix

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
)

// runMaintenance runs a snapshot, compaction or defragmentation on one node at a time.
func runMaintenance(ctx context.Context, b *fault.Bench, nodes []*cluster.Node, f plan.Fix) (fault.VerifyFunc, error) {
	if f.Commands != nil {
		return execOnEachNode(ctx, b, nodes, f)
	}
	values := map[string]any{}
	changes := []string{}
	err := forEachNode(ctx, b, nodes, f, func(ctx context.Context, n *cluster.Node) error {
		before, after, err := runMaintenanceOnNode(ctx, n, cluster.Maintenance(f.Kind))
		values[n.Name()+"."+after.Name] = after.Value
		name := strings.ReplaceAll(after.Name, "_", " ")
		changes = append(changes, fmt.Sprintf("%s %d → %d on %s", name, before.Value, after.Value, n.Name()))
		return err
	})
	if err != nil {
		return nil, err
	}
	return alreadyVerified(values, "%s", strings.Join(changes, ", "))
}

// runMaintenanceOnNode runs a maintenance operation on one node. It returns the node's marker from before and after the
// operation. The marker is a value that the operation must change. A restart may change it too, so the function starts
// over if the node restarts. It gives up on a node that has crashed.
func runMaintenanceOnNode(
	ctx context.Context, n *cluster.Node, op cluster.Maintenance,
) (before, after cluster.Marker, err error) {
	t, ok := n.Target().(cluster.Maintained)
	if !ok {
		return before, after, errors.New("its target has no " + string(op))
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	startCount := -1
	sent := false
	err = retry(ctx, "wait for its effect", func() (err error) {
		if n.Crashed() {
			giveUp(errors.New("the node exited"))
			return errors.New("see its log")
		}
		if now := n.Lives(); now != startCount {
			if before, err = t.Marker(ctx, n, op); err != nil {
				return err
			}
			startCount = now
			sent = false
		}
		if !sent {
			if err := t.Maintain(ctx, n, op); !mayTakeEffect(err) {
				return err
			}
			sent = true
		}
		if after, err = t.Marker(ctx, n, op); err == nil && (after == before || n.Lives() != startCount) {
			err = fmt.Errorf("%s is still %d", after.Name, before.Value)
		}
		return err
	})
	return before, after, err
}

// mayTakeEffect reports whether a request that ended with err must not be sent again. A slow node still executes a
// request that has timed out.
func mayTakeEffect(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	neverConnected := op != nil && op.Op == "dial"
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
	return err == nil || (timedOut && !neverConnected)
}
