package telemetry

import (
	"time"

	"brownout/internal/sys/cgroup"
)

// A quotaReading holds the throttling counters of a CPU quota on brownout's own cgroup or an ancestor. The counters of
// the nodes' cgroups do not include this throttling.
type quotaReading struct {
	quota                   cgroup.OuterQuota
	summedOverCPUs, periods time.Duration
}

func readThrottling(quotas []cgroup.OuterQuota) (out []quotaReading) {
	for _, q := range quotas {
		overCPUs, periods := q.Throttled()
		out = append(out, quotaReading{q, overCPUs, periods})
	}
	return out
}

// mostThrottled returns the quota that throttled longest between two readings of the same quotas, and for how long.
func mostThrottled(before, now []quotaReading) (quota string, longest time.Duration) {
	for i, t := range now {
		if d := min(t.summedOverCPUs-before[i].summedOverCPUs, t.periods-before[i].periods); d > longest {
			quota = t.quota.String()
			longest = d
		}
	}
	return quota, longest
}
