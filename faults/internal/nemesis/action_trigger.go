package nemesis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// An awaitedFault is a fault that must be injected before the trigger of an action is armed.
type awaitedFault struct {
	registered chan struct{} // closed when run is set
	run        *faultRun
}

// prepareActionTrigger checks the trigger of an action, and notes the fault that the trigger may wait for.
func (n *Nemesis) prepareActionTrigger(a plan.Action) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if id := prerequisiteID(a); id != "" && n.awaitedFaults[id] == nil {
		n.awaitedFaults[id] = &awaitedFault{registered: make(chan struct{})}
	}
	return n.checkTrigger(a.When)
}

// prerequisiteID returns the id of the fault or action that an action's trigger waits for, or "" if there is none. In a
// repeated timeline, that is the entry of the same repetition.
func prerequisiteID(a plan.Action) string {
	if a.When == nil || a.When.After == "" {
		return ""
	}
	return a.When.After + strings.TrimPrefix(a.ID, plan.EntryID(a.ID))
}

// runTriggered waits for the event of an action's trigger, and then runs the action. It does not wait for an action
// that is running, because that action may have caused the event, and may be blocked at it.
func (p *actionPlayer) runTriggered(ctx context.Context, a plan.Action) {
	defer p.markEnded(a)
	n := p.n
	if !n.sleepUntil(ctx, n.plannedTime(a.At)) {
		return
	}
	wait := actionWait{action: a, watch: &triggerWatch{}, outcome: run.Trigger{When: a.When.String()}}
	err := p.awaitEvent(ctx, &wait)
	w, outcome := wait.watch, wait.outcome
	e := run.Event{T: outcome.At, Type: run.TriggerFired, Fix: a.ID, Kind: a.Kind, Node: outcome.Node}
	if err != nil {
		w.release("")
		if ctx.Err() == nil {
			e.T = n.now()
			n.emit(w.asExpired(ctx, e, outcome, err))
		}
		return
	}
	go w.release(outcome.Node)
	unblocked := make(chan struct{})
	unblock := sync.OnceValue(func() time.Duration {
		close(unblocked)
		held := time.Duration(n.now() - outcome.At)
		w.release("")
		return held
	})
	defer time.AfterFunc(wait.maxBlockTime(), func() { unblock() }).Stop()
	e.Text, e.Data = outcome.Event, run.Pack(outcome)
	n.emit(e)
	if !w.awaitDelay(ctx, a.When) {
		return
	}

	p.awaitArmed(a.At)
	blocksNode := a.When.Log == "" && a.When.Delay == 0
	if !blocksNode { // the roles can be queried again; the event may announce a new role
		wait.nodes = nil
	}
	// The action would otherwise spend the hold on the status timeouts of the stopped process.
	if blocksNode && a.When.Function != "" && !wait.needsStoppedProcess() {
		ctx = cluster.WithStoppedNode(ctx, outcome.Node, unblocked)
	}
	end := n.runAction(ctx, a, wait.nodes)
	if held := unblock(); blocksNode {
		measured := map[string]any{run.HeldKey: int64(held)}
		maps.Copy(measured, end.Measured)
		end.Measured = measured
	}
	n.emit(end)
	p.progress[a.ID].actionRan.Store(true)
}

// An actionWait is the state of an action's wait for its event.
type actionWait struct {
	action  plan.Action
	watch   *triggerWatch // never nil
	outcome run.Trigger
	// nodes is what the action selected last before the event, or nil if it matched no node. The nodes are selected in
	// advance, because a node that is blocked at the event may not report its role.
	nodes []string
}

// maxBlockTime returns how long the node stays blocked at the event if the action has not ended by then. The limit is
// needed because the action may wait for the blocked call.
func (w *actionWait) maxBlockTime() time.Duration {
	if w.needsStoppedProcess() {
		return briefNodeBlockTime
	}
	return min(cmp.Or(w.action.For, plan.DefaultActionDuration), maxNodeBlockTime)
}

// needsStoppedProcess reports whether a function trigger has stopped a process that must serve the action's request.
func (w *actionWait) needsStoppedProcess() bool {
	return w.action.When.Function != "" && w.action.Kind != plan.Exec && slices.Contains(w.nodes, w.outcome.Node)
}

