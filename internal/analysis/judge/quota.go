package judge

import (
	"fmt"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A CPU quota on brownout itself, as in a CI job, is called an outer quota. It stalls the load generator, the nodes'
// disks and their links while the host's CPUs look idle. These limits are fractions of a period in which the quota
// throttled brownout.
const (
	maxThrottledShare    = 0.01 // More throttling than this can change a p99.
	heavyThrottlingShare = 0.15 // More throttling than this lets queues grow, so it may explain any missed expectation.
)

// measureQuotaThrottling measures for which fraction of spans a CPU quota on brownout throttled it, and reports whether
// that fraction exceeds limit. spans must be sorted and disjoint.
func (rec *record) measureQuotaThrottling(spans []run.Span, limit float64) (noiseMeasurement, bool) {
	var all, lost float64
	quota := ""
	for _, h := range rec.testbed.hostPhases {
		for _, p := range h.CPUIntervals {
			d := float64(overlapWith(spans, p.Start, p.End))
			all += d
			if d > 0 && p.Throttled > 0 {
				lost += d * p.Throttled
				quota = p.Quota
			}
		}
	}
	if lost == 0 {
		return noiseMeasurement{}, false
	}
	n := newThrottlingMeasurement(quota, run.Span{Start: spans[0].Start, End: spans[len(spans)-1].End}, lost, all)
	n.Limit = limit
	return n, n.Share > limit
}

func newThrottlingMeasurement(quota string, s run.Span, lost, all float64) noiseMeasurement {
	n := newNoiseMeasurement(run.BrownoutCPUQuota, spanText(s), s, lost/all, maxThrottledShare)
	n.why = fmt.Sprintf("%s throttled brownout for %s %s (%.0f %% of the time)",
		quota, quantity.Time(int64(lost)), n.Period, 100*n.Share)
	return n
}

// quotaStalls returns the periods in which a CPU quota on brownout throttled it.
func (rec *record) quotaStalls() (out []disturbance) {
	for _, h := range rec.testbed.hostPhases {
		for _, p := range h.CPUIntervals {
			if p.Throttled > maxThrottledShare {
				s := run.Span{Start: p.Start, End: p.End}
				length := float64(p.End - p.Start)
				n := newThrottlingMeasurement(p.Quota, s, p.Throttled*length, length)
				out = append(out, disturbance{
					Span: s, source: sourceQuota, why: n.why, lostCPUShare: p.Throttled,
					cause: n.NoiseCause,
				})
			}
		}
	}
	return out
}
