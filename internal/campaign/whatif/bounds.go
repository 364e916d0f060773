package whatif

import (
	"fmt"

	"brownout/internal/run"
)

// An added delay can push a busy resource into queueing, so the response to the delay overstates what a faster resource
// would gain. This file bounds such extrapolated shares with two direct measurements: CPU time, and the effect of
// removing another resource's cost.

// boundByCPUTime limits the share of latency that is attributed to a CPU. The limit is the time that its nodes ran
// during a request: the request's own CPU time, and that of the other requests meanwhile. A closed loop's time per
// operation already includes the other requests.
func (r *recordedRun) boundByCPUTime(out *Resource, t trialSet, m rankingMetric, baseline float64) {
	if out.Culprit != run.CulpritCPU || out.Cost == nil || len(t.removedCosts()) > 0 || m.fractionOfLoad(&r.plan) == 0 {
		return
	}
	var requests, length float64
	for _, s := range t.baselineSlices() {
		requests = requests + float64(r.countCompleted(s.from, s.to))
		length += float64(s.to - s.from)
	}
	maxShare := float64(*out.Cost) * requests / length
	if m.Name != throughput {
		// In the worst case, the metric's operations cause all of the CPU time.
		maxShare += float64(*out.Cost) / m.fractionOfLoad(&r.plan) / baseline
	}
	out.lowerShareBound(maxShare, "the CPU time that it uses meanwhile")
}

// boundByRemovals limits each resource's share of the metric to the part that remains once the emulated cost of another
// type of resource is removed.
func boundByRemovals(all []Resource) {
	for i := range all {
		for _, other := range all {
			if other.RemovedShare != nil && other.Culprit != all[i].Culprit && other.hasSignificantShare() {
				all[i].lowerShareBound(1-*other.RemovedShare, "what remains without "+other.Name)
			}
		}
	}
}

// A shareBound is an upper limit on a resource's share of the metric, with the reason for it. The zero value means no
// limit.
type shareBound struct {
	maxShare float64
	why      string
}

// lowerShareBound records an upper limit on the resource's share of the metric, unless it already has a lower limit.
func (r *Resource) lowerShareBound(maxShare float64, why string) {
	if r.bound.why == "" || maxShare < r.bound.maxShare {
		r.bound = shareBound{clampShare(maxShare), why}
	}
}

// applyBound caps the confidence interval of an extrapolated share at its bound. An estimate above the bound is
// unreliable, so it is replaced by the middle of the capped interval.
func (r *Resource) applyBound() {
	maxShare := r.bound.maxShare
	if r.bound.why == "" || r.Share == nil || r.RemovedShare != nil || r.Interval.High <= maxShare {
		return
	}
	if *r.Share > maxShare {
		r.Evidence = append(r.Evidence, fmt.Sprintf("the response suggests %.0f %%, which is more than %s (%.0f %%)",
			100**r.Share, r.bound.why, 100*maxShare))
		r.Interval.Low = clampShare(r.Interval.Low * maxShare / *r.Share)
		r.unclampedShare = clampShare((r.Interval.Low + maxShare) / 2)
		r.Share = new(r.unclampedShare)
	}
	r.Interval.High = maxShare
}
