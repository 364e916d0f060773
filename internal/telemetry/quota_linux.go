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
