package catalog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/seed"
)

const (
	// lockTick is the interval between attempts to acquire a lock. All holders of a lock try at the same instants
	// (ticks), so they race for the lock when it is free.
	lockTick = 100 * time.Millisecond
	// soloTickPeriod is the number of ticks between attempts in which only one holder tries to acquire the lock. These
	// attempts begin once the lock has kept its owner for that many ticks. They test availability: a correct store may
	// refuse all of several racing clients, but must not refuse a single client.
	soloTickPeriod = 4
	// briefLeasesInARow is the number of short leases between two full-length leases. A short lease lasts half of
	// lockTick, so that the holders race for the lock more often.
	briefLeasesInARow = 5
	// renewRetryPause is the pause after a renewal that failed.
	renewRetryPause = 20 * time.Millisecond
	// handoverTimeout limits how long the other holders are paused while one holder releases the lock or waits for its
	// lease to expire.
	handoverTimeout = 2 * time.Second
)

// A lockCoordinator decides when the clients that compete for one lock try to acquire it, and how their leases end. It
// only shapes the load: no check relies on it.
type lockCoordinator struct {
	key           string
	holders       int
	tickOffset    time.Duration // offset of this lock's ticks, so that different locks are tried at different times
	renewingLease atomic.Value  // the name of the lease that a holder is renewing, or ""

	mu                    sync.Mutex    // guards the fields below
	pauseFrom, pauseUntil time.Duration // the period in which no holder tries to acquire the lock
	briefLeasesLeft       int           // the number of brief leases that remain before the next full-length lease
	anyAbandoned          bool          // at least one lease was left to expire
	yieldNext             bool          // the next holder whose lease expires leaves the lock to a successor
}

// pauseAcquires keeps the holders from acquiring in the given period, which replaces any earlier period.
func (c *lockCoordinator) pauseAcquires(from, until time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pauseFrom = from
	c.pauseUntil = until
}

// mayAcquire reports whether the holder with the given index tries to acquire the lock at a tick.
func (c *lockCoordinator) mayAcquire(index int, at time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at >= c.pauseFrom && at < c.pauseUntil {
		return false
	}
	n := int(at / lockTick)
	return n%soloTickPeriod != 0 || at < c.pauseUntil+soloTickPeriod*lockTick || n/soloTickPeriod%c.holders == index
}

// A leaseEnding is the planned way in which a lease ends.
type leaseEnding int

const (
	endByEarlyRelease leaseEnding = iota
	endByRelease
	endByExpiry
)

// chooseLeaseEnding chooses how a new lease will end. A lock's first full-length lease is left to expire, so that even
// a short run has an expiry. The lease after an expired one has the full length, so that it is still held when the
// previous holder's late requests arrive.
func (c *lockCoordinator) chooseLeaseEnding(abandonShare, random float64) leaseEnding {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.briefLeasesLeft > 0:
		c.briefLeasesLeft--
		return endByEarlyRelease
	case random < abandonShare, abandonShare > 0 && !c.anyAbandoned:
		c.anyAbandoned = true
		return endByExpiry
	}
	c.briefLeasesLeft = briefLeasesInARow
	return endByRelease
}

// shouldYield reports whether a holder whose lease has expired should let another holder take the lock. It returns true
// for every second call, and never if the lock has only one holder.
func (c *lockCoordinator) shouldYield() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.yieldNext = !c.yieldNext
	return !c.yieldNext && c.holders > 1
}

// A leaseHolder is a client that competes for one lock. It renews and releases only the last lease that it was granted,
// because the clients keep no state for earlier leases.
type leaseHolder struct {
	Session
	lock         *lockCoordinator
	index        int // the holder's index among the holders of the lock
	name         string
	acquireCount int
	settings     Settings
	timeout      time.Duration
	random       *rand.Rand
}

// A leaseGrant is a holder's record of a lease that it was granted.
type leaseGrant struct {
	name      string
	ttl       time.Duration
	renewedAt time.Duration // when the lease's last acknowledged acquire or renewal was sent
}

