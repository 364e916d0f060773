package telemetry

import (
	"time"

	"brownout/internal/sys/cgroup"
)

// A quotaReading holds the throttling counters of a CPU quota on brownout's own cgroup or an ancestor. The counters of
// the nodes' cgroups do not include this throttling.
type quotaReading struct {
	quota                                      cgroup.AncestorQuota
	throttledSumOverCPUs, throttledPeriodsTime time.Duration
}

func readThrottling(quotas []cgroup.AncestorQuota) (out []quotaReading) {
	for _, q := range quotas {
		overCPUs, periods := q.ThrottledTime()
		out = append(out, quotaReading{q, overCPUs, periods})
	}
	return out
}

// mostThrottledQuota returns the quota that throttled longest between two readings of the same quotas, and for how
// long.
func mostThrottledQuota(before, now []quotaReading) (quota string, longest time.Duration) {
	for i, t := range now {
		if d := min(t.throttledSumOverCPUs-before[i].throttledSumOverCPUs,
			t.throttledPeriodsTime-before[i].throttledPeriodsTime); d > longest {
			quota = t.quota.String()
			longest = d
		}
	}
	return quota, longest
}

// A memoryLimitReading holds the waits for memory under a limit on brownout's own cgroup or an ancestor.
type memoryLimitReading struct {
	limit cgroup.AncestorMemoryLimit
	stall cgroup.MemoryStall
}

func readMemoryStalls(limits []cgroup.AncestorMemoryLimit) (out []memoryLimitReading) {
	for _, limit := range limits {
		out = append(out, memoryLimitReading{limit: limit, stall: limit.ReadStall()})
	}
	return out
}

// mostThrottlingLimitSince returns the outer limit on CPU or memory that stalled the run longest since an earlier
// reading, and for how long.
func (r hostReading) mostThrottlingLimitSince(first hostReading) (limit string, longest time.Duration) {
	limit, longest = mostThrottledQuota(first.quotas, r.quotas)
	for i, now := range r.memoryLimits {
		if stalled := now.stall.Since(first.memoryLimits[i].stall); stalled > longest {
			limit = now.limit.String()
			longest = stalled
		}
	}
	return limit, longest
}
