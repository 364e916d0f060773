package target

import (
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/target/program"
)

// Guarantees returns what a target documents for its settings, or what the scenario declares for its program.
func Guarantees(t plan.Target) *run.Guarantees {
	if k, ok := Named(t.Kind); ok && k.Guarantees != nil {
		return new(k.Guarantees(k.WithDefaults(t.Config), t.Nodes))
	}
	var declared map[string]string
	if t.Program != nil {
		declared = t.Program.Guarantees
	}
	return new(program.Guarantees(declared))
}
