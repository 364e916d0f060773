package search

import (
	"cmp"
	"time"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target"
)

// NewBaseCase returns the base case of a search: the settings that all its runs take from the scenario's plan. recovery
// is the recovery timeout, or 0 for the target's default.
func NewBaseCase(p *plan.Plan, recovery time.Duration) Case {
	c := Case{
		Nodes:   p.Target.Layout(),
		Load:    p.Load.Source(),
		Recover: cmp.Or(recovery, DefaultRecoveryTimeout(p.Target.Kind)),
	}
	c.UsersRecover = c.Recover
	if c.Load.Scheduled {
		c.Rate = int(p.Load.Rate)
	}
	for _, level := range expect.IsolationLevels(p) {
		c.Expect = append(c.Expect, string(level))
	}
	switch {
	case p.Load.HTTP.ReadsBack():
		c.Expect = []string{Durable}
	case !c.Load.Keyed || p.Load.Kind != "":
	case target.Guarantees(p.Target).Consistency.Promised == run.PromisedNo:
		c.Expect = []string{Durable}
	default:
		c.Expect = []string{Linearizable, Durable}
	}
	return c
}

// DescribeUnchecked returns a note on the violations that a search cannot find with the plan's load. It returns "" if
// the load records a history that can be checked.
func DescribeUnchecked(p *plan.Plan) string {
	const text = "consistency was not checked, because this load records no keys or values; "
	switch {
	case p.Load.Source().Keyed, p.Load.HTTP.CountsEffects():
		return ""
	case p.Load.HTTP.ReadsBack():
		return "duplicates were not checked, because no verify has a count"
	case p.Load.HTTP != nil && len(p.Checks) == 0:
		return text + "findings are crashes and failed recoveries. Add verify to a request to check its effect"
	case len(p.Checks) == 0:
		return text + "findings are crashes and failed recoveries. Add checks to verify the data"
	}
	return text + "findings are failed checks, crashes and failed recoveries"
}
