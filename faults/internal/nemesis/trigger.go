package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

const (
	maxNodeBlockTime   = 10 * time.Second      // longest time for which a trigger keeps a node blocked at its event
	briefNodeBlockTime = 20 * time.Millisecond // how long a node is blocked if the injection needs the node to run
	killNodeBlockTime  = time.Second           // extra time to block a node that the injection kills in the background
	// crashPollInterval is how often cancelOnCrash checks for a crash. It must be shorter than a node's downtime, or
	// else a running action would be sent again to the restarted node.
	crashPollInterval   = 10 * time.Millisecond
	recoveryGracePeriod = time.Second // how long a node that already serves clients may still be recovering
	maxSimilarEvents    = 8
)

// A triggerArmer is an environment that can watch its nodes for the events that triggers wait for.
type triggerArmer interface {
	// PrepareTrigger returns an error if a trigger cannot work on this cluster. It is called while all nodes are
	// running.
	PrepareTrigger(t *plan.Trigger) error
	// Arm watches a node for the event of the fault's trigger, and calls fire at most once. fire does not block.
	Arm(ctx context.Context, f plan.Fault, node string, fire func(event string)) (fault.ArmedTrigger, error)
}

// A triggerProgress lets other parts of the run wait for a triggered fault. The context armed ends when the trigger is
// armed. The context finished ends when the fault has lasted its time or the trigger has expired. Both contexts also
// end with the fault. An action has one too, whose context finished ends with the action.
type triggerProgress struct {
	plannedStart            time.Duration
	armed, finished         context.Context
	markArmed, markFinished context.CancelFunc
	actionRan               atomic.Bool // for an action: set before finished ends, unless the action never started

	// The fields below are set when the trigger fires, and guarded by Nemesis.mu.
	event       run.Trigger
	crashesNode bool // true if the fault takes down the node on which the event occurred
}

func newTriggerProgress(plannedStart time.Duration) *triggerProgress {
	g := &triggerProgress{plannedStart: plannedStart}
	g.finished, g.markFinished = context.WithCancel(context.Background())
	g.armed, g.markArmed = context.WithCancel(g.finished)
	return g
}

// prepareTrigger checks a fault's trigger and creates its triggerProgress. The caller must hold n.mu.
func (n *Nemesis) prepareTrigger(f plan.Fault) error {
	if err := n.checkTrigger(f.When); err != nil {
		return err
	}
	n.triggerProgress[f.ID] = newTriggerProgress(f.Start)
	return nil
}

// checkTrigger returns an error if a trigger cannot work on this cluster.
func (n *Nemesis) checkTrigger(t *plan.Trigger) error {
	armer, ok := n.env.(triggerArmer)
	if !ok {
		return errors.New("this cluster does not support triggers")
	}
	return armer.PrepareTrigger(t)
}

// AwaitTriggers returns when each prepared fault with a trigger has lasted its time or has expired, or when ctx ends.
func (n *Nemesis) AwaitTriggers(ctx context.Context) {
	n.awaitTriggerState(ctx, clock.Never, func(g *triggerProgress) context.Context { return g.finished })
}

// awaitArmed waits until every trigger is armed that is planned to start at or before the given time.
func (n *Nemesis) awaitArmed(ctx context.Context, due time.Duration) {
	n.awaitTriggerState(ctx, due, func(g *triggerProgress) context.Context { return g.armed })
}

func (n *Nemesis) awaitTriggerState(
	ctx context.Context, due time.Duration, state func(*triggerProgress) context.Context,
) {
	n.mu.Lock()
	gates := slices.Collect(maps.Values(n.triggerProgress))
	n.mu.Unlock()
	for _, g := range gates {
		if g.plannedStart <= due {
			select {
			case <-state(g).Done():
			case <-ctx.Done():
			}
		}
	}
}

// describeTriggerFiredSince describes a fault whose trigger has fired on one of the nodes since the given time, or
// returns "" if there is none. crash reports whether that fault took the node down.
func (n *Nemesis) describeTriggerFiredSince(since int64, nodes []string) (by string, crash bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(n.triggerProgress)) {
		if g := n.triggerProgress[id]; g.event.At >= since && slices.Contains(nodes, g.event.Node) {
			return fmt.Sprintf("%s (%s)", id, g.event.Event), g.crashesNode
		}
	}
	return "", false
}

