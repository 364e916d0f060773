package metric

import (
	"errors"

	"brownout/internal/plan"
)

// A Purpose is a way of using a query that only some queries are suitable for. Expectations and ordinary sweeps accept
// every query, so they have no Purpose.
type Purpose int

// Values of [Purpose].
const (
	ForGate    Purpose = iota + 1 // the query is a regression limit, given to compare --gate
	ForRanking                    // the query is the metric by which whatif ranks, given with --metric
	// ForSharedCluster is a sweep whose trials share one cluster, as with the sweep options "standing" and "stairs".
	ForSharedCluster
	ForProfile // the query is the limit of a degradation profile, given to profile --limit
)

// UnsuitableReason returns the reason why the query is not suitable for a use with the given load, including the
// remedy. It returns "" if the query is suitable. Commands apply no further restrictions of their own.
func (q Query) UnsuitableReason(use Purpose, load plan.Load) string {
	otherPhase := q.Period.Place == InPhase && q.Period.Name != "baseline"
	switch {
	case use == ForSharedCluster && (q.CountsFromHeal() || otherPhase):
		return "trials on one cluster have only a baseline and a fault phase, and the next one starts whether or not " +
			"the store has recovered; remove standing or stairs"
	case use == ForSharedCluster:
		return ""
	case use == ForProfile && (q.CountsFromHeal() || q.IsSeries() || q.Name == LeaderChanges):
		return "a profile's limit describes what clients see during a fault, and " + q.MetricText() +
			" does not; use a latency, throughput or errors"
	case use == ForProfile && q.Period != Period{}:
		return "a profile's limit applies during each of its faults; remove \"" + q.Period.String() + "\""
	case use == ForProfile:
		return ""
	case q.Name == Max:
		return "a single operation decides max, so it does not repeat between measurements; use p99 instead"
	case use == ForGate:
		return ""
	case q.CountsFromHeal():
		return "whatif keeps its faults active, so there is no heal to count from; use sweep or compare"
	case (!q.IsLatency() && q.Name != Throughput) || q.Answer:
		return "whatif divides the time of a request among resources, and " + q.MetricText() +
			" is not the time of a request; use a latency or throughput, or use sweep or compare"
	case otherPhase:
		return "whatif measures one steady state, and its run has no other phase; write during FAULT or in baseline"
	case q.Name == Throughput && !load.Closed:
		return "an open loop sets its own throughput; add --set workload.load=closed"
	}
	return ""
}

// CheckUsable returns an error with the first reason why the query is not suitable for a use or cannot be measured in a
// plan, or nil if there is no such reason.
func (q Query) CheckUsable(use Purpose, p *plan.Plan) error {
	if why := q.UnsuitableReason(use, p.Load); why != "" {
		return errors.New(why)
	}
	if problems := q.Check(ScopeOf(p)); problems != nil {
		return problems[0]
	}
	return nil
}
