package testbed

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
	"brownout/internal/workload/catalog"
)

// ErrNoPosition means that the scenario's position probe fails on every replica.
var ErrNoPosition = errors.New("target.position works on no node")

// workloadChecks names the checks for which each workload must yield evidence.
var workloadChecks = map[string][]string{
	"kv":     {"linearizable", "durable"},
	"txn":    {"isolation", "durable"},
	"watch":  {"watch", "revisions"},
	"lease":  {"exclusive", "expires"},
	"stream": {"complete", "delivered"},
	"queue":  {"complete"},
	"http":   {"durable", "at-most-once"},
}

// PlannedChecks returns the checks that follow from a plan alone, without those that its settings rule out.
func PlannedChecks(p *plan.Plan, allowsStaleReads bool) (list run.Checklist) {
	load := p.Load
	isSearch := p.Search != nil // Its runs may be too short for rare events.
	isRuledOut := map[string]bool{
		"linearizable": allowsStaleReads,
		"at-most-once": !load.HTTP.CountsEffects(),
		"delivered":    isSearch || load.Settings["consumers"] == "0",
		"expires":      isSearch || !leavesLeasesToExpire(p),
	}

	var names []string
	if load.Source().Keyed || load.HTTP.ReadsBack() {
		ofWorkload := slices.Clone(workloadChecks[cmp.Or(load.Kind, catalog.Default)])
		names = slices.DeleteFunc(ofWorkload, func(name string) bool { return isRuledOut[name] })
	}
	for _, command := range p.Checks {
		names = append(names, command.Name)
	}

	for _, name := range names {
		list.Checks = append(list.Checks, run.ListedCheck{Name: name})
	}
	return list
}

// leavesLeasesToExpire reports whether the holders abandon leases, and the load lasts long enough for several to expire.
func leavesLeasesToExpire(p *plan.Plan) bool {
	const minLifetimes = 3
	ttl, _ := quantity.ParseDuration(p.Load.Settings["ttl"]) // The scenario was validated.
	hold, _ := quantity.ParseDuration(p.Load.Settings["hold"])
	abandons := strings.Trim(p.Load.Settings["abandon"], "0.% ") != ""
	return abandons && len(p.Phases) > 0 && p.Phases[len(p.Phases)-1].End >= minLifetimes*(ttl+hold)
}

// PromisesLinearizableReplicas reports whether a stale read from any replica breaks the store's guarantees g.
func PromisesLinearizableReplicas(p *plan.Plan, g *run.Guarantees) bool {
	isPromised := g != nil && g.Consistency.Promised == run.PromisedYes
	return isPromised && !changesReadMode(p) && !p.Load.LimitsGuarantee
}

// ClaimsLeaderReadsByDefault reports whether a leader's stale read is a violation without an expectation. It is, unless
// the store documents stale reads, or the scenario limits its guarantee to other nodes.
func ClaimsLeaderReadsByDefault(p *plan.Plan, g *run.Guarantees) bool {
	documentsStaleReads := g != nil && g.Consistency.Promised == run.PromisedNo
	coversLeader := !p.Load.LimitsGuarantee || p.Load.Endpoints == selector.Leader
	return coversLeader && !documentsStaleReads && !changesReadMode(p)
}

func changesReadMode(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Operations(), func(f plan.Fix) bool { return f.Requested()["reads"] != nil })
}