// cancelOnCrash calls cancel once a triggered fault has crashed one of the nodes since the given time.
func (n *Nemesis) cancelOnCrash(ctx context.Context, cancel context.CancelCauseFunc, since int64, nodes []string) {
	for clock.Sleep(ctx, crashPollInterval) {
		if _, crash := n.describeTriggerFiredSince(since, nodes); crash {
			cancel(errors.New("the node crashed"))
		}
	}
}

// A triggerWatch is one trigger that is armed on several nodes.
type triggerWatch struct {
	nodes         []string
	armedTriggers []fault.ArmedTrigger
	releases      []func()         // releases[i] disarms armedTriggers[i]; safe to call repeatedly
	firstEvent    chan run.Trigger // receives the first event on any node
	hasFired      atomic.Bool      // set by the first event
	blockTimedOut atomic.Bool      // true if a node was released because it had been blocked for [maxNodeBlockTime]
}

// release disarms the trigger on all nodes except the node named except, which may be "".
func (w *triggerWatch) release(except string) {
	var wg sync.WaitGroup
	for i, release := range w.releases {
		if w.nodes[i] != except {
			wg.Go(release)
		}
	}
	wg.Wait()
}

// awaitDelay lets the node continue for the delay of a trigger that has fired. It returns false if ctx ends meanwhile.
func (w *triggerWatch) awaitDelay(ctx context.Context, t *plan.Trigger) bool {
	if t.Delay == 0 {
		return true
	}
	w.release("")
	return clock.Sleep(ctx, t.Delay)
}

// armTrigger arms a fault's trigger on nodes. The caller must release the watch even after an error.
func (n *Nemesis) armTrigger(ctx context.Context, f plan.Fault, nodes []string) (*triggerWatch, error) {
	w := &triggerWatch{nodes: nodes, firstEvent: make(chan run.Trigger, 1)}
	for _, node := range nodes {
		held := make(chan struct{})
		armed, err := n.env.(triggerArmer).Arm(ctx, f, node, func(event string) {
			close(held)
			if !w.hasFired.Swap(true) {
				w.firstEvent <- run.Trigger{At: n.now(), Node: node, Event: event}
			}
		})
		if err != nil {
			return w, err
		}
		live, released := context.WithCancel(context.Background())
		release := sync.OnceFunc(func() {
			released()
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fault.ApplyTimeout)
			defer cancel()
			armed.Release(ctx)
		})
		w.armedTriggers = append(w.armedTriggers, armed)
		w.releases = append(w.releases, release)
		// Limit how long the node is blocked: a baseline or the injection may need a lock that the blocked call holds.
		go func() {
			select {
			case <-held:
			case <-live.Done():
			}
			if clock.Sleep(live, maxNodeBlockTime) {
				w.blockTimedOut.Store(true)
				release()
			}
		}()
	}
	return w, nil
}

