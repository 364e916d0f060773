package nemesis

import (
	"context"
	"fmt"
	"slices"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Await returns the state of the fault with this id or name once it is verified, or when ctx ends.
func (n *Nemesis) Await(ctx context.Context, id string) (State, error) {
	for {
		all := n.List()
		i := slices.IndexFunc(all, func(s State) bool { return s.ID == id || s.Name == id })
		if i < 0 {
			return State{}, fmt.Errorf("no active fault %q", id)
		}
		if all[i].Bit == run.EffectVerified || !fault.Sleep(ctx, settleTime) {
			return all[i], nil
		}
	}
}

// Act runs an action now, after any action that is already running, and returns its outcome. An error means that the
// action did not start.
func (n *Nemesis) Act(ctx context.Context, a plan.Action) (State, error) {
	if err := n.PrepareFixes([]plan.Fix{a}); err != nil {
		return State{}, err
	}

	n.actionMu.Lock()
	defer n.actionMu.Unlock()
	e := n.runAction(ctx, a, nil)
	n.emit(e)
	return State{
		ID: a.ID, Name: a.Name, Kind: a.Kind, Nodes: e.Nodes,
		Requested: a.Requested(), Measured: e.Measured, Bit: e.Bit, Why: e.Text,
	}, nil
}

// RemoveAll heals all faults as [Nemesis.Remove] does, and returns when their heals are verified.
func (n *Nemesis) RemoveAll() error {
	n.mu.Lock()
	runs := slices.Clone(n.faultRuns)
	n.mu.Unlock()
	for _, l := range runs {
		l.cancel(errRemoved)
	}
	return n.waitForFaults(runs)
}

// PrepareForRequests does the slow work that would otherwise delay the first call of [Nemesis.Add].
func (n *Nemesis) PrepareForRequests(ctx context.Context) {
	for _, kind := range []string{"net.delay", "net.partition", "process.pause"} {
		_, _ = n.chooseProvider(ctx, plan.Fault{ID: kind, Kind: kind}) // Add reports the error
	}
}
