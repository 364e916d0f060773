package catalog

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"

	"brownout/internal/run"
)

// findDisturbances collects the periods in which a correct store's timers may be off. An election, a restart or the
// loss of a quorum restarts or delays expiries, and not all of them leave an event, so stalls count too.
func (c *leaseChecker) findDisturbances() {
	active := map[string]run.Event{}
	ended := func(start run.Event, end int64) {
		if c.disturbed = append(c.disturbed, span{start.T, end}); strings.HasPrefix(start.Kind, "clock.") {
			c.clocks = append(c.clocks, span{start.T, end})
		}
	}
	for _, e := range slices.SortedStableFunc(slices.Values(c.events), func(a, b run.Event) int {
		return cmp.Compare(a.T, b.T)
	}) {
		switch id := cmp.Or(e.Fix, e.Fault); e.Type {
		case run.FaultFired, run.ActionStarted:
			if _, again := active[id]; !again {
				active[id] = e
			}
			continue
		case run.FaultHealed, run.ActionEnded:
			if start, ok := active[id]; ok {
				ended(start, e.T)
				delete(active, id)
			}
		case run.LeaderChanged, run.NodeStarted, run.NodeReady, run.NodeExited, run.NodeStood:
			ended(e, e.T)
		default:
			continue
		}
		if c.slack > 0 {
			c.handovers = append(c.handovers, span{e.T, e.T + 2*c.slack})
		}
	}
	for _, start := range active {
		ended(start, math.MaxInt64)
	}
	slices.Sort(c.replies)
	for i := 1; i < len(c.replies); i++ {
		if c.replies[i]-c.replies[i-1] > stallAfter {
			c.disturbed = append(c.disturbed, span{c.replies[i-1], c.replies[i]})
		}
	}
	c.disturbed, c.handovers, c.clocks = c.disturbed.merged(), c.handovers.merged(), c.clocks.merged()
}

// A span is a period, both ends included.
type span struct{ start, end int64 }

// spans must be merged before they are queried.
type spans []span

// merged returns the union of the spans, in order.
func (all spans) merged() (out spans) {
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.start, b.start) })
	for _, s := range all {
		if n := len(out); n > 0 && s.start <= out[n-1].end {
			out[n-1].end = max(out[n-1].end, s.end)
		} else {
			out = append(out, s)
		}
	}
	return out
}

// from returns the spans that have not ended before a time.
func (all spans) from(t int64) spans {
	return all[sort.Search(len(all), func(i int) bool { return all[i].end >= t }):]
}

func (all spans) overlap(start, end int64) bool {
	rest := all.from(start)
	return len(rest) > 0 && rest[0].start <= end
}

// longestGap returns the length of the longest part of a period that no span covers.
func (all spans) longestGap(start, end int64) (longest int64) {
	for _, s := range all.from(start) {
		if s.start > end {
			break
		}
		longest, start = max(longest, s.start-start), min(s.end, end)
	}
	return max(longest, end-start)
}