// runTriggered waits for the event of a fault's trigger, and then runs the fault.
func (n *Nemesis) runTriggered(ctx context.Context, l *faultRun) {
	defer l.progress.markFinished()
	if !n.sleepUntil(ctx, l.plannedTime(l.baselineAt)) {
		return
	}
	a, w, outcome, err := n.awaitEvent(ctx, l, n.triggerDeadline(ctx, l))
	defer w.release("")
	e := run.Event{T: outcome.At, Type: run.TriggerFired, Fault: l.ID, Kind: l.Kind, Node: outcome.Node}
	if err != nil {
		w.release("")
		a.close()
		if ctx.Err() == nil {
			n.emit(w.asExpired(ctx, e, outcome, err))
		}
		return
	}
	go w.release(outcome.Node)
	n.mu.Lock()
	crashes := l.Effects().Any(plan.EndsProcess)
	l.progress.event = outcome
	l.progress.crashesNode = crashes && slices.Contains(a.site.Nodes, outcome.Node)
	n.mu.Unlock()
	e.Text, e.Data = outcome.Event, run.Pack(outcome)
	n.emit(e)
	if !w.awaitDelay(ctx, l.When) {
		a.close()
		return
	}

	// From here on, the fault's Start and End are times of the run's clock, because the plan is paused until the fault
	// ends.
	now := n.clock.Now()
	l.timeline, l.triggerWatch, l.Start, l.End = clock.NewTimeline(n.clock), w, now, now+l.End-l.Start
	if !l.hasNoPlannedEnd {
		defer time.AfterFunc(l.End-l.Start, l.progress.markFinished).Stop()
	}
	kind, _ := plan.LookupKind(l.Kind)
	_, shutsDownGracefully := kind.Param("grace")
	injectsItself := kind.AdminPath != "" && l.provider.Name != "emulated" && !plan.WaitsForCollection(l.provider.Name)
	if shutsDownGracefully || injectsItself {
		defer time.AfterFunc(briefNodeBlockTime, func() { w.release("") }).Stop()
	}
	go func() {
		<-l.injectionDone
		// A rolling restart has no common time of restart, and kills its nodes after the injection has returned.
		if l.progress.crashesNode && kind.Instant && !restartsNodes(l.Fault) {
			clock.Sleep(ctx, killNodeBlockTime)
		}
		w.release("")
	}()
	n.injectUntilEnd(fault.WithRelease(ctx, sync.OnceFunc(func() { go w.release("") })), l, a)
}

// triggerDeadline returns when a trigger stops waiting for its event. Normally the timeout counts from the fault's
// planned start.
//
// A run in fast mode (see [fault.FastModeSettings]) shares the host and may be behind its plan. Its timeout counts from
// when the trigger was armed or, if the trigger has a prerequisite fault, from when the store recovered from that
// fault.
func (n *Nemesis) triggerDeadline(ctx context.Context, l *faultRun) dueTimeFunc {
	start := n.plannedTime(l.Start)
	settings, fastMode := fault.FastModeFromContext(ctx)
	if !fastMode {
		return func() time.Duration { return start() + l.When.Within }
	}
	from, timeout := l.progress.armed, l.When.Within
	if l.prerequisite != nil {
		serving, recovered := context.WithCancel(l.progress.finished)
		context.AfterFunc(l.prerequisite.activeCtx, func() {
			defer recovered()
			settings.AwaitServing(serving)
		})
		from, timeout = serving, min(timeout/3, recoveryGracePeriod)
	}
	latest := start() + l.When.Within + fault.HealTimeout(ctx)
	since := sync.OnceValue(n.clock.Now)
	return func() time.Duration {
		if from.Err() == nil {
			return min(n.clock.Now()+rolePollInterval, latest)
		}
		return since() + timeout
	}
}

// awaitEvent takes the fault's baseline, arms its trigger and waits for the event. If a selected role moves, it takes
// the baseline or arms the trigger again. The caller closes the placement and releases the watch, even after an error.
func (n *Nemesis) awaitEvent(ctx context.Context, l *faultRun, expiry dueTimeFunc) (
	a *placement, w *triggerWatch, outcome run.Trigger, err error,
) {
	w = &triggerWatch{}
	outcome = run.Trigger{When: l.When.String()}
	waiting, stop := n.timeline.Until(ctx, expiry)
	defer stop()
	nodes, site := n.awaitSelection(waiting, l.Fault, func(_, _ []string) bool { return true })
	if nodes == nil {
		return nil, w, outcome, fmt.Errorf("its selectors matched no node within %s",
			fault.FormatDuration(l.When.Within))
	}
	for {
		if a == nil || !slices.Equal(site, a.site.Names()) {
			a.close()
			if a, err = n.selectAndBaseline(fault.WithTrigger(ctx), l, fixedTime(0), expiry); err != nil {
				return a, w, outcome, err
			}
		}
		if !slices.Equal(nodes, w.nodes) {
			w.release("")
			if err := n.awaitArmable(waiting, l); err != nil {
				return a, w, outcome, err
			}
			outcome.Armed = cmp.Or(outcome.Armed, n.now())
			if w, err = n.armTrigger(ctx, l.Fault, nodes); err != nil {
				return a, w, outcome, err
			}
			l.progress.markArmed()
		}
		moved := make(chan struct{})
		watched := w.nodes
		selected := a.site.Names()
		f := l.Fault
		go func() {
			defer close(moved)
			nodes, site = n.awaitSelection(waiting, f, func(nodes, site []string) bool {
				return !slices.Equal(nodes, watched) || !slices.Equal(site, selected)
			})
		}()
		select {
		case event := <-w.firstEvent:
			outcome.At = event.At
			outcome.Node = event.Node
			outcome.Event = event.Event
			return a, w, outcome, nil
		case <-moved:
		}
		if waiting.Err() != nil {
			return a, w, outcome, fmt.Errorf("it did not occur within %s", fault.FormatDuration(l.When.Within))
		}
	}
}