func (g *leaseGrant) expiry() time.Duration { return g.renewedAt + g.ttl }

func newLeaseActors(l plan.Load, runSeed uint64) (actors []Actor) {
	locks := map[int]*lockCoordinator{}
	for i := range Settings(l.Settings).Count("holders") {
		n := i / 2 % l.Keys
		if locks[n] == nil {
			locks[n] = &lockCoordinator{
				key: "k" + strconv.Itoa(n), tickOffset: lockTick / 4 * time.Duration(n%4),
				briefLeasesLeft: briefLeasesInARow,
				yieldNext:       n%2 == 0,
			}
		}
		name := fmt.Sprint("h", i)
		h := &leaseHolder{
			lock: locks[n], index: locks[n].holders, name: name, settings: l.Settings, timeout: l.Timeout,
			random: seed.Stream(runSeed, "holder "+name),
		}
		locks[n].holders++
		actors = append(actors, h.run)
	}
	return actors
}

func (h *leaseHolder) run(ctx context.Context, s Session) {
	h.Session = s
	// expired is this holder's expired lease, if any. The holder tries to use it once more when another holder has the
	// lock.
	var expired *leaseGrant
	yieldTicks := 0 // for how many more ticks this holder lets another holder take the free lock
	for h.awaitTick(ctx) {
		var g *leaseGrant
		if expired == nil || yieldTicks <= 0 {
			g = h.acquire(ctx)
		}
		if g == nil {
			if expired == nil {
				continue
			}
			// Wait until another holder knows that it has the lock, and is renewing it. If that holder's acquire had
			// timed out, using the expired lease would violate no guarantee.
			switch name, ok := h.inspect(ctx); {
			case ok && name == "":
				yieldTicks--
			case ok && name == h.lock.renewingLease.Load():
				h.useExpiredLease(ctx, expired)
				expired = nil
			}
			continue
		}
		expired = nil
		yieldTicks = 0
		if h.holdLease(ctx, g) && h.renewAfterExpiry(ctx, g) {
			expired = g
			if h.lock.shouldYield() {
				yieldTicks = 2 * soloTickPeriod
			}
		}
	}
	if h.index == 0 {
		h.finalAcquire(ctx)
	}
}

// awaitTick sleeps until the next tick at which the holder may acquire, and reports whether the load is still running.
func (h *leaseHolder) awaitTick(ctx context.Context) bool {
	for {
		at := (h.Now() + lockTick - h.lock.tickOffset).Truncate(lockTick) + h.lock.tickOffset
		if !h.sleepUntil(ctx, at) {
			return false
		}
		if h.lock.mayAcquire(h.index, at) {
			return true
		}
	}
}

// sleepUntil sleeps until the given time, and reports whether the load is still running.
func (h *leaseHolder) sleepUntil(ctx context.Context, until time.Duration) bool {
	return h.Sleep(ctx, until-h.Now()) && h.Stage() == Loading
}

func (h *leaseHolder) request(kind history.Kind, g *leaseGrant) history.Request {
	data := Encode(LeaseRequest{Holder: g.name, TTLMS: g.ttl.Milliseconds()})
	return history.Request{Kind: kind, Key: h.lock.key, Data: data}
}

// acquire tries once to acquire the lock, and returns the new lease or nil.
func (h *leaseHolder) acquire(ctx context.Context) *leaseGrant {
	h.acquireCount++
	g := &leaseGrant{name: fmt.Sprint(h.name, "-", h.acquireCount), ttl: h.settings.Duration("ttl")}
	op, rep := h.Do(ctx, h.request(Acquire, g), h.timeout)
	if op.Outcome != history.OK || payload.Raw(rep.Data).Field("acquired") != "true" {
		return nil
	}
	g.ttl = payload.GrantedTTL(payload.Raw(op.Data))
	g.renewedAt = time.Duration(op.Call)
	return g
}

// inspect returns the name of the lease that holds the lock, or "" if it is free. ok is false if the request failed.
func (h *leaseHolder) inspect(ctx context.Context) (name string, ok bool) {
	op, rep := h.Do(ctx, inspectRequest(h.lock.key), h.timeout)
	return payload.HolderOf(payload.Raw(rep.Data)), op.Outcome == history.OK
}

