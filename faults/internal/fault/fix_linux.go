package fault

import (
	"context"
	"fmt"

	"brownout/cluster"
	"brownout/internal/plan"
)

// A Fix implements one of [plan.FixKinds]: a change to the nodes' settings, or an operator action such as a restart.
type Fix struct {
	Kind string

	// Lacks names the capability that the fix needs and the target lacks, or returns "".
	Lacks func(cluster.Target) string

	// Apply applies the fix to nodes, and returns a function that verifies it. The change lasts as long as the cluster.
	// An [*InconclusiveError] means that the outcome is unknown.
	Apply func(ctx context.Context, b *Bench, nodes []*cluster.Node, f plan.Fix) (VerifyFunc, error)
}

// WithFixes sets the fixes that the bench can apply.
func (b *Bench) WithFixes(fixes []Fix) *Bench {
	b.fixes = fixes
	return b
}

func (b *Bench) findFix(kind string) (Fix, bool) {
	for _, f := range b.fixes {
		if f.Kind == kind {
			return f, true
		}
	}
	return Fix{}, false
}

// MissingFix returns an [*Unsupported] if the target lacks a capability that a fix or action needs.
func (b *Bench) MissingFix(planned plan.Fix) error {
	kind := planned.Kind
	f, ok := b.findFix(kind)
	if !ok || f.Lacks == nil || planned.Commands != nil {
		return nil
	}
	if what := b.MissingCapability(f.Lacks); what != "" {
		return &Unsupported{What: kind, Why: "the target lacks " + what, Cure: "target: kvserver, which has it"}
	}
	return nil
}

// ApplyFix applies a fix or an action to the named nodes, and returns a function that verifies it.
func (b *Bench) ApplyFix(ctx context.Context, f plan.Fix, names []string) (VerifyFunc, error) {
	fix, ok := b.findFix(f.Kind)
	if !ok {
		return nil, fmt.Errorf("no mechanism for %s", f.Kind)
	}
	nodes, err := b.Nodes(names)
	if err != nil {
		return nil, err
	}
	return fix.Apply(ctx, b, nodes, f)
}