// awaitArmable waits until a trigger is due and its prerequisite fault, if it has one, has been injected.
func (n *Nemesis) awaitArmable(ctx context.Context, l *faultRun) error {
	n.sleepUntil(ctx, l.plannedTime(l.Start))
	l.awaitDependentTriggers(ctx)
	if l.prerequisite == nil {
		return nil
	}
	// actions wait until triggers are armed, and the prerequisite fault may wait for an action; avoid that deadlock
	l.progress.markArmed()
	select {
	case <-l.prerequisite.injectionDone:
		if l.prerequisite.injected.Load() {
			return nil
		}
	case <-ctx.Done():
	}
	return fmt.Errorf("%s was not injected", l.prerequisite.ID)
}

// awaitSelection polls the cluster until it can resolve the selectors of a fault and of its trigger, and the function
// accept returns true for the result. It returns the trigger's nodes and the fault's nodes or links, or nil, nil if ctx
// ends first.
func (n *Nemesis) awaitSelection(
	ctx context.Context, f plan.Fault, accept func(nodes, site []string) bool,
) (_, _ []string) {
	for {
		st := n.env.Statuses(ctx)
		// Both calls use the fault's random stream, so that the same selector yields the same node.
		nodes, err1 := cluster.Select(f.When.On, st, seed.Stream(n.seed, "fault/"+f.ID))
		site, err2 := resolveSite(f, st, seed.Stream(n.seed, "fault/"+f.ID))
		if err1 == nil && err2 == nil && ctx.Err() == nil && accept(nodes, site.Names()) {
			return nodes, site.Names()
		}
		if err1 == nil && err2 == nil && !dependsOnRoles(f) && !dependsOnRoles(plan.Fault{On: f.When.On}) {
			<-ctx.Done()
		}
		if !clock.Sleep(ctx, rolePollInterval) {
			return nil, nil
		}
	}
}

// asExpired turns e into the event for a trigger that never fired because of err. The watch must have been released.
func (w *triggerWatch) asExpired(ctx context.Context, e run.Event, outcome run.Trigger, err error) run.Event {
	outcome.Why = err.Error()
	outcome.Similar = w.similarEvents(ctx, err)
	e.Type = run.TriggerExpired
	e.Text = expiredMessage(outcome)
	e.Data = run.Pack(outcome)
	return e
}

// similarEvents lists the observed events that most resemble the awaited event, which did not occur. Each entry names
// its node.
func (w *triggerWatch) similarEvents(ctx context.Context, err error) (all []string) {
	if e, ok := errors.AsType[*fault.NoEventError](err); ok {
		return e.Similar[:min(len(e.Similar), maxSimilarEvents)]
	}
	for i, armed := range w.armedTriggers {
		events := armed.Similar(ctx)
		for _, event := range events[:min(len(events), max(maxSimilarEvents/len(w.armedTriggers), 1))] {
			all = append(all, w.nodes[i]+": "+event)
		}
	}
	return all
}

// expiredMessage returns the event text for a fault or an action whose trigger never fired.
func expiredMessage(t run.Trigger) string {
	why := fmt.Sprintf("its trigger (%s) never fired: %s", t.When, t.Why)
	if t.Similar != nil {
		why += "; similar: " + strings.Join(t.Similar[:min(len(t.Similar), 3)], "; ")
	}
	return why
}
