package catalog

import (
	"fmt"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// Lease is the name of the workload of lease holders. Each key is a lock that one lease at a time may hold.
const Lease = "lease"

// IsLease reports whether an operation is one of the lease workload's.
func IsLease(kind history.Kind) bool {
	return kind == Acquire || kind == Renew || kind == Release || kind == Inspect
}

// LeaseOf decodes the payload of a lease request that this package built. The result is empty for an inspect request.
func LeaseOf(req history.Request) LeaseRequest {
	return LeaseRequest{
		Holder: payload.HolderOf(payload.Raw(req.Data)),
		TTLMS:  payload.Raw(req.Data).Field("ttl_ms").Number(0),
	}
}

var leaseWorkload = Workload{
	Name:       Lease,
	Ops:        []string{string(Inspect)},
	Background: []string{string(Acquire), string(Renew), string(Release)},
	Keys:       4,
	Rate:       100,
	Settings: []Setting{
		{
			Name: "holders", Type: Count, Default: "8", Min: 1, Max: 256,
			Doc: "the number of clients that acquire and renew leases. They are spread over the keys in competing " +
				"pairs",
		},
		{
			Name: "ttl", Type: Duration, Default: "2s",
			Min: int64(100 * time.Millisecond), Max: int64(10 * time.Minute),
			Doc: "the time to live that a client requests for a lease. The client renews the lease after a " +
				"third of the time that the store granted",
		},
		{
			Name: "hold", Type: Duration, Default: "2s", Min: int64(time.Millisecond), Max: int64(1000 * time.Hour),
			Doc: "the average time for which a client keeps renewing a long lease. The clients also take brief " +
				"leases, which they hold for at most 50ms",
		},
		{
			Name: "abandon", Type: Percent, Default: "30%",
			Doc: "the percentage of long leases (see `hold`) that their holders leave to expire, instead of " +
				"releasing them",
		},
	},
	BuildRequest:   func(_ int64, _ history.Kind, key string) history.Request { return inspectRequest(key) },
	FirstWrite:     acquireUnusedKey,
	ReadFirstWrite: func(acquire history.Request, _ history.Reply) history.Request { return inspectRequest(acquire.Key) },
	TryOperations:  acquireAndRelease,
	Actors:         newLeaseActors,

	HasFixedValues: true,
}

func inspectRequest(key string) history.Request { return history.Request{Kind: Inspect, Key: key} }

// acquireUnusedKey returns an acquire request for a key and a holder that the load itself does not use.
func acquireUnusedKey(l plan.Load, _ int64) history.Request {
	settings := Settings(l.Settings)
	lease := LeaseRequest{
		Holder: fmt.Sprintf("h%d-1", settings.Count("holders")), TTLMS: settings.Duration("ttl").Milliseconds(),
	}
	return history.Request{Kind: Acquire, Key: "k" + strconv.Itoa(l.Keys), Data: Encode(lease)}
}
