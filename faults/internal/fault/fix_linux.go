package fault

import (
	"context"
	"fmt"

	"brownout/cluster"
	"brownout/internal/plan"
)

// A Fix implements one of [plan.FixKinds].
type Fix struct {
	Kind string

	// Lacks names the capability that the fix needs and the target lacks, or returns "".
	Lacks func(cluster.Target) string

	// Apply applies the fix to nodes. The change lasts as long as the cluster.
	Apply func(ctx context.Context, b *Bench, nodes []*cluster.Node, f plan.Fix) error

	// Look verifies the fix from the state that the nodes report.
	Look func(ctx context.Context, b *Bench, nodes []*cluster.Node, f plan.Fix) (Reading, Answer, error)
}

// WithFixes sets the fixes that the bench can apply.
func (b *Bench) WithFixes(fixes []Fix) *Bench {
	b.fixes = fixes
	return b
}

func (b *Bench) fix(kind string) (Fix, bool) {
	for _, f := range b.fixes {
		if f.Kind == kind {
			return f, true
		}
	}
	return Fix{}, false
}

// MissingFix returns an [*Unsupported] if the target lacks a capability that a kind of fix needs.
func (b *Bench) MissingFix(kind string) error {
	f, ok := b.fix(kind)
	if !ok || f.Lacks == nil {
		return nil
	}
	if what := b.Lacking(f.Lacks); what != "" {
		return &Unsupported{What: kind, Why: "the target lacks " + what, Cure: "target: kvserver, which has it"}
	}
	return nil
}

// ApplyFix applies a fix to nodes.
func (b *Bench) ApplyFix(ctx context.Context, f plan.Fix, names []string) error {
	fix, ok := b.fix(f.Kind)
	if !ok {
		return fmt.Errorf("no mechanism for %s", f.Kind)
	}
	nodes, err := b.Nodes(names)
	if err != nil {
		return err
	}
	return fix.Apply(ctx, b, nodes, f)
}

// LookAtFix verifies that an applied fix took effect.
func (b *Bench) LookAtFix(ctx context.Context, f plan.Fix, names []string) (Reading, Answer, error) {
	fix, _ := b.fix(f.Kind)
	nodes, err := b.Nodes(names)
	if err != nil {
		return Reading{}, Answer{}, err
	}
	return fix.Look(ctx, b, nodes, f)
}
