package diagnose

import (
	"math"

	"brownout/internal/run"
)

// A callLoad describes the time that a request spends in calls of one kind, such as queries or fsyncs, as a count times
// a cost.
type callLoad struct {
	perRequest float64 // mean number of calls for each request
	cost       float64 // mean time of one call, in ns
}

func (n *nodeTraffic) requestCount() (count float64) {
	for _, g := range n.served {
		count += float64(g.Count)
	}
	return count
}

// loadOfCalls returns the count and the cost of some of the node's calls.
func (n *nodeTraffic) loadOfCalls(calls run.CallTotals) callLoad {
	return callLoad{safeDiv(float64(calls.Count), n.requestCount()), mean(calls.NS, calls.Count)}
}

// loadOfFsyncs returns the count and the cost of the node's fsyncs.
func (n *nodeTraffic) loadOfFsyncs() callLoad {
	return callLoad{safeDiv(n.profile.fsyncsPerNS*n.tracedNS, n.requestCount()), n.profile.fsyncLatency}
}

// manyCalls is the number of calls for each request from which fast calls count as too many, if there is no earlier
// count to compare with.
const manyCalls = 8

// reference returns the load with which now is compared. That is before, if it had such calls. Otherwise a request
// should need only one of many fast calls, and calls that are few or slow have nothing to be compared with.
func (now callLoad) reference(before callLoad) (_ callLoad, ok bool) {
	switch {
	case before.perRequest > 0 && before.cost > 0:
		return before, now.perRequest > 0
	case now.perRequest >= manyCalls && now.cost < slowRequestLatency:
		return callLoad{perRequest: 1, cost: now.cost}, true
	}
	return callLoad{}, false
}

// fewCalls is the number of calls for each request below which calls are never too many.
const fewCalls = 0.5

// grownFactor returns which of the two factors rose, or "" if neither did or that is unknown.
func (now callLoad) grownFactor(before callLoad) run.Factor {
	before, ok := now.reference(before)
	moreCalls := now.perRequest > max(growthThreshold*before.perRequest, fewCalls)
	slowerCalls := now.cost > growthThreshold*before.cost
	switch {
	case !ok:
		return ""
	case moreCalls && slowerCalls:
		return run.FactorBoth
	case moreCalls:
		return run.FactorCount
	case slowerCalls:
		return run.FactorCost
	}
	return ""
}

// shareDueToCount returns the fraction of the present time in calls that is due to their higher number. If both factors
// rose, the added time is divided by the logarithms of their growth.
func (now callLoad) shareDueToCount(before callLoad) float64 {
	if grew := now.grownFactor(before); grew != run.FactorCount && grew != run.FactorBoth {
		return 0
	}
	before, _ = now.reference(before)
	count := now.perRequest / before.perRequest
	total := count * now.cost / before.cost
	if total <= 1 {
		return 0
	}
	return (1 - 1/total) * min(1, math.Log(count)/math.Log(total))
}
