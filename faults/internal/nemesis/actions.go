package nemesis

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// actionRoleTimeout is how long an action waits for a node with the role that it selects.
const actionRoleTimeout = 15 * time.Second

// PlayActions runs and verifies the actions one at a time, each when it is due. A failed action is recorded as an event
// and does not stop the other actions. If ended is not nil, it is called after each action.
func (n *Nemesis) PlayActions(ctx context.Context, all []plan.Action, ended func()) {
	for _, a := range sortedByTime(all) {
		if !n.sleepUntil(ctx, n.plannedTime(a.At)) {
			return
		}
		n.awaitArmed(ctx, a.At) // wait for triggers first, because the action may cause their event
		n.runAction(ctx, a)
		if ended != nil {
			ended()
		}
	}
}

// Acting reports whether an action is running.
func (n *Nemesis) Acting() bool {
	if !n.actionMu.TryLock() {
		return true
	}
	n.actionMu.Unlock()
	return false
}

// runAction selects the nodes of an action, runs it, verifies it, and emits the events of its start and end.
func (n *Nemesis) runAction(ctx context.Context, a plan.Action) {
	x := &fixRun{Fix: a}
	n.actionMu.Lock()
	defer n.actionMu.Unlock()
	began := n.now()
	err := n.selectFixNodes(ctx, x, actionRoleTimeout)
	n.emit(run.Event{
		T: began, Type: run.ActionStarted, Fix: a.ID, Kind: a.Kind, Nodes: x.nodes,
		Requested: a.Requested(),
	})
	var verify fault.VerifyFunc
	// A crash of the node may keep a storage action from ever taking effect, so a crash cancels the action.
	if strings.HasPrefix(a.Kind, "store.") && len(x.nodes) == 1 {
		var cancel context.CancelCauseFunc
		ctx, cancel = context.WithCancelCause(ctx)
		defer cancel(nil)
		go n.cancelOnCrash(ctx, cancel, began, x.nodes)
	}
	if applier, ok := n.env.(fixApplier); err == nil && ok {
		// These actions end a process, which would distort the measurements of some active faults.
		if a.Kind == plan.NodeRestart || a.Kind == plan.MemberRemove {
			site := fault.Site{Nodes: x.nodes}
			n.stopMeasuring(ctx, func(l *faultRun) bool { return meterIsAffectedBy(l.Kind, l.site, "process.restart", site) },
				true)
		}
		verify, err = applier.ApplyFix(ctx, a, x.nodes)
	} else if err == nil {
		err = errors.New("this cluster does not support actions")
	}
	e := n.withOutcome(ctx, run.Event{Type: run.ActionEnded, Fix: a.ID, Kind: a.Kind, Nodes: x.nodes}, verify, err)
	if by, _ := n.describeTriggerFiredSince(began, x.nodes); by != "" && e.Bit != run.EffectVerified &&
		!cluster.Rejected(err) {
		e.Bit = run.EffectVerified
		e.Text = "interrupted as planned by " + by + "; " + e.Text
	}
	n.emit(e)
}

// withOutcome returns e with the outcome of a fix or an action: err if it failed, or else the result of verify.
func (n *Nemesis) withOutcome(ctx context.Context, e run.Event, verify fault.VerifyFunc, err error) run.Event {
	e.Bit = run.EffectAbsent
	_, unsure := errors.AsType[*fault.InconclusiveError](err)
	switch {
	case cluster.Rejected(err):
		e.Text, e.Measured = "rejected: "+err.Error(), map[string]any{run.RejectedKey: err.Error()}
	case unsure:
		e.Bit = run.EffectUnmeasured
		e.Text = err.Error()
	case err != nil:
		e.Text = "not applied: " + err.Error()
	default:
		r, answer, err := verify(ctx)
		e.Measured = r.Values
		e.Text = answer.Why
		if err != nil {
			e.Bit = run.EffectUnmeasured
			e.Text = err.Error()
		} else if answer.Yes {
			e.Bit = run.EffectVerified
		}
	}
	e.T = n.now()
	return e
}

// findRemovedNode returns a node that was removed from the cluster, for a member.add action that names no node. The
// status of a removed node is marked as auxiliary and has no group.
func findRemovedNode(st []cluster.Status) ([]string, error) {
	i := slices.IndexFunc(st, func(s cluster.Status) bool { return s.Auxiliary && s.Group == "" })
	if i < 0 {
		return nil, errors.New("no node was removed that could be added again")
	}
	return []string{st[i].Node}, nil
}
