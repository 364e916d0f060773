package diagnose

import (
	"cmp"
	"slices"

	"brownout/internal/run"
	"brownout/internal/stats"
)

// A stall is a span in which late requests were due.
type stall struct {
	run.Span
	requests        int
	lateness, total float64 // the longest delay and the sum of the delays, in ns
}

func mergeStalls(stalls ...stall) stall {
	all := stalls[0]
	for _, s := range stalls[1:] {
		all.End = s.End
		all.requests += s.requests
		all.lateness = max(all.lateness, s.lateness)
		all.total += s.total
	}
	return all
}

// period returns the time for which the stall affected clients. A closed loop sends nothing while it lasts.
func (s stall) period() run.Span {
	return run.Span{Start: s.Start, End: max(s.End+minLateness, s.Start+int64(s.lateness))}
}

// chainStalls splits stalls, which are in time order, wherever the next one does not continue the chain.
func chainStalls(stalls []stall, continues func(chain []stall, next stall) bool) (chains [][]stall) {
	for _, s := range stalls {
		if n := len(chains) - 1; n >= 0 && continues(chains[n], s) {
			chains[n] = append(chains[n], s)
		} else {
			chains = append(chains, []stall{s})
		}
	}
	return chains
}

// tailPeriods returns the periods in which the late requests recur or amount to an outage, and the remaining blips.
// sustained holds the other slowdowns.
func (o *Observations) tailPeriods(late []stall, sustained []run.Span) (slow, blips []run.Span) {
	const maxStallSpread, maxGapPerLateness = int64(250e6), 25
	slices.SortFunc(late, func(a, b stall) int { return cmp.Compare(a.Start, b.Start) })
	var stalls []stall
	for _, requests := range chainStalls(late, func(c []stall, s stall) bool { return s.Start-c[0].Start < maxStallSpread }) {
		stalls = append(stalls, mergeStalls(requests...))
	}

	// Frequent stalls are chained first. Long stalls may also recur after a longer time.
	followsSoon := func(chain []stall, s stall) bool { return s.Start-chain[len(chain)-1].period().End <= mergeGap }
	followsLater := func(chain []stall, s stall) bool {
		last := chain[len(chain)-1]
		gap := run.Span{Start: last.End, End: s.Start}
		return float64(gap.Length()) <= maxGapPerLateness*min(last.lateness, s.lateness) &&
			!slices.ContainsFunc(slices.Concat(sustained, slow), gap.Touches)
	}
	for _, continues := range []func([]stall, stall) bool{followsSoon, followsLater} {
		chains := chainStalls(stalls, continues)
		stalls = nil
		for _, chain := range chains {
			chain = withoutStrays(chain)
			if all := mergeStalls(chain...); o.isSlowdown(all, len(chain)) {
				slow = append(slow, run.Span{Start: all.Start, End: min(all.period().End, o.end+1)})
			} else {
				stalls = append(stalls, all)
			}
		}
	}

	for _, s := range stalls {
		if s.requests >= minStalls {
			blips = append(blips, s.period())
		}
	}
	return slow, blips
}

// isSlowdown reports whether all, the sum of count stalls, is an outage or recurs often enough to matter.
func (o *Observations) isSlowdown(all stall, count int) bool {
	ops := o.opsDue(all.period())
	latency := 0.0
	for _, op := range ops {
		latency += float64(op.latency())
	}

	isOutage := all.lateness >= outageLateness && (all.requests > 1 || len(ops) < minMedianOps)
	matters := float64(all.requests) >= minTailShare*float64(len(ops)) || all.total >= minShare*latency
	return isOutage || (count >= minStalls && all.Length() >= minSlowdownLength && matters)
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
