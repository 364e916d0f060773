package telemetry

import (
	"time"

	"brownout/internal/sys/cgroup"
)

// A quotaReading holds the throttling counters of a CPU quota on brownout's own cgroup or an ancestor. The counters of
// the nodes' cgroups do not include this throttling.
type throttling struct {
	quota             cgroup.OuterQuota
	overCPUs, periods time.Duration
}

func readThrottling(quotas []cgroup.OuterQuota) (out []throttling) {
	for _, q := range quotas {
		overCPUs, periods := q.Throttled()
		out = append(out, throttling{q, overCPUs, periods})
	}
	return out
}

// mostThrottled returns the quota that throttled longest between two readings of the same quotas, and for how long.
func mostThrottled(before, now []throttling) (quota string, longest time.Duration) {
	for i, t := range now {
		if d := min(t.overCPUs-before[i].overCPUs, t.periods-before[i].periods); d > longest {
			quota = t.quota.String()
			longest = d
		}
	}
	return quota, longest
}
