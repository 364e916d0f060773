package workload

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/run"
)

// A cache may drop keys that no client uses, and the canaries are such keys. So if a canary is missing, the experiment
// is repeated without any fault: new keys, the controls, are written and read back. If a key then vanishes too, the
// store drops keys by itself.

const (
	// extraControls are written beyond one for each canary, so that the store gets fuller than it was under the load.
	extraControls = 16
	firstControl  = maxCanaries + 1
	lastControl   = firstControl + maxCanaries + extraControls

	// expiryMargin is added to the wait for an expiry, because a store may only sweep its keys now and then.
	expiryMargin = time.Second
)

// maxExpiryWait returns how long the controls get to expire, if a canary was missing at the given age.
func maxExpiryWait(age time.Duration) time.Duration { return age*3/2 + expiryMargin }

// A keySightings maps each key that was found to the node that returned it.
type keySightings map[string]string

// explainMissingCanaries tests whether the store drops keys by itself, if any canary was missing. If it does, the
// history gets a delete with an unknown outcome for each of those, so that no checker takes it for a loss.
//
// If reads may be stale, the final reads of these canaries were put off until now.
func (p *pool) explainMissingCanaries(ctx context.Context) (drops run.KeyDropsData, err error) {
	canaries := p.canaries.list()
	missing := slices.DeleteFunc(slices.Clone(canaries), func(c canary) bool { return !c.isMissing() })
	if len(missing) == 0 {
		return drops, nil
	}

	if dropsKeys, mayEvict := p.testForDrops(ctx, canaries); dropsKeys {
		drops = run.KeyDropsData{Canaries: len(missing), MayEvict: mayEvict}
		p.recordDrops(missing)
	}

	if p.audit.maxWaitForLatestValue() > 0 {
		var keys []string
		for _, c := range missing {
			keys = append(keys, c.key)
		}
		p.awaitsMissingCanaries = true
		_, err = p.finalReads(ctx, p.dialer, keys, 2*convergeTimeout, nil)
	}
	return drops, cmp.Or(err, p.rec.Flush())
}

// testForDrops reports whether a key vanishes although no fault is active, and whether new keys may be the cause.
func (p *pool) testForDrops(ctx context.Context, canaries []canary) (dropsKeys, mayEvict bool) {
	older := p.findKeys(ctx, slices.Concat(p.canaries.keys(), sampleEvenly(p.writtenKeys(), maxKeysPerReplica)))
	controls := p.writeControls(ctx, len(canaries)+extraControls)
	if p.hasAnyVanished(ctx, older) || p.hasAnyVanished(ctx, controls) {
		return true, true
	}

	// After a violation on the load's keys, the wait could not change the verdict.
	age, mayHaveExpired := ageOfExpiry(canaries)
	return mayHaveExpired && !p.watcher.hasReported() && p.expireWithin(ctx, controls, maxExpiryWait(age)), false
}

// ageOfExpiry returns the lowest age at which a canary was missing. ok is false if the oldest one has survived.
func ageOfExpiry(canaries []canary) (age time.Duration, ok bool) {
	age = clock.Never
	oldestWriteAt := clock.Never
	for _, c := range canaries {
		if c.isMissing() {
			age = min(age, c.foundAbsentAt-c.writtenAt)
		}
		if hadValue := c.state == canaryKept || c.state == canaryRewritable; hadValue && c.writtenAt < oldestWriteAt {
			oldestWriteAt = c.writtenAt
			ok = c.isMissing()
		}
	}
	return age, ok
}

// writeControls writes new keys, and returns those that it could read back. A write that never took effect is no
// evidence of a cache.
func (p *pool) writeControls(ctx context.Context, count int) keySightings {
	var keys []string
	for n := range count {
		keys = append(keys, canaryKey(firstControl+n))
	}

	return p.collectSightings(ctx, keys, func(ctx context.Context, c *passClient, key string) history.Reply {
		c.doWithTimeout(ctx, p.canaryWriter.client.timeout, p.unrecordedInsert(p.canaryWriter.kind, key))
		return p.readUnrecorded(ctx, c, key)
	})
}

func (p *pool) findKeys(ctx context.Context, keys []string) keySightings {
	return p.collectSightings(ctx, keys, p.readUnrecorded)
}

func (p *pool) readUnrecorded(ctx context.Context, c *passClient, key string) history.Reply {
	return c.doWithTimeout(ctx, p.canaryWriter.client.timeout, history.Request{Kind: history.Get, Key: key})
}

// collectSightings calls read for each key, and returns the keys for which it found a value.
func (p *pool) collectSightings(
	ctx context.Context, keys []string, read func(context.Context, *passClient, string) history.Reply,
) keySightings {
	var mu sync.Mutex
	found := keySightings{}

	// An error only means fewer sightings, and so less evidence for a cache.
	_, _ = p.passOverKeys(ctx, keys, func(ctx context.Context, c *passClient, key string) bool {
		reply := read(ctx, c, key)
		if isAnswered(reply) && reply.Found != nil {
			mu.Lock()
			defer mu.Unlock()
			found[key] = reply.Node
		}
		return isAnswered(reply)
	})
	return found
}

// hasAnyVanished reports whether a node no longer has a key that it has returned.
func (p *pool) hasAnyVanished(ctx context.Context, seen keySightings) bool {
	var hasVanished atomic.Bool
	p.collectSightings(ctx, slices.Sorted(maps.Keys(seen)),
		func(ctx context.Context, c *passClient, key string) history.Reply {
			reply := p.readUnrecorded(ctx, c, key)
			if isAbsent(reply) && reply.Node == seen[key] {
				hasVanished.Store(true)
			}
			return reply
		})
	return hasVanished.Load()
}

// expireWithin reports whether a control vanishes in time. It reads each only once, because a read may renew it.
func (p *pool) expireWithin(ctx context.Context, controls keySightings, wait time.Duration) bool {
	keys := slices.Sorted(maps.Keys(controls))
	keys = keys[:min(len(keys), extraControls)]

	for _, key := range keys {
		sleepFor(ctx, wait/time.Duration(len(keys)))
		if p.hasAnyVanished(ctx, keySightings{key: controls[key]}) {
			return true
		}
	}
	return false
}

// recordDrops adds to the history that the store may have dropped each canary at any time since its write.
func (p *pool) recordDrops(missing []canary) {
	slices.SortFunc(missing, func(a, b canary) int { return cmp.Compare(a.writtenAt, b.writtenAt) })

	log := p.rec.Log()
	for i, c := range missing {
		drop := &history.Op{
			ID:      history.CanaryIDBase + maxCanaries + 1 + int64(i),
			Client:  p.newClientNumber(),
			Key:     c.key,
			Kind:    history.Delete,
			Phase:   history.Background,
			Outcome: history.Unknown,
			Due:     int64(c.writtenAt),
			Call:    int64(c.writtenAt),
			Return:  int64(c.writtenAt),
			Error:   "not sent: it stands for the store's own expiry or eviction of unused keys",
		}
		log.Add(drop)
		p.audit.versions.noteOutcome(drop)
	}
}
