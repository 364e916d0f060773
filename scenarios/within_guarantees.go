package scenarios

import (
	"maps"
	"slices"

	"brownout/internal/analysis/expect"
	"brownout/internal/plan"
	"brownout/internal/target"
)

// This file fits a scenario that expects "within guarantees" to what its store guarantees.

func expectationKind(text string) expect.Kind {
	parsed, _ := expect.Parse(text) // Validation reports an error.
	return parsed.Kind
}

func (s *Scenario) isWithinGuarantees() bool {
	return slices.ContainsFunc(s.Expect, func(e Expectation) bool {
		return expectationKind(e.Text) == expect.WithinGuarantees
	})
}

// withSurvivableCrashes turns the power losses of a timeline of failovers into kills, if the store need not keep its
// writes in a power loss. Each later loss would otherwise be permitted, whatever its cause.
func (s Scenario) withSurvivableCrashes() Scenario {
	if !s.Timeline.NeedsFailover || !s.isWithinGuarantees() {
		return s
	}

	durability := target.Guarantees(s.Target.toPlan()).Durability
	s.Timeline.Faults = slices.Clone(s.Timeline.Faults)
	for i := range s.Timeline.Faults {
		if f := &s.Timeline.Faults[i]; f.Kind == "power.loss" && durability.Excepts(f.Kind) {
			f.Kind = "process.kill"
			f.Provider = ""
			f.Params = maps.Clone(f.Params)
			maps.DeleteFunc(f.Params, func(name string, _ any) bool { return name != "restart" })
		}
	}
	return s
}

// dropPermittedExpectations removes the expectations that the store need not meet under the plan's faults.
func dropPermittedExpectations(p *plan.Plan) {
	permitted := target.PermittedIn(p)
	p.Expect = slices.DeleteFunc(p.Expect, func(e plan.Expectation) bool {
		switch expectationKind(e.Text) {
		case expect.Linearizable:
			return permitted.StaleReads || permitted.LostWrites
		case expect.Durable:
			return permitted.LostWrites
		case expect.WithinGuarantees:
			return true
		}
		return false
	})
}
