package target

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/program"
)

// SetupSteps returns the setup steps of a plan's target.
func SetupSteps(t plan.Target) (steps []cluster.Step) {
	for i, s := range t.Setup {
		steps = append(steps, cluster.Step{
			Name: fmt.Sprintf("setup[%d]", i), On: s.On, Retry: s.Retry,
			Argv: func(n *cluster.Node) []string { return program.StepArgv(n, s.Command) },
		})
	}
	return steps
}

// setupStepsForGroup returns a copy of t's setup steps. It clears the command of each step that cannot run on g, so
// that g does not need that step's program.
func setupStepsForGroup(t plan.Target, g plan.Group) []plan.Step {
	steps := slices.Clone(t.Setup)
	nodes := t.Layout()
	for i, s := range steps {
		if !canSelectGroup(s.On, g, nodes) {
			steps[i].Command = nil
		}
	}
	return steps
}

// canSelectGroup reports whether a node selector, given as the text on, can pick a node of g. The empty selector picks
// the first replica.
func canSelectGroup(on string, g plan.Group, nodes plan.Layout) bool {
	return nodes.Candidates(selector.Parse(cmp.Or(on, nodes.Example(0)))).InGroup(g.Name) != nil
}
