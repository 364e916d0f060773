package diagnose

import (
	"cmp"
	"math"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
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
	byKind := map[int64][]packedOp{}
	for _, op := range o.opsDue(run.Span{Start: o.start, End: o.end + 1}) {
		byKind[op.kindIndex()] = append(byKind[op.kindIndex()], op)
	}

	var late []stall
	var unbroken []run.Span
	for _, ops := range byKind {
		limits := measureLimits(ops)
		most, nearlyAll := limits.sustainedPeriods(ops)
		slow, unbroken = append(slow, most...), append(unbroken, nearlyAll...)
		for _, op := range ops {
			if limits.isLate(op) {
				lateness := max(float64(op.latency())-limits.slow, failureLatency*float64(btoi(!op.hasFlag(flagOK))))
				late = append(late, stall{run.Span{Start: op.due, End: op.due + 1}, 1, lateness})
			}
		}
	}

	late = slices.DeleteFunc(late, func(s stall) bool { return slices.ContainsFunc(unbroken, s.Touches) })
	for _, chain := range chainStalls(late) {
		chain = withoutStrays(chain)
		all := mergeStalls(chain...)
		isFrequent := float64(all.requests) >= minTailShare/2*float64(len(o.opsDue(all.Span))) // of reads or of writes
		recurs := len(chain) >= minStalls && all.Length() >= mergeGap && isFrequent
		all.End = min(max(all.End+int64(minLateness), all.Start+int64(all.lateness)), o.end+1)
		if recurs || all.lateness >= outageLateness {
			slow = append(slow, all.Span)
		} else if all.requests >= minMedianOps {
			blips = append(blips, all.Span)
		}
	}
	return joinSpans(slow, scanWindow), blips
}

// latencyLimits holds the latencies, in ns, above which one kind of request is slow and late.
type latencyLimits struct {
	slow, late   float64
	usuallyFails bool // whether some requests fail in a usual second
}

// measureLimits derives the limits from the usual seconds among ops. At a low rate, a "second" is as long as it takes
// to collect a few requests.
func measureLimits(ops []packedOp) latencyLimits {
	var medians, quartiles, tails, failures []float64
	var block []int64
	from := 0
	for i, op := range ops {
		if op.hasFlag(flagOK) {
			block = append(block, op.latency())
		}
		isFull := len(block) >= minMedianOps && op.due-ops[from].due >= minStatsWindow
		isOnlyBlock := i == len(ops)-1 && medians == nil && len(block) > 0
		if !isFull && !isOnlyBlock {
			continue
		}

		slices.Sort(block)
		medians = append(medians, float64(block[len(block)/2]))
		quartiles = append(quartiles, float64(block[len(block)*3/4]))
		tails = append(tails, float64(block[len(block)*99/100]))
		failures = append(failures, float64(i+1-from-len(block)))
		block, from = block[:0], i+1
	}

	if medians == nil {
		return latencyLimits{}
	}

	// The faster seconds show how much the median varies without a fault.
	median, tail := usualValue(medians), usualValue(tails)
	variation := min(math.Pow(safeDiv(median, stats.UpperQuantile(medians, 0.1)), 5), 1+driftFactor)
	return latencyLimits{
		slow:         max(median+noticeableRise(median), variation*median, usualValue(quartiles)),
		late:         max(lateFactor*tail, min(hostStallFactor*tail, tail+hostStall), tail+minLateness),
		usuallyFails: usualValue(failures) > 0,
	}
}

// typicalQuantile is the quantile that is taken as a typical value. It is below the median, because a fault may be
// active for most of a run.
const typicalQuantile = 0.3

// usualValue returns the typical value among those of consecutive seconds. If a run was slow for nearly all of its
// time, its best seconds decide.
func usualValue(values []float64) float64 {
	usual := stats.UpperQuantile(values, typicalQuantile)
	n := min(1+len(values)/8, 3)
	for i := 0; i+n <= len(values); i++ {
		usual = min(usual, 2*slices.Max(values[i:i+n]))
	}
	return usual
}

func (l latencyLimits) isLate(op packedOp) bool {
	return float64(op.latency()) > l.late || (!op.hasFlag(flagOK) && !l.usuallyFails)
}

// sustainedPeriods returns the periods in which most requests were slow or failed, and those of them in which nearly
// all were. It keeps a cumulative sum (CUSUM) of slow minus fast requests, and a period lasts from the sum's last zero
// to its peak. That works at any request rate.
func (l latencyLimits) sustainedPeriods(ops []packedOp) (most, nearlyAll []run.Span) {
	const minLead, endingDeficit = 8, 3
	var sum, peak, first, last int
	for i, op := range ops {
		if sum == 0 {
			first = i
		}
		sum += 2*btoi(float64(op.latency()) > l.slow || !op.hasFlag(flagOK)) - 1
		if sum > peak {
			peak, last = sum, i
		}

		hasEnded := sum <= peak-endingDeficit && op.due-ops[last].due > scanWindow
		if sum > 0 && !hasEnded && i < len(ops)-1 {
			continue
		}
		period := run.Span{Start: ops[first].due, End: ops[last].due + 1}
		if peak >= minLead && period.Length() >= minSlowdownLength {
			most = append(most, period)
			if 10*peak > 9*(last-first) {
				nearlyAll = append(nearlyAll, period)
			}
		}
		sum, peak = 0, 0
	}
	return most, nearlyAll
}

// A stall is a span in which late requests were due.
type stall struct {
	run.Span
	requests int
	lateness float64 // the longest delay, in ns
}

func mergeStalls(stalls ...stall) stall {
	all := stalls[0]
	for _, s := range stalls[1:] {
		all = stall{run.Span{Start: all.Start, End: s.End}, all.requests + s.requests, max(all.lateness, s.lateness)}
	}
	return all
}

// chainStalls groups late requests into stalls, and the stalls into chains that recur.
func chainStalls(late []stall) (chains [][]stall) {
	const maxStallSpread = int64(250e6)
	slices.SortFunc(late, func(a, b stall) int { return cmp.Compare(a.Start, b.Start) })
	var stalls []stall
	for _, s := range late {
		if n := len(stalls) - 1; n >= 0 && s.Start-stalls[n].Start < maxStallSpread {
			stalls[n] = mergeStalls(stalls[n], s)
		} else {
			stalls = append(stalls, s)
		}
	}

	var last stall
	for _, s := range stalls {
		if len(chains) == 0 || s.Start-max(last.End, last.Start+int64(last.lateness)) > mergeGap {
			chains = append(chains, nil)
		}
		chains[len(chains)-1] = append(chains[len(chains)-1], s)
		last = s
	}
	return chains
}

// withoutStrays drops the weak and isolated stalls at both ends of a chain, so that a host's noise does not prolong it.
func withoutStrays(chain []stall) []stall {
	var lateness []float64
	for _, s := range chain {
		lateness = append(lateness, s.lateness)
	}
	typical := stats.UpperQuantile(lateness, 1-typicalQuantile)
	isStrong := func(s stall) bool { return 2*s.lateness >= typical }

	first, last := slices.IndexFunc(chain, isStrong), len(chain)-1
	for !isStrong(chain[last]) {
		last--
	}
	for first > 0 && chain[first].Start-chain[first-1].End < scanWindow {
		first--
	}
	for last < len(chain)-1 && chain[last+1].Start-chain[last].End < scanWindow {
		last++
	}
	return chain[first : last+1]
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