// awaitEvent arms an action's trigger and waits for the event. If a watched role moves, it arms the trigger on the new
// node. The caller releases w.watch, even after an error.
func (p *actionPlayer) awaitEvent(ctx context.Context, w *actionWait) error {
	n, a := p.n, w.action
	start := n.plannedTime(a.At)
	waiting, stop := n.timeline.Until(ctx, func() time.Duration { return start() + a.When.Within })
	defer stop()
	selections := make(chan actionSelection)
	// The first selection is ready before the prerequisite, which may keep a node from reporting its status.
	go n.pollActionSelection(waiting, a, selections)
	if err := p.awaitPrerequisite(waiting, a); err != nil {
		return err
	}
	for {
		select {
		case event := <-w.watch.firstEvent:
			w.outcome.At = event.At
			w.outcome.Node = event.Node
			w.outcome.Event = event.Event
			return nil
		case <-waiting.Done():
			if w.watch.nodes == nil {
				return fmt.Errorf("its selectors matched no node within %s", fault.FormatDuration(a.When.Within))
			}
			return fmt.Errorf("it did not occur within %s", fault.FormatDuration(a.When.Within))
		case s := <-selections:
			if w.watch.hasFired.Load() { // the statuses may be from after the event
				continue
			}
			w.nodes = s.actionNodes
			if s.watchedNodes != nil && !slices.Equal(s.watchedNodes, w.watch.nodes) {
				w.watch.release("")
				w.outcome.Armed = cmp.Or(w.outcome.Armed, n.now())
				var err error
				if w.watch, err = n.armTrigger(ctx, plan.Fault{When: a.When}, s.watchedNodes); err != nil {
					return err
				}
			}
			// Other actions go on even if no node matched, because one of them may add the node or give it the role.
			p.progress[a.ID].markArmed()
		}
	}
}

// An actionSelection holds the nodes that an action's trigger watches, and those on which the action would run. A list
// is nil if its selector matches no node.
type actionSelection struct{ watchedNodes, actionNodes []string }

// pollActionSelection resolves the selectors of an action and of its trigger, and sends each result to out. It returns
// when ctx ends, or once the result can no longer change.
func (n *Nemesis) pollActionSelection(ctx context.Context, a plan.Action, out chan<- actionSelection) {
	mayMove := a.On == "" || dependsOnRoles(plan.Fault{On: a.On}) || dependsOnRoles(plan.Fault{On: a.When.On})
	for {
		st := n.env.Statuses(ctx)
		// Both calls use the action's random stream, so that the same selector yields the same node.
		watched, watchErr := cluster.Select(a.When.On, st, seed.Stream(n.seed, "fix/"+a.ID))
		nodes, actionErr := n.resolveFixNodes(a, st)
		select {
		case out <- actionSelection{watched, nodes}:
		case <-ctx.Done():
			return
		}
		if (watchErr == nil && actionErr == nil && !mayMove) || !clock.Sleep(ctx, rolePollInterval) {
			return
		}
	}
}

// awaitPrerequisite waits until the fault that an action's trigger names in its After field has been injected, or
// until the action that it names has ended.
func (p *actionPlayer) awaitPrerequisite(ctx context.Context, a plan.Action) error {
	id := prerequisiteID(a)
	if id == "" {
		return nil
	}
	isClosed := func(done <-chan struct{}) bool {
		select {
		case <-done:
			return true
		case <-ctx.Done():
			return false
		}
	}
	if earlier := p.progress[id]; earlier != nil {
		if !isClosed(earlier.finished.Done()) || !earlier.actionRan.Load() {
			return fmt.Errorf("%s did not run to its end", id)
		}
		return nil
	}
	// Actions wait until triggers are armed, and the fault may wait for an action; avoid that deadlock.
	p.progress[a.ID].markArmed()
	p.n.mu.Lock()
	f := p.n.awaitedFaults[id]
	p.n.mu.Unlock()
	if f == nil || !isClosed(f.registered) || !isClosed(f.run.injectionDone) || !f.run.injected.Load() {
		return fmt.Errorf("%s was not injected", id)
	}
	return nil
}
