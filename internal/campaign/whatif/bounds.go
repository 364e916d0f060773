package whatif

import (
	"fmt"

	"brownout/internal/run"
)

// An added delay can push a busy resource into queueing, so the resulting slowdown overstates what a faster resource
// would gain. This file caps a resource's estimated share of the latency with two direct measurements: CPU time, and
// the effect of removing another resource's emulated delay or limit.

// boundByCPUTime caps the share of latency that is attributed to a CPU. The cap is the CPU time that the nodes used
// during a request, both for that request and for concurrent ones. For the throughput of a closed loop, the time per
// operation already includes the concurrent requests.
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
	out.capShare(maxShare, "the CPU time that it uses meanwhile")
}

// boundByRemovals caps each resource's share of the metric. The cap is the part of the metric that remained when the
// emulated delay or limit of another type of resource was removed.
func boundByRemovals(all []Resource) {
	for i := range all {
		for _, other := range all {
			if other.RemovedShare != nil && other.Culprit != all[i].Culprit && other.hasSignificantShare() {
				all[i].capShare(1-*other.RemovedShare, "what remains without "+other.Name)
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

// capShare records an upper bound on the resource's share of the metric, unless it already has a tighter bound.
func (r *Resource) capShare(maxShare float64, why string) {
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
