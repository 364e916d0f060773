package nemesis

import (
	"context"
	"fmt"
	"slices"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A SuspendableFault is an active fault that the caller of [TakeOverActiveFaults] can suspend and resume. The nemesis
// still heals the first injection and verifies the heal when the fault ends, so the caller must call
// [SuspendableFault.Release] before then.
type SuspendableFault struct {
	plan.Fault
	site     fault.Site
	provider fault.Provider
	inj      fault.Injection // nil while the fault is suspended everywhere
}

// TakeOverActiveFaults gives the caller control of all active faults, and stops measuring them.
func TakeOverActiveFaults(ctx context.Context, n *Nemesis) (all []*SuspendableFault) {
	n.stopMeasuring(ctx, nil, true, settleTime)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.faultRuns {
		if l.handle != nil {
			all = append(all, &SuspendableFault{Fault: l.Fault, site: l.site, provider: l.provider, inj: l.handle.inj})
		}
	}
	return all
}

// BenchAndEmitter returns the shared fault environment of a nemesis that runs on a cluster, and the function that emits
// the events of the nemesis.
func BenchAndEmitter(n *Nemesis) (*fault.Bench, func(run.Event)) {
	return n.env.(interface{ Base() *fault.Bench }).Base(), n.emit
}

// Suspend heals the fault on the nodes and links of at, or everywhere if at is empty. It returns the nodes and links on
// which it healed the fault.
func (f *SuspendableFault) Suspend(ctx context.Context, at fault.Site) (healed fault.Site, err error) {
	var rest fault.Site
	everywhere := len(at.Nodes)+len(at.Links) == 0
	healed.Nodes, rest.Nodes = partitionBy(f.site.Nodes, at.Nodes, everywhere)
	healed.Links, rest.Links = partitionBy(f.site.Links, at.Links, everywhere)
	if len(healed.Names()) == 0 {
		return healed, nil
	}
	return healed, f.reinjectAt(ctx, rest)
}

// Resume injects the fault again on all its nodes and links.
func (f *SuspendableFault) Resume(ctx context.Context) error { return f.reinjectAt(ctx, f.site) }

// Release heals the fault.
func (f *SuspendableFault) Release(ctx context.Context) error {
	return f.reinjectAt(context.WithoutCancel(ctx), fault.Site{})
}

// reinjectAt heals the current injection. Unless the site to is empty, it then injects the fault there.
func (f *SuspendableFault) reinjectAt(ctx context.Context, to fault.Site) error {
	if f.inj != nil {
		healing, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.DefaultHealTimeout)
		defer cancel()
		if err := f.inj.Heal(healing); err != nil {
			return fmt.Errorf("heal %s: %w", f.ID, err)
		}
		f.inj = nil
	}
	if len(to.Names()) == 0 {
		return nil
	}
	inj, err := f.provider.Inject(ctx, to, f.Params)
	if err != nil {
		return fmt.Errorf("inject %s again: %w", f.ID, err)
	}
	f.inj = inj
	return nil
}

// partitionBy splits items into the elements that occur in selected and those that do not. If selectAll is set, every
// element counts as selected.
func partitionBy[T comparable](items, selected []T, selectAll bool) (in, out []T) {
	for _, x := range items {
		if selectAll || slices.Contains(selected, x) {
			in = append(in, x)
		} else {
			out = append(out, x)
		}
	}
	return in, out
}
