package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// A load rewrites its keys so often that it repairs a damaged replica before any check sees the damage. A canary is a
// key that is written only once, so a replica that has lost it lacks it for good.

const (
	maxCanaries = 2000
	// maxCanaryBytes keeps the canaries from filling the store or a link.
	maxCanaryBytes = 32
	// minCanaryTestTime is how long a store gets to accept and return a test canary.
	minCanaryTestTime = 5 * time.Second
)

// canaries holds the state of a load's canary keys. Only one goroutine uses the client.
type canaries struct {
	kind   history.Kind // the operation that writes them; "" if there are none
	client *untimedClient

	schedule   canarySchedule
	failedOver chan struct{}

	mu           sync.Mutex
	sent         []string // the keys that may have a value
	acknowledged []string
	abandonWrite context.CancelFunc // ends the wait for the write in flight; nil before the first one
}

// canaryKey returns the key of canary n, counted from 1. It has the usual form, because a client program may parse its
// number. The load's keys, their spare keys and the first write take the lower numbers.
func canaryKey(load plan.Load, n int) string { return keyName(2*load.Keys + n) }

func isCanary(load plan.Load, key string) bool { return keyNumber(key) > 2*load.Keys }

// canaryKind returns the operation that writes a load's canaries, or "" if the load has none.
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

// enableCanaries turns the canaries on, unless the store fails to keep a key beyond the highest of them. It then
// returns the reason.
func (p *pool) enableCanaries(ctx context.Context) (whyNot string) {
	load := p.spec.Load
	kind := canaryKind(load)
	if kind == "" {
		return ""
	}

	to := p.spec.leaderCluster()
	if hasLeader := p.spec.ReplicaReads != nil && p.spec.ReplicaReads.HasLeader; !hasLeader && !load.IsSpread() {
		to.Routing = load.Endpoints
	}
	client := &untimedClient{dialer: p.dialer, to: to, timeout: max(load.Timeout, minFinalTimeout)}

	// No operation of the history writes this value; see [pool.calibrationRequest].
	test := history.Request{Kind: kind, Key: canaryKey(load, maxCanaries+1)}
	test.Value = history.Padding{Size: min(load.ValueSize, maxCanaryBytes)}.PadForKind(kind, "cv1")
	if err := client.testWrite(ctx, test); err != nil {
		client.close()
		return errorText(err)
	}

	p.freeHTTPWorker(client)
	p.canaries.kind = kind
	p.canaries.client = client
	return ""
}

// testWrite repeats a write until it is acknowledged, and then a read until it returns the value.
func (c *untimedClient) testWrite(ctx context.Context, write history.Request) error {
	if err := c.open(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, max(minCanaryTestTime, 2*c.timeout))
	defer cancel()

	for _, req := range []history.Request{write, {Kind: history.Get, Key: write.Key}} {
		var firstErr error
		succeeded := retryUntilOK(ctx, func() bool {
			reply := c.do(ctx, req)
			firstErr = cmp.Or(firstErr, reply.Err)
			hasValue := reply.Found != nil && strings.HasSuffix(*reply.Found, write.Value)
			return reply.Outcome == history.OK && (hasValue || !req.Kind.IsRead())
		})
		if !succeeded {
			return fmt.Errorf("%s %s: %w", req.Kind, req.Key, cmp.Or(firstErr, errors.New("the value is missing")))
		}
	}
	return nil
}

func (c *canaries) handleNotice(n AuditNotice) {
	c.schedule.handleNotice(n)

	c.mu.Lock()
	defer c.mu.Unlock()
	if n.Failover && c.abandonWrite != nil { // The writer may be waiting for the old leader.
		c.abandonWrite()
		wake(c.failedOver)
	}
}

// keys returns the canaries that may have a value, and those that must have one, each in the order of their writes.
func (c *canaries) keys() (sent, acknowledged []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sent), slices.Clone(c.acknowledged)
}

// writeCanaries writes each canary when it is due, until the load ends.
func (l *load) writeCanaries() {
	log := l.rec.Log()
	clientNumber := l.newClientNumber()

	for n := 1; n <= maxCanaries && l.awaitCanary(); n++ {
		l.canaries.schedule.scheduleNext(&l.spec, l.clock.Now(), maxCanaries-n+1)
		op := l.sendCanary(n)
		if op.Outcome == history.Fail {
			continue
		}

		op.Client = clientNumber
		log.Add(op)
		l.checkOnline(op)
		l.canaries.add(op)
		if op.Outcome == history.Unknown {
			clientNumber = l.newClientNumber()
			continue
		}

		l.noteLeaderWrite(op)
		l.freeHTTPWorker(l.canaries.client)
	}
}

// awaitCanary waits until a canary is due. It returns false when the load has ended.
func (l *load) awaitCanary() bool {
	for l.untimed.sending.Err() == nil {
		select {
		case <-l.untimed.sending.Done():
		case <-l.canaries.schedule.due:
			return true
		case <-l.canaries.failedOver:
			// The load's clients may all be waiting for the old leader, which can only be asked for a newer write.
			if l.inFlight.Load() > 0 && !l.isUntimedPaused.Load() {
				return true
			}
		}
	}
	return false
}

// sendCanary writes canary n once.
func (l *load) sendCanary(n int) *history.Op {
	c := &l.canaries
	op, req := l.newOp(history.CanaryIDBase+int64(n), c.kind, canaryKey(l.spec.Load, n))
	op.Phase = history.Background
	if l.spec.Load.ValueSize > maxCanaryBytes {
		*op.Value = history.WithSizeSuffix(c.kind, *op.Value, maxCanaryBytes)
		req.Value = l.spec.padding().PadForKind(c.kind, *op.Value)
	}

	ctx, abandon := context.WithCancel(l.untimed.awaiting)
	defer abandon()
	c.mu.Lock()
	c.abandonWrite = abandon
	c.mu.Unlock()

	l.audit.versions.begin(op.Key, *op.Value)
	l.sendUntimed(ctx, c.client, &op, req)
	l.audit.versions.noteOutcome(&op)
	return &op
}

func (c *canaries) add(write *history.Op) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.sent = append(c.sent, write.Key)
	if write.Outcome == history.OK {
		c.acknowledged = append(c.acknowledged, write.Key)
	}
}
