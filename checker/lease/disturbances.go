package lease

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"brownout/checker"
)

// Options supply facts about the run that a history does not record.
type Options struct {
	// Monitored declares that Disturbed lists all faults, elections and restarts. If it is not set, such events may
	// have happened at any time, and an anomaly that they would explain is undecided.
	Monitored bool
	// Disturbed lists the periods of faults, elections and restarts. These may restart or delay expiries.
	Disturbed []checker.Span
	// ClockFaults lists the periods in which a clock of the store was wrong. No TTL is checked across these periods.
	ClockFaults []checker.Span
}

// mayHaveDeposedLeader reports whether any reply may have come from a deposed leader. That is the case if the store
// declares that its expiries can be late (slack_ms), and the times of its elections are unknown.
func (c *leaseChecker) mayHaveDeposedLeader() bool { return !c.opt.Monitored && c.maxSlack > 0 }

// findDisturbances collects the periods in which a correct store's timers may be inaccurate. An election, a restart or
// the loss of a quorum restarts or delays expiries. Not all of these are recorded as events, so periods without any
// reply count too.
func (c *leaseChecker) findDisturbances() {
	for _, s := range c.opt.Disturbed {
		c.disturbedPeriods = append(c.disturbedPeriods, timeSpan{s.Start, s.End})
		if c.maxSlack > 0 && s.End < math.MaxInt64-2*c.maxSlack {
			c.leaderChangePeriods = append(c.leaderChangePeriods, timeSpan{s.End, s.End + 2*c.maxSlack})
		}
	}
	for _, s := range c.opt.ClockFaults {
		c.clockFaults = append(c.clockFaults, timeSpan{s.Start, s.End})
	}
	slices.Sort(c.replyTimes)
	for i := 1; i < len(c.replyTimes); i++ {
		if c.replyTimes[i]-c.replyTimes[i-1] > stallThresholdNs {
			c.disturbedPeriods = append(c.disturbedPeriods, timeSpan{c.replyTimes[i-1], c.replyTimes[i]})
		}
	}
	c.disturbedPeriods = c.disturbedPeriods.merged()
	c.leaderChangePeriods = c.leaderChangePeriods.merged()
	c.clockFaults = c.clockFaults.merged()
}

// A timeSpan is a time interval that includes both ends.
type timeSpan struct{ start, end int64 }

// timeSpans is a list of time intervals. Call merged before any of the other methods.
type timeSpans []timeSpan

// merged returns the union of the spans as disjoint spans in time order.
func (all timeSpans) merged() (out timeSpans) {
	slices.SortFunc(all, func(a, b timeSpan) int { return cmp.Compare(a.start, b.start) })
	for _, s := range all {
		if n := len(out); n > 0 && s.start <= out[n-1].end {
			out[n-1].end = max(out[n-1].end, s.end)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// endingAtOrAfter returns the spans that end at time t or later.
func (all timeSpans) endingAtOrAfter(t int64) timeSpans {
	return all[sort.Search(len(all), func(i int) bool { return all[i].end >= t }):]
}

// overlaps reports whether any span overlaps the interval [start, end].
func (all timeSpans) overlaps(start, end int64) bool {
	rest := all.endingAtOrAfter(start)
	return len(rest) > 0 && rest[0].start <= end
}

// longestGap returns the length of the longest part of [start, end] that no span covers.
func (all timeSpans) longestGap(start, end int64) (longest int64) {
	for _, s := range all.endingAtOrAfter(start) {
		if s.start > end {
			break
		}
		longest = max(longest, s.start-start)
		start = min(s.end, end)
	}
	return max(longest, end-start)
}
