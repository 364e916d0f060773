package workload

import (
	"time"

	"brownout/internal/run"
)

// Time resolution of the series in [run.PoolData]. The interval doubles whenever the series reach maxUsageIntervals
// entries, so their size is bounded.
const (
	initialUsageInterval = 100 * time.Millisecond
	maxUsageIntervals    = 4096
)

// A poolUsage accumulates the time series of [run.PoolData].
type poolUsage struct {
	run.PoolData
	clients    int64
	isLaneFull bool // operations wait because their lane has all the clients that it may use
	// recordedUntil is the time in ns up to which usage is recorded. busy and queued are the numbers of busy clients
	// and queued operations at that time.
	recordedUntil, busy, queued int64
}

// set records the numbers of busy clients and queued operations from now on.
func (u *poolUsage) set(now time.Duration, busy, queued int64) {
	i := u.advance(now)
	u.busy = busy
	u.queued = queued
	u.Busy[i] = max(u.Busy[i], busy)
	u.Queued[i] = max(u.Queued[i], queued)
}

// markAllBusy records that no client was available in the intervals that ended between since and now.
func (u *poolUsage) markAllBusy(since, now time.Duration) {
	current := u.advance(now)
	for i := int(max(int64(since), 0) / u.IntervalNS); i < current; i++ {
		u.AllBusyNS += u.IntervalNS - u.AllBusyNSPerInterval[i]
		u.AllBusyNSPerInterval[i] = u.IntervalNS
	}
}

// advance records the latest numbers of busy clients and queued operations up to the time now. It returns the index of
// the current interval.
func (u *poolUsage) advance(now time.Duration) int {
	for {
		i := int(u.recordedUntil / u.IntervalNS)
		if i == maxUsageIntervals {
			u.coarsen()
			continue
		}
		if i == len(u.Busy) {
			u.Busy = append(u.Busy, u.busy)
			u.Queued = append(u.Queued, u.queued)
			u.AllBusyNSPerInterval = append(u.AllBusyNSPerInterval, 0)
			u.RetriesDeniedPerInterval = append(u.RetriesDeniedPerInterval, 0)
		}
		if u.recordedUntil >= int64(now) {
			return i
		}
		until := min(int64(now), int64(i+1)*u.IntervalNS)
		if u.busy >= u.clients || u.isLaneFull {
			u.AllBusyNS += until - u.recordedUntil
			u.AllBusyNSPerInterval[i] += until - u.recordedUntil
		}
		u.recordedUntil = until
	}
}

// coarsen doubles the length of the intervals by merging each pair of adjacent entries.
func (u *poolUsage) coarsen() {
	const n = maxUsageIntervals / 2
	for i := range n {
		a, b := 2*i, 2*i+1
		u.Busy[i] = max(u.Busy[a], u.Busy[b])
		u.Queued[i] = max(u.Queued[a], u.Queued[b])
		u.AllBusyNSPerInterval[i] = u.AllBusyNSPerInterval[a] + u.AllBusyNSPerInterval[b]
		u.RetriesDeniedPerInterval[i] = u.RetriesDeniedPerInterval[a] + u.RetriesDeniedPerInterval[b]
	}
	u.Busy = u.Busy[:n]
	u.Queued = u.Queued[:n]
	u.AllBusyNSPerInterval = u.AllBusyNSPerInterval[:n]
	u.RetriesDeniedPerInterval = u.RetriesDeniedPerInterval[:n]
	u.IntervalNS *= 2
}
