package target

import (
	"fmt"
	"slices"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/program"
)

// Setup returns the setup steps of a plan's target.
func Setup(t plan.Target) (steps []cluster.Step) {
	for i, s := range t.Setup {
		steps = append(steps, cluster.Step{
			Name: fmt.Sprintf("setup[%d]", i), On: s.On, Retry: s.Retry,
			Argv: func(n *cluster.Node) []string { return program.StepArgv(n, s.Command) },
		})
	}
	return steps
}

// stepsOn returns t's setup steps. Those that cannot run on g have no command, so that g need not have their programs.
func stepsOn(t plan.Target, g plan.Group) []plan.Step {
	steps := slices.Clone(t.Setup)
	places := program.Planned(t)
	for i, s := range steps {
		if !selects(s.On, g, places) {
			steps[i].Command = nil
		}
	}
	return steps
}

// selects reports whether a selector can pick a node of g. The empty selector picks the first replica.
func selects(on string, g plan.Group, places []program.Place) bool {
	first := slices.IndexFunc(places, func(p program.Place) bool { return !p.Auxiliary })
	return slices.ContainsFunc(selector.Parse(on).Words, func(w selector.Word) bool {
		switch w.Kind {
		case selector.Role, selector.Drawn, selector.Fixed:
			return g.Serves || w.Text == g.Name
		}
		return w.Text == g.Name || w.Text == "" && first >= 0 && places[first].Group == g.Name ||
			slices.ContainsFunc(places, func(p program.Place) bool { return p.Name == w.Text && p.Group == g.Name })
	})
}
