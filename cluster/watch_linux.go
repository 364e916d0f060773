package cluster

import (
	"context"
	"errors"
	"fmt"

	"brownout/internal/faultfs"
)

var errFilesNotWatched = fmt.Errorf("the node was started without slowfs or Config.WatchFiles: %w",
	errors.ErrUnsupported)

// A heldCall is a file operation that has been paused because it matched a trigger; see [Node.HoldFileOp].
type heldCall struct {
	// Trigger is the ID of the trigger that matched.
	Trigger int          `json:"trigger"`
	Call    faultfs.Call `json:"call"`
}

// WatchesFiles reports whether slowfs observes the node's file operations, which [Node.HoldFileOp] and [Node.FileOps]
// need.
func (n *Node) WatchesFiles() bool { return n.Slowable() && n.sandbox.cluster.cfg.WatchFiles }

// HoldFileOp arms a trigger that pauses a file operation. The trigger stays armed across restarts and power losses. The
// selected call is passed to held, which must not block, and stays paused until release is called or the calling
// process dies. release also disarms the trigger, and returns the number of calls that matched.
func (n *Node) HoldFileOp(
	ctx context.Context, t faultfs.Trigger, held func(faultfs.Call),
) (release func(context.Context) int, err error) {
	if !n.WatchesFiles() {
		return nil, fmt.Errorf("watch the files of %s: %w", n.name, errFilesNotWatched)
	}
	b := &n.sandbox
	id := b.lastJobID.Add(1)
	b.triggers.Store(int(id), held)
	release = func(ctx context.Context) int {
		b.triggers.Delete(int(id))
		// Ignore the error: if the sandbox has exited, there is no paused call to release.
		r, _ := b.call(ctx, request{Verb: verbReleaseTrigger, JobID: id})
		return r.MatchedCalls
	}
	if err := n.sendRequest(ctx, "watch the files", request{Verb: verbArmTrigger, JobID: id, Trigger: &t}); err != nil {
		release(ctx)
		return nil, err
	}
	return release, nil
}

// FileOps returns the kinds of file operation that the node has performed since its first start.
func (n *Node) FileOps(ctx context.Context) ([]faultfs.Tally, error) {
	if !n.WatchesFiles() {
		return nil, fmt.Errorf("file operations of %s: %w", n.name, errFilesNotWatched)
	}
	r, err := n.sandbox.call(ctx, request{Verb: verbFileOps})
	if err != nil {
		return nil, fmt.Errorf("file operations of %s: %w", n.name, err)
	}
	return r.FileOps, nil
}
