package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// This file handles causes that follow each other within one slow period.

// A timeSlice is what the meters show in a short part of a period.
type timeSlice struct {
	*timeBreakdown
	added float64   // to the mean request, in ns
	rows  [2][]*row // by class of requests
}

// fitSlices divides the added latency of each part of a period among the waits that rose, except the harmless ones.
// base may be nil.
func fitSlices(parts []*timeBreakdown, base *timeBreakdown, harmless map[cause]bool) (fitted []timeSlice) {
	for _, a := range parts {
		added := [2]float64{a.classes[0].addedTo(base.class(0)), a.classes[1].addedTo(base.class(1))}
		slice := timeSlice{timeBreakdown: a, added: a.meanOverClasses(added)}

		waits := a.addedWaits(base.withLeader(a.leader))
		waits = rowsWhere(waits, func(r *row) bool { return !harmless[r.cause()] && !slice.isBystander(r, waits, fitted) })
		for class := range slice.rows {
			slice.rows[class] = a.fit(waits, added[class], base.class(class).latency)
		}
		fitted = append(fitted, slice)
	}
	return fitted
}

// harmlessWaits returns the waits that replicas already had while requests were still fast. It returns none unless a node
// that requests depend on offers another explanation, because a replica's trouble may take time to reach the clients.
func (o *Observations) harmlessWaits(f *finding) map[cause]bool {
	isOnPath := func(r *row) bool { return r.standsOut && !r.isIndirect && f.now.nodes[r.node].requestShare == 1 }
	if f.before == nil || !slices.ContainsFunc(f.now.addedWaits(f.before), isOnPath) {
		return nil
	}

	earlier := o.measureBreakdown(run.Span{Start: f.Start - 2*scanWindow, End: f.Start - scanWindow})
	usual := f.before.class(1).latency
	if earlier.requestCount() == 0 || isNoticeable(earlier.latency-usual, usual) {
		return nil
	}

	harmless := map[cause]bool{}
	for _, r := range earlier.addedWaits(f.before.withLeader(earlier.leader)) {
		harmless[r.cause()] = r.standsOut && f.now.nodes[r.node].requestShare == 0
	}
	return harmless
}

// isBystander reports whether r, one of the slice's waits, began on a replica when requests were already about as slow
// for a reason that still holds.
func (s timeSlice) isBystander(r *row, waits []*row, earlier []timeSlice) bool {
	if s.nodes[r.node].requestShare == 1 {
		return false
	}

	explained := 0.0
	for _, before := range earlier {
		main := before.mainRow()
		if main == nil {
			continue
		}
		if before.shows(func(x *row) bool { return x.cause() == r.cause() }) {
			return false
		}
		if slices.ContainsFunc(waits, func(w *row) bool { return w.standsOut && w.cause() == main.cause() }) {
			explained = max(explained, before.added)
		}
	}
	return s.added < reachOfSameTime*explained
}

// shows reports whether a row that matches stands out and has time.
func (s timeSlice) shows(match func(*row) bool) bool {
	return slices.ContainsFunc(slices.Concat(s.rows[:]...), func(r *row) bool {
		return r.standsOut && r.ns > 0 && match(r)
	})
}

// mainRow returns the measured row with the most time, or nil if none explains much of the slice.
func (s timeSlice) mainRow() (main *row) {
	most := minShare * s.added * s.requestCount()
	for class, rows := range s.rows {
		for _, r := range rows {
			ns := r.ns * s.classes[class].count
			if r.standsOut && !r.isIndirect && ns > most {
				main, most = r, ns
			}
		}
	}
	return main
}

// A stretch is a sequence of time slices whose main rows have one state. It may have slices without a main row.
type stretch struct {
	state       run.State
	first, last int // indexes of slices
	count       int // of the slices that have a main row
}

// lastingStretches returns the stretches that are long enough to be slowdowns, in time order.
func lastingStretches(all []timeSlice) []stretch {
	var stretches []stretch
	for i, s := range all {
		if main := s.mainRow(); main != nil {
			stretches = append(stretches, stretch{state: main.state, first: i, last: i, count: 1})
		}
	}

	isShort := func(s stretch) bool { return s.count < minStalls }
	return joinStretches(slices.DeleteFunc(joinStretches(stretches), isShort))
}

// joinStretches joins the neighbours that have the same state.
func joinStretches(all []stretch) (joined []stretch) {
	for _, s := range all {
		if n := len(joined) - 1; n >= 0 && joined[n].state == s.state {
			joined[n].last = s.last
			joined[n].count += s.count
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

// mostlyShows reports whether a state has time in most slices of the stretch.
func (s stretch) mostlyShows(state run.State, all []timeSlice) bool {
	count := 0
	for _, slice := range all[s.first : s.last+1] {
		count += btoi(slice.shows(func(r *row) bool { return r.state == state }))
	}
	return 2*count > s.count
}

// splitByCause cuts a period wherever one main cause gives way to another. In a single table, the strongest cause would
// hide the others. usual is the latency of the baseline.
func splitByCause(all []timeSlice, usual float64) (periods []run.Span) {
	start := all[0].Start
	stretches := lastingStretches(all)

	for i := 1; i < len(stretches); i++ {
		earlier, later := stretches[i-1], stretches[i]
		areSimultaneous := earlier.mostlyShows(later.state, all) && later.mostlyShows(earlier.state, all)
		if areSimultaneous {
			continue
		}

		// A backlog belongs to the cause before it.
		last := earlier.last
		for last+1 < later.first && isNoticeable(all[last+1].added, usual) {
			last++
		}
		first := later.first
		for first-1 > last && isNoticeable(all[first-1].added, usual) {
			first--
		}

		periods = append(periods, run.Span{Start: start, End: all[last].End})
		start = all[first].Start
	}
	return append(periods, run.Span{Start: start, End: all[len(all)-1].End})
}
