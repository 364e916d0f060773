package plan

import (
	"slices"
	"time"
)

// A HealthSchedule holds the timing of a container's health check, with Docker's defaults filled in.
type HealthSchedule struct {
	Interval      time.Duration `json:"interval_ns"`
	StartPeriod   time.Duration `json:"start_period_ns,omitempty"`
	StartInterval time.Duration `json:"start_interval_ns"` // replaces Interval during StartPeriod
	Retries       int           `json:"retries"`           // number of failures after StartPeriod that Docker tolerates

	// Awaited is set if another service waits for this service to become healthy. The health check then follows
	// Docker's schedule until it first passes. Otherwise brownout polls the health check without regard to the
	// schedule.
	Awaited bool `json:"awaited,omitempty"`
}

// maxHealthWait bounds the time that a health check adds to the start timeout.
const maxHealthWait = 24 * time.Hour

// Pause returns the time to wait before the next health check, after the container's start or after a failed check. age
// is the time since the container started.
func (h *HealthSchedule) Pause(age time.Duration) time.Duration {
	if age < h.StartPeriod {
		return h.StartInterval
	}
	return h.Interval
}

// maxTimeToHealthy returns how long Docker lets the container take to become healthy, not counting the run time of its
// health checks.
func (h *HealthSchedule) maxTimeToHealthy() time.Duration {
	total := float64(h.StartPeriod)
	if h.Awaited {
		total += float64(h.Retries) * float64(h.Interval)
	}
	if h.Awaited && h.StartPeriod > 0 {
		total += float64(h.StartInterval) // the last wait that begins in the start period may outlast it
	}
	return time.Duration(min(total, float64(maxHealthWait)))
}

// HealthAllowance returns the time that health checks add to StartTimeout when the cluster starts. Groups can wait for
// each other, so the result is the sum over the longest dependency chain.
func (t Target) HealthAllowance() (longest time.Duration) {
	chains := map[string]time.Duration{}
	var chain func(name string) time.Duration
	chain = func(name string) time.Duration {
		i := slices.IndexFunc(t.Groups, func(g Group) bool { return g.Name == name })
		if d, known := chains[name]; known || i < 0 {
			return d
		}
		chains[name] = 0 // stops the recursion if the groups form a cycle
		var d time.Duration
		for _, after := range t.Groups[i].After {
			d = max(d, chain(after.Group))
		}
		if p := t.Groups[i].Program; p != nil && p.Ready.Health != nil {
			d += p.Ready.Health.maxTimeToHealthy()
		}
		chains[name] = d
		return d
	}
	for _, g := range t.Groups {
		longest = max(longest, chain(g.Name))
	}
	return longest
}
