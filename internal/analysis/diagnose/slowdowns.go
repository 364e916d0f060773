package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// What counts as a slowdown. Times are in ns.
const (
	minImpact       = 0.3   // the smallest relative rise in latency
	minAddedWait    = 250e3 // the smallest absolute rise
	significantWait = 1e6
	// A host's speed drifts, so a smaller rise than driftWait must be at least driftFactor times the usual latency.
	driftWait, driftFactor = 2e6, 1.5

	// A request is late if it takes lateFactor times as long as the slowest of a usual second. A host's own stalls
	// are short, so below hostStall more it must take hostStallFactor times as long, and always minLateness more.
	lateFactor, minLateness    = 2, 10e6
	hostStall, hostStallFactor = 25e6, 4

	tailFactor     = 3     // a wait belongs to the tail if it is this many times the mean
	minTailShare   = 0.01  // the fraction of the requests that must be late
	minStalls      = 3     // how often late requests must recur
	outageLateness = 500e6 // a stall of this length need not recur

	minSlowdownLength = int64(15e8)
	mergeGap          = int64(2e9) // a stall that returns within this time continues the same slowdown
)

// isNoticeable reports whether a rise of a time over its usual value is more than drift.
func isNoticeable(rise, usual float64) bool { return rise >= noticeableRise(usual) }

func noticeableRise(usual float64) float64 {
	return max(minImpact*usual, minAddedWait, min(driftFactor*usual, driftWait))
}

// slowPeriods returns the slowdowns that the clients' latencies show for any kind of request, in time order. blips
// are the stalls that are too short and too rare to be slowdowns by themselves.
func (o *Observations) slowPeriods() (slow, blips []run.Span) {
	load := run.Span{Start: o.loadStart(), End: o.end + 1}
	byKind := map[int64][]packedOp{}
	for _, op := range o.opsDue(load) {
		byKind[op.kindIndex()] = append(byKind[op.kindIndex()], op)
	}

	var late []stall
	var unbroken []run.Span
	for _, ops := range byKind {
		limits := measureLimits(newLoadProfile(ops, load))
		isBrokenEndpoint := limits.slow == 0 && len(byKind) > 1 && ops[0].hasFlag(flagToolRequest)
		if isBrokenEndpoint {
			continue
		}

		ops = slices.DeleteFunc(ops, func(op packedOp) bool { return op.due < o.start }) // the warm-up is no slowdown
		many, nearlyAll := limits.sustainedPeriods(ops)
		slow, unbroken = append(slow, many...), append(unbroken, nearlyAll...)
		late = append(late, limits.lateRequests(ops)...)
	}

	late = slices.DeleteFunc(late, func(s stall) bool { return slices.ContainsFunc(unbroken, s.Touches) })
	tails, blips := o.tailPeriods(late, slow)
	return joinSpans(append(slow, tails...), scanWindow), blips
}

// latencyLimits holds the latencies, in ns, above which one kind of request is slow, very slow and late.
type latencyLimits struct {
	slow, verySlow, late float64
	failedShare          float64 // the fraction of the requests that fail in a usual second
}

// measureLimits derives the limits from the usual latency. They are 0 if no request succeeded.
func measureLimits(p loadProfile) latencyLimits {
	if p.seconds == nil {
		return latencyLimits{}
	}

	median, tail := p.usualLatency(0.5), p.usualLatency(0.99)
	slow := max(median+noticeableRise(median), p.usualLatency(0.75))
	return latencyLimits{
		slow:        slow,
		verySlow:    max(lateFactor*slow, tail),
		late:        max(lateFactor*tail, min(hostStallFactor*tail, tail+hostStall), tail+minLateness),
		failedShare: p.usualFailedShare(),
	}
}

// lateRequests returns a stall for each request that was late, or failed among unusually many that did.
func (l latencyLimits) lateRequests(ops []packedOp) (late []stall) {
	const neighbours = 10
	for i, op := range ops {
		lateness := float64(op.latency()) - l.slow
		isLate := float64(op.latency()) > l.late
		if !op.hasFlag(flagOK) {
			failed := 0
			for _, other := range ops[max(i-neighbours, 0):min(i+neighbours, len(ops))] {
				failed += btoi(!other.hasFlag(flagOK))
			}
			isLate = isLate || float64(failed) > 2*neighbours*(minShare+3*l.failedShare)
			lateness = max(lateness, failureLatency)
		}
		if isLate {
			late = append(late, stall{run.Span{Start: op.due, End: op.due + 1}, 1, lateness, lateness})
		}
	}
	return late
}

// score returns how much a request speaks for a slowdown: a majority of slow requests outweighs the fast ones, and so
// does a quarter of very slow ones.
func (l latencyLimits) score(op packedOp) int {
	switch latency := float64(op.latency()); {
	case latency > l.verySlow:
		return 3
	case latency > l.slow, !op.hasFlag(flagOK):
		return 1
	}
	return -1
}

// sustainedPeriods returns the periods in which many requests were slow or failed, and those of them in which nearly
// all were. It keeps a cumulative sum (CUSUM) of the requests' scores, and a period lasts from the sum's last zero to
// its peak. That works at any request rate.
func (l latencyLimits) sustainedPeriods(ops []packedOp) (many, nearlyAll []run.Span) {
	const minLead, endingDeficit = 10, 5
	var sum, peak, first, last int
	for i, op := range ops {
		if sum == 0 {
			first = i
		}
		sum += l.score(op)
		if sum > peak {
			peak, last = sum, i
		}

		hasEnded := sum <= peak-endingDeficit && op.due-ops[last].due > scanWindow
		if sum > 0 && !hasEnded && i < len(ops)-1 {
			continue
		}
		period := run.Span{Start: ops[first].due, End: ops[last].due + 1}
		if peak >= minLead && period.Length() >= minSlowdownLength {
			many = append(many, period)
			fast := slices.DeleteFunc(slices.Clone(ops[first:last]), func(op packedOp) bool { return l.score(op) > 0 })
			if 20*len(fast) < last-first {
				nearlyAll = append(nearlyAll, period)
			}
		}
		sum, peak = 0, 0
	}
	return many, nearlyAll
}

// mostlyFailed reports whether most reads or most writes failed or got no response. Such a period never counts as a
// baseline, however long it lasts.
func mostlyFailed(ops []packedOp) bool {
	var all, failed [2]int
	for i := range ops {
		c := ops[i].class()
		all[c]++
		failed[c] += btoi(!ops[i].hasFlag(flagOK))
	}
	return slices.ContainsFunc([]int{0, 1},
		func(c int) bool { return all[c] >= minQuantileOps/4 && failed[c] > all[c]/2 })
}