// holdLease keeps a lease for a random time and then releases or abandons it. It reports whether the lease is left to
// expire.
func (h *leaseHolder) holdLease(ctx context.Context, g *leaseGrant) (leftToExpire bool) {
	mean := h.settings.Duration("hold")
	length := mean/2 + time.Duration(h.random.Int64N(int64(mean)))
	end := h.lock.chooseLeaseEnding(h.settings.Fraction("abandon"), h.random.Float64())
	if end == endByEarlyRelease {
		length = min(length, lockTick/2)
	}
	if !h.keepAlive(ctx, g, h.Now()+length) || end == endByExpiry {
		return true
	}
	// Pause the other holders during the release, so that this holder is back in time to compete for the free lock.
	h.lock.pauseAcquires(0, h.Now()+handoverTimeout)
	h.Do(ctx, h.request(Release, g), h.timeout)
	h.inspect(ctx)
	h.lock.pauseAcquires(0, h.Now())
	return false
}

// keepAlive renews a lease until the given time, and reports whether the lease was still held then. As client libraries
// do, it gives up once a whole TTL has passed since it sent the last renewal that succeeded.
func (h *leaseHolder) keepAlive(ctx context.Context, g *leaseGrant, until time.Duration) bool {
	h.lock.renewingLease.Store(g.name)
	defer h.lock.renewingLease.CompareAndSwap(g.name, "")
	next := g.renewedAt + g.ttl/3
	for h.sleepUntil(ctx, min(next, until)) && h.Now() < g.expiry() {
		if h.Now() >= until {
			return true
		}
		switch op, rep := h.Do(ctx, h.request(Renew, g), min(h.timeout, g.ttl/4)); {
		case op.Outcome != history.OK:
			next = h.Now() + renewRetryPause
		case payload.Raw(rep.Data).Field("held") != "true" || h.Now() >= g.expiry():
			return false
		default:
			g.renewedAt = time.Duration(op.Call)
			next = g.renewedAt + g.ttl/3
		}
	}
	return false
}

// renewAfterExpiry tries to renew an expired lease before another holder takes the lock. It first waits until an
// Inspect operation shows that the lease has ended, because an earlier renewal could legitimately succeed. It reports
// whether the load is still running.
func (h *leaseHolder) renewAfterExpiry(ctx context.Context, g *leaseGrant) bool {
	h.lock.pauseAcquires(g.expiry()-min(lockTick, g.ttl/10), g.expiry()+handoverTimeout)
	defer func() { h.lock.pauseAcquires(0, h.Now()) }()
	for h.sleepUntil(ctx, h.Now()+lockTick) {
		if name, ok := h.inspect(ctx); ok && name != g.name {
			h.Do(ctx, h.request(Renew, g), h.timeout)
			h.inspect(ctx)
			return true
		}
	}
	return false
}

// useExpiredLease renews and releases an expired lease, as a client would that wakes up from a long pause.
func (h *leaseHolder) useExpiredLease(ctx context.Context, g *leaseGrant) {
	h.Do(ctx, h.request(Renew, g), h.timeout)
	h.Do(ctx, h.request(Release, g), h.timeout)
	h.inspect(ctx)
}

// finalAcquire waits until the lock is free and acquires it once more. The checks then see an expiry, a grant and a
// fencing token after the run's last fault. It retries for longer than the checks allow a store to refuse a free lock.
func (h *leaseHolder) finalAcquire(ctx context.Context) {
	h.timeout = max(h.timeout, time.Second)
	tries := (2*h.settings.Duration("ttl") + handoverTimeout) / lockTick
	for tries > 0 && h.Sleep(ctx, lockTick) {
		if name, ok := h.inspect(ctx); !ok || name != "" {
			continue
		}
		if g := h.acquire(ctx); g != nil {
			h.Do(ctx, h.request(Release, g), h.timeout)
			h.inspect(ctx)
			return
		}
		tries--
	}
}
