package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// minCanaryTestTime is how long a store gets to accept and return a test canary.
const minCanaryTestTime = 5 * time.Second

// testCanary is the number of the canary that the preflight writes. Those of the load begin with the next one.
const testCanary = 0

// errCannotRemove rules out canaries in a run with check commands.
var errCannotRemove = errors.New("the client cannot delete them, so the check commands would see them")

// errNotApplied means that the store acknowledged a write of the test canary, but that no read showed its effect.
var errNotApplied = errors.New("an acknowledged write had no effect")

// A Remover is a client that knows whether a delete without a value would leave no trace of its key.
type Remover interface {
	CanRemove() bool
}

// canaryKind returns the operation that inserts a load's canaries, or "" if the load has none.
func canaryKind(load plan.Load) history.Kind {
	writes := slices.DeleteFunc(load.Kinds(), func(kind string) bool { return history.Kind(kind).IsRead() })
	switch {
	case load.NoCanaries || load.Kind != "" || len(writes) == 0:
		return ""
	case slices.Contains(writes, string(history.Append)) && !slices.Contains(writes, string(history.Put)):
		return history.Append // The store may have no put.
	}
	return history.Put
}

// enableCanaries turns the canaries on if the store can take them safely. Otherwise it returns the reason. For
// staleReads, see [FirstWrite.StaleReads].
func (p *pool) enableCanaries(ctx context.Context) (staleReads []string, _ error) {
	load := p.spec.Load
	kind := canaryKind(load)
	if kind == "" {
		return nil, nil
	}

	client := &untimedClient{dialer: p.dialer, to: p.canaryCluster(), timeout: max(load.Timeout, minFinalTimeout)}
	canDelete, err := p.testCanaries(ctx, client, kind)
	if err != nil {
		client.close()
		return client.staleReads, err
	}

	p.freeHTTPWorker(client)
	p.canaryWriter.kind = kind
	p.canaryWriter.canDelete = canDelete
	p.canaryWriter.client = client
	return client.staleReads, nil
}

// canaryCluster returns where the canaries are written: to the leader, or else where the load goes.
func (p *pool) canaryCluster() Cluster {
	to := p.spec.leaderCluster()
	if hasLeader := p.spec.ReplicaReads != nil && p.spec.ReplicaReads.HasLeader; !hasLeader && !p.spec.Load.IsSpread() {
		to.Routing = p.spec.Load.Endpoints
	}
	return to
}

// testCanaries checks that the store has no data among the canaries' keys, and that it keeps a test canary.
func (p *pool) testCanaries(ctx context.Context, c *untimedClient, kind history.Kind) (canDelete bool, _ error) {
	if err := c.open(ctx); err != nil {
		return false, err
	}
	if p.spec.HasCheckCommands && !p.mayRemove(c.client) {
		return false, errCannotRemove
	}

	ctx, cancel := context.WithTimeout(ctx, max(minCanaryTestTime, 2*c.timeout))
	defer cancel()

	if err := c.checkUnused(ctx, canaryKey(testCanary), canaryKey(testCanary+1), canaryKey(maxCanaries)); err != nil {
		return false, err
	}
	if err := c.writeAndReadBack(ctx, p.unrecordedInsert(kind, canaryKey(testCanary))); err != nil {
		return false, err
	}

	remove := history.Request{Kind: history.Delete, Key: canaryKey(testCanary)}
	canDelete = p.mayDelete() && isAnswered(c.do(ctx, remove))
	if canDelete {
		if _, err := c.repeatUntil(ctx, history.Request{Kind: history.Get, Key: remove.Key}, isAbsent); err != nil {
			return false, fmt.Errorf("after a delete: %w", err)
		}
	}
	if p.spec.HasCheckCommands && !canDelete {
		return false, errCannotRemove
	}
	return canDelete, nil
}

// mayDelete reports whether the client may be sent a delete. A client program implements only the load's operations.
func (p *pool) mayDelete() bool {
	return !p.clientsArePrograms() || slices.Contains(p.spec.Load.Kinds(), string(history.Delete))
}

func (p *pool) mayRemove(c Client) bool {
	remover, knows := c.(Remover)
	return p.mayDelete() && (!knows || remover.CanRemove())
}

// unrecordedInsert returns a write whose value no operation of the history has; see [pool.calibrationRequest].
func (p *pool) unrecordedInsert(kind history.Kind, key string) history.Request {
	value := history.Padding{Size: min(p.spec.Load.ValueSize, maxCanaryBytes)}.PadForKind(kind, "cv1")
	return history.Request{Kind: kind, Key: key, Value: value}
}

// checkUnused returns an error unless the store reports all keys as absent.
func (c *untimedClient) checkUnused(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		reply, err := c.repeatUntil(ctx, history.Request{Kind: history.Get, Key: key}, isAnswered)
		if err != nil {
			return err
		}
		if reply.Found != nil {
			return fmt.Errorf("the store already has their key %s", key)
		}
	}
	return nil
}

// writeAndReadBack repeats a write until it is acknowledged, and then a read until it returns the value.
func (c *untimedClient) writeAndReadBack(ctx context.Context, write history.Request) error {
	if _, err := c.repeatUntil(ctx, write, isAnswered); err != nil {
		return err
	}

	hasValue := func(r history.Reply) bool { return showsWrite(r, write) }
	_, err := c.repeatUntil(ctx, history.Request{Kind: history.Get, Key: write.Key}, hasValue)
	return err
}

// repeatUntil sends a request until its reply is as expected, or ctx ends. If only the answers were not as expected,
// the error is [errNotApplied]. Unexpected answers that precede the expected one are noted as stale.
func (c *untimedClient) repeatUntil(
	ctx context.Context, req history.Request, isExpected func(history.Reply) bool,
) (reply history.Reply, _ error) {
	var cause error
	var staleReads []string
	succeeded := retryUntilOK(ctx, func() bool {
		reply = c.do(ctx, req)
		cause = cmp.Or(cause, reply.Err)
		if isAnswered(reply) && !isExpected(reply) {
			cause = errNotApplied
			staleReads = append(staleReads, describeStaleRead(req.Key, reply))
		}
		return isExpected(reply)
	})
	if !succeeded {
		return reply, fmt.Errorf("%s %s: %w", req.Kind, req.Key, cause)
	}

	c.staleReads = append(c.staleReads, staleReads...)
	return reply, nil
}

func isAnswered(r history.Reply) bool { return r.Outcome == history.OK }

func isAbsent(r history.Reply) bool { return isAnswered(r) && r.Found == nil }
