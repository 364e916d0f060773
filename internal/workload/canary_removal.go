package workload

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"brownout/internal/history"
)

const (
	// canaryPassClients is the number of clients that remove the canaries after the load.
	canaryPassClients = 8
	// canaryPassTimeout is how long the store may then serve no request.
	canaryPassTimeout = 5 * time.Second
)

// removeCanaries deletes the canaries after the final reads, and returns how many are left. Each of the given replicas
// gets up to patience to apply that. The history does not have these deletes.
func (p *pool) removeCanaries(ctx context.Context, replicas []string, patience time.Duration) (left int, _ error) {
	keys := p.canaries.keysIn(canaryKept, canaryRewritable, canaryInDoubt)
	if len(keys) == 0 {
		return 0, nil
	}

	failed, err := p.passOverKeys(ctx, keys, func(ctx context.Context, c *passClient, key string) bool {
		remove := history.Request{Kind: history.Delete, Key: key}
		return retryUntilOK(ctx, func() bool {
			reply := c.doWithTimeout(ctx, p.canaryWriter.client.timeout, remove)
			return isAnswered(reply) || errors.Is(reply.Err, history.ErrAborted) // An absent key may abort its delete.
		})
	})
	if err != nil || len(failed) > 0 {
		return len(failed), err
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	var waits sync.WaitGroup
	for _, r := range p.replicas.all {
		if slices.Contains(replicas, r.node) && r.isMember() {
			waits.Go(func() { r.awaitRemoval(ctx, keys[max(len(keys)-canaryPassClients, 0):]) })
		}
	}
	waits.Wait()
	return 0, nil
}

// awaitRemoval waits until a replica returns none of the keys, or ctx ends.
func (c *untimedClient) awaitRemoval(ctx context.Context, keys []string) {
	defer c.close()
	for _, key := range keys {
		retryUntilOK(ctx, func() bool { return c.get(ctx, key).Found == nil })
	}
}

// passOverKeys calls do for each key, with clients that reach the node of the canaries. It returns the keys for which
// do returned false or was never called.
func (p *pool) passOverKeys(
	ctx context.Context, keys []string, do func(context.Context, *passClient, string) bool,
) (failed []string, _ error) {
	pass := keyPass{
		keys:        len(keys),
		clients:     canaryPassClients,
		idleTimeout: canaryPassTimeout,
		to:          new(p.canaryCluster()),
	}
	missed, err := pass.run(ctx, p, p.dialer, func(ctx context.Context, c *passClient, n int) bool {
		return do(ctx, c, keys[n])
	})

	for _, n := range missed {
		failed = append(failed, keys[n])
	}
	return failed, err
}
