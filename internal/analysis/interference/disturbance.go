package interference

import (
	"time"

	"brownout/internal/run"
)

// minDisturbingWait is the shortest wait that is more than the jitter of an idle host.
const minDisturbingWait = float64(20 * time.Millisecond)

// Disturbance describes how the host disturbed a period whose 99th percentile of the latency is p99. It returns ""
// unless the host took much of the period's time, or made requests wait for long enough to account for much of p99.
func (m *Model) Disturbance(p99 int64, period ...run.Span) string {
	host := m.Only(Nodes, Quota, LoadGenerator, OtherPrograms, Steal, Disk, Supervisor)
	if Distorts(host.LostShare(period...)) {
		worst, _ := host.Worst(period...)
		return worst.String()
	}
	if float64(p99) < minDisturbingWait {
		return ""
	}

	text, longest := "", max(minDisturbingWait, dominantShare*float64(p99))
	for _, l := range host.Losses {
		wait := max(l.Typical, l.Slowest)
		if l.isStall() {
			wait = float64(l.Length())
		}
		if wait >= longest && Distorts(l.Measured) && Overlap(period, l.Span) > 0 {
			text, longest = l.String(), wait
		}
	}
	return text
}
