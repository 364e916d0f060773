package catalog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/payload"
	"brownout/internal/plan"
	"brownout/internal/seed"
)

// Lease is the name of the workload of lease holders. Each key is a lock that one lease at a time may hold.
const Lease = "lease"

// IsLease reports whether an operation is one of the lease workload's.
func IsLease(kind history.Kind) bool {
	return kind == Acquire || kind == Renew || kind == Release || kind == Inspect
}

// LeaseOf returns the payload of a request that this package made; that of an inspect is empty.
func LeaseOf(req history.Request) LeaseRequest {
	return LeaseRequest{Holder: payload.HolderOf(payload.Raw(req.Data)), TTLMS: payload.Raw(req.Data).Field("ttl_ms").Number(0)}
}

var leaseWorkload = Workload{
	Name:       Lease,
	Ops:        []string{string(Inspect)},
	Background: []string{string(Acquire), string(Renew), string(Release)},
	Keys:       4,
	Rate:       100,
	Settings: []Setting{
		{
			Name: "holders", Form: Count, Default: "8", Least: 1, Most: 256,
			Doc: "clients that acquire and renew leases; they take the keys in pairs",
		},
		{
			Name: "ttl", Form: Duration, Default: "2s",
			Least: int64(100 * time.Millisecond), Most: int64(10 * time.Minute),
			Doc: "requested time to live of a lease; holders renew after a third of the granted one",
		},
		{
			Name: "hold", Form: Duration, Default: "2s", Least: int64(time.Millisecond), Most: int64(1000 * time.Hour),
			Doc: "mean time for which a holder keeps a lease alive",
		},
		{Name: "abandon", Form: Percent, Default: "30%", Doc: "share of leases that are left to expire, not released"},
	},
	Stream: func(_ int64, _ history.Kind, key string) history.Request { return inspectRequest(key) },
	Actors: holders,
}

func inspectRequest(key string) history.Request { return history.Request{Kind: Inspect, Key: key} }

// Pauses of a holder.
const (
	pollEvery  = 200 * time.Millisecond // on average, while another lease holds the lock
	retryAfter = 20 * time.Millisecond  // a renewal that failed
)

// A holder competes for one lock.
type holder struct {
	Session
	key      string
	settings Settings
	timeout  time.Duration
	random   *rand.Rand
}

func holders(l plan.Load, runSeed uint64) (actors []Actor) {
	for i := range Settings(l.Settings).Count("holders") {
		actors = append(actors, func(ctx context.Context, s Session) {
			name := fmt.Sprint("h", i)
			h := holder{s, "k" + strconv.Itoa(i/2%l.Keys), l.Settings, l.Timeout, seed.Stream(runSeed, "holder "+name)}
			for n := 1; h.Stage() == Loading && h.Sleep(ctx, h.around(pollEvery)); n++ {
				h.hold(ctx, fmt.Sprint(name, "-", n))
			}
			h.awaitExpiry(ctx)
		})
	}
	return actors
}

// around returns a random duration from half of mean to one and a half times mean.
func (h holder) around(mean time.Duration) time.Duration {
	return mean/2 + time.Duration(h.random.Int64N(int64(mean)))
}

// hold tries to acquire the lock, and keeps it for a while. As client libraries do, it gives a lease up once a whole
// TTL has passed since it sent the last renewal that succeeded.
func (h holder) hold(ctx context.Context, name string) {
	ttl := h.settings.Duration("ttl")
	request := func(kind history.Kind) history.Request {
		return history.Request{Kind: kind, Key: h.key, Data: Encode(LeaseRequest{Holder: name, TTLMS: ttl.Milliseconds()})}
	}
	op, rep := h.Do(ctx, request(Acquire), h.timeout)
	if op.Outcome != history.OK || payload.Raw(rep.Data).Field("acquired") != "true" {
		return
	}
	ttl = payload.GrantedTTL(payload.Raw(op.Data))
	renewed := time.Duration(op.Call)
	end, next := h.Now()+h.around(h.settings.Duration("hold")), renewed+ttl/3
	for h.wait(ctx, min(next, end)) && h.Now() < renewed+ttl {
		if h.Now() >= end {
			if h.random.Float64() >= h.settings.Share("abandon") {
				h.Do(ctx, request(Release), h.timeout)
			}
			return
		}
		switch op, rep := h.Do(ctx, request(Renew), min(h.timeout, ttl/4)); {
		case op.Outcome != history.OK:
			next = h.Now() + retryAfter
		case payload.Raw(rep.Data).Field("held") != "true" || h.Now() >= renewed+ttl:
			return
		default:
			renewed = time.Duration(op.Call)
			next = renewed + ttl/3
		}
	}
}

// wait sleeps until a time, and reports whether the load still runs.
func (h holder) wait(ctx context.Context, until time.Duration) bool {
	return h.Sleep(ctx, until-h.Now()) && h.Stage() == Loading
}

// awaitExpiry inspects the lock until it is free, so that every run sees leases expire without a fault.
func (h holder) awaitExpiry(ctx context.Context) {
	for h.Sleep(ctx, pollEvery) {
		op, rep := h.Do(ctx, inspectRequest(h.key), max(h.timeout, time.Second))
		if op.Outcome == history.OK && payload.HolderOf(payload.Raw(rep.Data)) == "" {
			return
		}
	}
}
