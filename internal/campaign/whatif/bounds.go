package whatif

import (
	"fmt"

	"brownout/internal/run"
)

// An added delay can push a busy resource into queueing, so the response to the delay overstates what a faster resource
// would gain. This file bounds such extrapolated shares with two direct measurements: CPU time, and the effect of
// removing another resource's cost.

// boundByCPUTime limits the share of a CPU to the time that its nodes ran during a request: the request's own CPU time,
// and that of the other requests meanwhile. A closed loop's time per operation already includes those.
func (r *record) boundByCPUTime(out *Resource, t trials, m goal, baseline float64) {
	if out.Culprit != run.CulpritCPU || out.Cost == nil || len(t.changed()) > 0 || m.shareOf(&r.plan) == 0 {
		return
	}
	var requests, length float64
	for _, s := range t.baselines() {
		requests = requests + float64(r.completed(s.from, s.to))
		length += float64(s.to - s.from)
	}
	most := float64(*out.Cost) * requests / length
	if m.Name != throughput {
		// In the worst case, the metric's operations cause all of the CPU time.
		most += float64(*out.Cost) / m.shareOf(&r.plan) / baseline
	}
	out.boundBy(most, "the CPU time that it uses meanwhile")
}

// boundByRemovals limits each share to what remains once the emulated cost of another culprit is removed.
func boundByRemovals(all []Resource) {
	for i := range all {
		for _, other := range all {
			if other.Removed != nil && other.Culprit != all[i].Culprit && other.significant() {
				all[i].boundBy(1-*other.Removed, "what remains without "+other.Name)
			}
		}
	}
}

// A shareBound is an upper limit on a resource's share, with the reason for it. The zero value means no limit.
type bound struct {
	most float64
	why  string
}

// boundBy records an upper limit on the resource's share, unless it already has a lower one.
func (r *Resource) boundBy(most float64, why string) {
	if r.bound.why == "" || most < r.bound.most {
		r.bound = bound{unit(most), why}
	}
}

// applyBound caps the confidence interval of an extrapolated share at its bound. An estimate above the bound is
// unreliable, so it is replaced by the middle of the capped interval.
func (r *Resource) applyBound() {
	most := r.bound.most
	if r.bound.why == "" || r.Share == nil || r.Removed != nil || r.Interval.High <= most {
		return
	}
	if *r.Share > most {
		r.Evidence = append(r.Evidence, fmt.Sprintf("the response suggests %.0f %%, which is more than %s (%.0f %%)",
			100**r.Share, r.bound.why, 100*most))
		r.Interval.Low = unit(r.Interval.Low * most / *r.Share)
		r.rank = unit((r.Interval.Low + most) / 2)
		r.Share = new(r.rank)
	}
	r.Interval.High = most
}
