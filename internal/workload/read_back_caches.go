package workload

import (
	"context"
	"slices"
	"time"

	"brownout/internal/plan"
)

// This file finds the caches in front of the read-backs of an HTTP load.

// testCaches sends two more writes, of which the first follows a read of its ID. If only the second appears, a cache has
// kept the response to that read. Meanwhile it finds the earlier writes that are pending.
func (t *Preflight) testCaches(ctx context.Context, r *plan.HTTPRequest, pending []pendingEffect, wait time.Duration) {
	t.readNextID(ctx, r)
	readBefore, _ := t.write(ctx, r, "", "") // A failed write shows no cache.
	twin, _ := t.write(ctx, r, "", "")
	for _, e := range slices.Concat(twin, readBefore) {
		pending = append(pending, pendingEffect{effect: e})
	}

	began := time.Now()
	retryUntilOK(ctx, func() bool {
		pending, _ = t.findPending(ctx, pending)
		isPending := func(effects []*effect) bool {
			return slices.ContainsFunc(pending, func(p pendingEffect) bool { return slices.Contains(effects, p.effect) })
		}
		if isPending(twin) && isPending(readBefore) {
			return time.Since(began) >= wait+maxWorkerInterval
		}
		return len(pending) == 0 || time.Since(began) >= wait
	})

	for _, e := range readBefore {
		t.testCache(ctx, e)
	}
}

// testCache looks for a cache in front of the read-back of e, which was read before it was written. It then tries to
// bypass that cache. An application may reject an unknown parameter, so it gets none without need.
func (t *Preflight) testCache(ctx context.Context, e *effect) {
	facts := t.facts[e.verifyID()]
	isHidden := e.verify.AddressesOwnID() && !slices.Contains(facts.found, e)
	if seen, _ := decodeEffect(t.readFrom(ctx, "", e)); !isHidden && !seen.ViaCache {
		return
	}

	facts.bypassesCache = true
	works := t.find(ctx, e) == nil && stateOf(t.readFrom(ctx, "", e.control())) != effectPresent
	facts.bypassesCache = works
	facts.cachesAbsence = isHidden && !works
}
