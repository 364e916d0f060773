package admin

import (
	"context"
	"errors"
	"net/http"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// Some faults are implemented inside a node's process and requested through its admin socket: lock holds, slow codecs,
// clock skew and GC storms. They are lost when the process is killed, so they are requested again after every start.

const (
	// reapplyTimeout bounds how long requesting the faults again may take, counted from the start of the process. A
	// process normally serves requests within a tenth of this time.
	reapplyTimeout = 2 * time.Second
	// RetryInterval is the interval at which a request is retried while a node is starting.
	RetryInterval = 2 * time.Millisecond
)

// StartNode starts a node and requests its active faults again, since a new process has none of them.
func StartNode(ctx context.Context, b *fault.Bench, n *cluster.Node) error {
	if err := n.Start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, reapplyTimeout)
	defer cancel()
	b.RunStartHooks(ctx, n.Name())
	return nil
}

// StartCounts returns how many times each node has been started.
func StartCounts(nodes []*cluster.Node) []int {
	out := make([]int, len(nodes))
	for i, n := range nodes {
		out[i] = n.Lives()
	}
	return out
}

// PostWithRetry posts a request to a node's admin socket, and retries while the node is still starting. It returns nil
// for a node that is down, because such a node gets the request when it starts; see [StartNode].
func PostWithRetry(ctx context.Context, b *fault.Bench, node, path string, request any) error {
	n, err := b.Node(node)
	if err != nil {
		return err
	}
	a := NewClient(n)
	for {
		err := a.Call(ctx, http.MethodPost, path, request, nil)
		if err == nil || !n.Running() {
			return nil
		}
		if _, refused := errors.AsType[*StatusError](err); refused || !clock.Sleep(ctx, RetryInterval) {
			return err
		}
	}
}
