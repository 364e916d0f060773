package whatif

import (
	"fmt"

	"brownout/internal/run"
)

// An added delay can push a busy resource into queueing, so its response overstates what a faster resource would gain.
// Two measurements bound a share that rests on such a response alone.

// boundByCPUTime limits the share of a CPU to the time that its nodes ran during a request: the request's own CPU time,
// and that of the other requests meanwhile. A closed loop's time per operation already includes those.
func (r *record) boundByCPUTime(out *Resource, t trials, m metric, baseline float64) {
	if out.Culprit != run.CulpritCPU || out.Cost == nil || len(t.changed()) > 0 {
		return
	}
	var requests, length float64
	for _, s := range t.baselines() {
		requests, length = requests+float64(s.completed(s.from, s.to, false)), length+float64(s.to-s.from)
	}
	most := float64(*out.Cost) * requests / length
	if m.Name != throughput {
		// The metric's operations may cause all of the CPU time.
		most += float64(*out.Cost) / m.shareOf(r.plan.Load) / baseline
	}
	out.bound(most, "the CPU time that it uses meanwhile")
}

// boundByRemovals limits each share to what remains once the emulated cost of another culprit is removed.
func boundByRemovals(all []Resource) {
	for i := range all {
		for _, other := range all {
			if other.Removed != nil && other.Culprit != all[i].Culprit && other.significant() {
				all[i].bound(1-*other.Removed, "what remains without "+other.Name)
			}
		}
	}
}

// bound lowers an extrapolated share, and its interval, to most.
func (r *Resource) bound(most float64, why string) {
	if r.Share == nil || r.Removed != nil || r.Interval.High <= most {
		return
	}
	if most = unit(most); *r.Share > most {
		r.Evidence = append(r.Evidence, fmt.Sprintf("the response suggests %.0f %%, which is more than %s", 100**r.Share, why))
		r.Interval.Low = unit(r.Interval.Low * most / *r.Share)
		r.rank, r.Share = most, &most
	}
	r.Interval.High = most
}
