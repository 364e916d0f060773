package nemesis

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// actionRoleTimeout is how long an action waits for a node with the role that it selects.
const actionRoleTimeout = 15 * time.Second

// PlayActions runs and verifies the actions, and returns when all have ended. Actions without a trigger run one at a
// time, each when it is due. A failed action is recorded as an event and does not stop the other actions. If ended is
// not nil, it is called after each action.
func (n *Nemesis) PlayActions(ctx context.Context, all []plan.Action, ended func()) {
	player := actionPlayer{
		n:                  n,
		contextFor:         func(plan.Action) context.Context { return ctx },
		awaitFaultTriggers: func(due time.Duration) { n.awaitArmed(ctx, due) },
		ended:              ended,
	}
	player.play(all)
}

// An actionPlayer runs one list of actions.
type actionPlayer struct {
	n          *Nemesis
	contextFor func(plan.Action) context.Context
	// awaitFaultTriggers waits until the faults' triggers are armed that are planned to start no later than due.
	awaitFaultTriggers func(due time.Duration)
	ended              func() // called after each action, one call at a time; may be nil

	endedMu sync.Mutex

	// The fields below are read-only once the first action runs.
	progress  map[string]*triggerProgress // the progress of each action, by its id
	triggered []plan.Action               // the actions that have a trigger
}

// play runs the actions, and returns when all have ended.
func (p *actionPlayer) play(all []plan.Action) {
	p.progress = map[string]*triggerProgress{}
	for _, a := range all {
		p.progress[a.ID] = newTriggerProgress(a.At)
		if a.When != nil {
			p.triggered = append(p.triggered, a)
		}
	}
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for _, a := range p.triggered {
		waiting.Go(func() { p.runTriggered(p.contextFor(a), a) })
	}
	for _, a := range sortedByTime(all) {
		if a.When != nil {
			continue
		}
		ctx := p.contextFor(a)
		if !p.n.sleepUntil(ctx, p.n.plannedTime(a.At)) {
			return
		}
		p.awaitArmed(a.At)
		p.n.actionMu.Lock()
		p.n.emit(p.n.runAction(ctx, a, nil))
		p.n.actionMu.Unlock()
		p.progress[a.ID].actionRan.Store(true)
		p.markEnded(a)
	}
}

// awaitArmed waits until all triggers are armed that are planned to start no later than due. An action calls it first,
// because the action may cause their events. It skips a trigger that still waits for the end of another action.
func (p *actionPlayer) awaitArmed(due time.Duration) {
	p.awaitFaultTriggers(due)
	for _, a := range p.triggered {
		earlier := p.progress[prerequisiteID(a)]
		if a.At <= due && (earlier == nil || earlier.finished.Err() != nil) {
			<-p.progress[a.ID].armed.Done()
		}
	}
}

func (p *actionPlayer) markEnded(a plan.Action) {
	p.progress[a.ID].markFinished()
	if p.ended != nil {
		p.endedMu.Lock()
		defer p.endedMu.Unlock()
		p.ended()
	}
}

// lockMembersFor keeps the actions that restart, add or remove nodes from overlapping. For other kinds it does nothing.
func (n *Nemesis) lockMembersFor(kind string) (unlock func()) {
	if kind != plan.NodeRestart && kind != plan.MemberAdd && kind != plan.MemberRemove {
		return func() {}
	}
	n.membersMu.Lock()
	return n.membersMu.Unlock
}

// runAction runs an action on nodes and verifies it. If nodes is nil, it selects them first. It emits the event of the
// action's start, and returns the event of its end.
func (n *Nemesis) runAction(ctx context.Context, a plan.Action, nodes []string) run.Event {
	defer n.lockMembersFor(a.Kind)()
	x := &fixRun{Fix: a, nodes: nodes}
	began := n.now()
	var err error
	if nodes == nil {
		err = n.selectFixNodes(ctx, x, actionRoleTimeout)
	}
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
		// The end of a process would distort the measurements of some active faults.
		if plan.EffectsOf(a.Kind, a.Params).Any(plan.EndsProcess) {
			site := fault.Site{Nodes: x.nodes}
			isAffected := func(l *faultRun) bool { return meterIsAffectedBy(l.Kind, l.site, a.Kind, site) }
			n.stopMeasuring(ctx, isAffected, true, settleTime)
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
	return e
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
