package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// Timeouts of a fix, which is a remedy that a scenario applies during a run.
const (
	fixTimeout         = 30 * time.Second // timeout for applying a fix
	raiseVerifyTimeout = 2 * time.Second  // timeout for verifying that a resource limit was raised
	// meterStopTimeout is how long a fix waits for the meter of a fault that it may revert. That meter's last reading can
	// wait for a stalled node, and would otherwise take the fix for the absence of the fault.
	meterStopTimeout = time.Second
)

// A fixApplier is an environment that can apply actions and fixes. Fixes that change an active fault are applied by the
// nemesis itself.
type fixApplier interface {
	MissingFix(f plan.Fix) error
	ApplyFix(ctx context.Context, f plan.Fix, nodes []string) (fault.VerifyFunc, error)
}

// PrepareFixes returns a [*Refusal] for each fix or action that the target does not support, or whose trigger cannot
// work.
func (n *Nemesis) PrepareFixes(fs []plan.Fix) error {
	applier, ok := n.env.(fixApplier)
	var errs []error
	for _, f := range fs {
		if ok {
			if err := applier.MissingFix(f); err != nil {
				errs = append(errs, &Refusal{f.ID, err})
			}
		}
		if f.When != nil {
			if err := n.prepareActionTrigger(f); err != nil {
				errs = append(errs, &Refusal{f.ID, err})
			}
		}
	}
	return errors.Join(errs...)
}

// PlayFixes applies and verifies each fix when it is due, one at a time. A failed fix is recorded as an event and does
// not stop the others.
func (n *Nemesis) PlayFixes(ctx context.Context, fs []plan.Fix) {
	fs = sortedByTime(fs)
	for _, f := range fs {
		if kind, _ := plan.LookupFixKind(f.Kind); kind.Effect == plan.EndsFault {
			n.healFixTimes.LoadOrStore(f.Fault, f.At)
		}
	}

	for _, f := range fs {
		if !n.sleepUntil(ctx, n.plannedTime(f.At)) {
			return
		}
		n.runFix(ctx, f)
	}
}

// sortedByTime returns a copy of fs in the order in which the fixes are due.
func sortedByTime(fs []plan.Fix) []plan.Fix {
	return slices.SortedStableFunc(slices.Values(fs), func(a, b plan.Fix) int { return cmp.Compare(a.At, b.At) })
}

// A fixRun is the state of one fix or action while it is being applied.
type fixRun struct {
	plan.Fix
	nodes     []string
	startedAt int64
}

// runFix applies and verifies one fix, and emits its events.
func (n *Nemesis) runFix(ctx context.Context, f plan.Fix) {
	applyCtx, cancel := context.WithTimeoutCause(ctx, fixTimeout, fmt.Errorf("timed out after %v", fixTimeout))
	if _, action := plan.LookupActionKind(f.Kind); action { // an action has its own timeouts
		applyCtx = ctx
		n.actionMu.Lock()
		defer n.actionMu.Unlock()
		defer n.lockMembersFor(f.Kind)()
	}
	x := &fixRun{Fix: f, startedAt: n.now()}
	verify, err := n.applyFix(applyCtx, x)
	cancel()
	if err == nil {
		n.emit(run.Event{
			T: n.now(), Type: run.FixApplied, Fix: f.ID, Kind: f.Kind, Fault: f.Fault, Nodes: x.nodes,
			Requested: f.Requested(),
			Data:      run.Pack(run.FixData{StartNS: x.startedAt}),
		})
	}
	if err != nil || verify != nil {
		e := run.Event{Type: run.FixMeasured, Fix: f.ID, Kind: f.Kind, Fault: f.Fault, Nodes: x.nodes}
		n.emit(n.withOutcome(ctx, e, verify, err))
	}
}

// applyFix applies a fix and returns a function that verifies it. It first stops measuring all active faults, because
// their meters would also see the effect of the fix.
func (n *Nemesis) applyFix(ctx context.Context, x *fixRun) (fault.VerifyFunc, error) {
	kind, _ := plan.LookupFixKind(x.Kind)
	n.stopMeasuring(ctx, nil, false, settleTime)
	switch {
	case kind.Effect == plan.RaisesFaultLimit:
		return n.raiseLimit(ctx, x)
	case kind.Effect == plan.EndsFault:
		return n.healEarly(ctx, x)
	case kind.DefaultSelector == "" && x.Kind != plan.MemberAdd:
		return nil, nil // the load generator applies this fix, and the history shows its effect
	}
	applier, ok := n.env.(fixApplier)
	if !ok {
		return nil, errors.New("this cluster does not support fixes")
	}
	if err := n.selectFixNodes(ctx, x, selectTimeout); err != nil {
		return nil, err
	}
	if x.Kind != "leader.move" {
		// The fix changes the nodes' processes, which may also revert the faults on those nodes.
		isOnFixedNode := func(l *faultRun) bool { return slices.ContainsFunc(x.nodes, l.site.Touches) }
		n.stopMeasuring(ctx, isOnFixedNode, true, meterStopTimeout)
	}
	if kind.Replaces != "" {
		if err := n.healFaultsOfKind(ctx, kind.Replaces, x.nodes); err != nil {
			return nil, err
		}
	}
	return applier.ApplyFix(ctx, x.Fix, x.nodes)
}

// selectFixNodes resolves a fix's selector into x.nodes. If no node has the selected role, it retries until the
// timeout.
func (n *Nemesis) selectFixNodes(ctx context.Context, x *fixRun, timeout time.Duration) (err error) {
	for deadline := n.clock.Now() + timeout; ; {
		x.nodes, err = n.resolveFixNodes(x.Fix, n.env.Statuses(ctx))
		if err == nil || x.On == "" {
			return err
		}
		if n.clock.Now() > deadline || !clock.Sleep(ctx, rolePollInterval/4) {
			return err
		}
	}
}

// resolveFixNodes returns the nodes that a fix or an action selects in a cluster with the statuses st.
func (n *Nemesis) resolveFixNodes(f plan.Fix, st []cluster.Status) ([]string, error) {
	if f.On == "" {
		return findRemovedNode(st)
	}
	return cluster.Select(f.On, st, seed.Stream(n.seed, "fix/"+f.ID))
}

// A faultHandle gives a fix access to the injection and the meter of an active fault, so that the fix can change the
// fault.
type faultHandle struct {
	inj                           fault.Injection
	meter                         fault.Meter
	cancelMeasure, cancelWatchdog context.CancelFunc // the cancel functions of measureCtx and watchdogCtx
	measureDone                   chan struct{}      // closed when the measurement has ended
	measureCtx, watchdogCtx       context.Context
}

// publishHandle creates the handle through which fixes can change an active fault, and stores it in l. The handle's
// contexts end with ctx.
func (n *Nemesis) publishHandle(ctx context.Context, l *faultRun, a *placement, inj fault.Injection) *faultHandle {
	h := &faultHandle{inj: inj, meter: a.meter, measureDone: make(chan struct{})}
	h.measureCtx, h.cancelMeasure = context.WithCancel(ctx)
	h.watchdogCtx, h.cancelWatchdog = context.WithCancel(ctx)
	n.mu.Lock()
	l.handle = h
	n.mu.Unlock()
	return h
}

// revokeHandle must be called before a fault is healed. It prevents further changes of the fault by fixes, and waits
// for a change that is in progress.
func (n *Nemesis) revokeHandle(l *faultRun) {
	n.mu.Lock()
	h := l.handle
	l.handle = nil
	n.mu.Unlock()
	if h != nil {
		h.cancelMeasure()
		h.cancelWatchdog()
	}
	l.changeMu.Lock()
	defer l.changeMu.Unlock()
}

// stopMeasuring stops measuring each active fault for which match returns true, and waits up to timeout for each
// meter. A nil match selects all active faults. If alsoWatchdog is set, it also stops checking whether another program
// reverts these faults.
func (n *Nemesis) stopMeasuring(
	ctx context.Context, match func(*faultRun) bool, alsoWatchdog bool, timeout time.Duration,
) {
	n.mu.Lock()
	var all []*faultHandle
	for _, l := range n.faultRuns {
		if l.handle != nil && (match == nil || match(l)) {
			all = append(all, l.handle)
		}
	}
	n.mu.Unlock()
	for _, h := range all {
		h.cancelMeasure()
		if alsoWatchdog {
			h.cancelWatchdog()
		}
	}
	for _, h := range all {
		select {
		case <-h.measureDone:
		case <-time.After(timeout): // stop waiting; a slow meter may then measure a little of the change
		case <-ctx.Done():
		}
	}
}

// targetFault returns the fault that a fix changes, and stores the fault's nodes in x. It fails if the fault is not
// active.
func (n *Nemesis) targetFault(x *fixRun) (*faultRun, *faultHandle, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.faultRuns, func(l *faultRun) bool { return l.ID == x.Fault && l.active })
	if i < 0 {
		return nil, nil, fmt.Errorf("%s is not active", x.Fault)
	}
	x.nodes = n.faultRuns[i].site.Names()
	return n.faultRuns[i], n.faultRuns[i].handle, nil
}

// raiseLimit changes the value of an active limit, and returns a function that verifies the change.
func (n *Nemesis) raiseLimit(ctx context.Context, x *fixRun) (fault.VerifyFunc, error) {
	l, h, err := n.targetFault(x)
	if err != nil {
		return nil, err
	}
	if h == nil {
		return nil, fmt.Errorf("%s cannot be changed while it is active", x.Fault)
	}
	n.stopMeasuring(ctx, func(o *faultRun) bool { return o == l }, true, settleTime)
	params := l.Params.Clone()
	kind, _ := plan.LookupKind(l.Kind)
	for _, p := range kind.Params {
		if slices.Contains(kind.OneOf, p.Name) {
			delete(params, p.Key())
		}
	}
	maps.Copy(params, x.Params)
	l.changeMu.Lock()
	defer l.changeMu.Unlock()
	if !n.handleIsValid(l, h) {
		return nil, fmt.Errorf("%s is already healed", x.Fault)
	}
	if err := h.inj.Set(ctx, params); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) {
		l.changeMu.Lock()
		defer l.changeMu.Unlock()
		if !n.handleIsValid(l, h) {
			return fault.Reading{}, fault.Answer{}, errors.New("the fault ended before the fix was measured")
		}
		g, ok := fault.Unwrap(h.meter).(fault.RaisableMeter)
		if !ok {
			return fault.Reading{}, fault.Answer{}, errors.New("the fault's probe cannot verify a raised limit")
		}
		ctx, cancel := context.WithTimeout(ctx, raiseVerifyTimeout)
		defer cancel()
		if !l.hasNoPlannedEnd { // finish before the fault's planned end, so that healing the fault is not delayed
			var cancelAtEnd context.CancelFunc
			ctx, cancelAtEnd = l.timeline.Until(ctx, func() time.Duration { return l.timeline.At(l.End) - healMargin })
			defer cancelAtEnd()
		}
		clock.Sleep(ctx, settleTime)
		return g.Raised(ctx, params)
	}, nil
}

// handleIsValid reports whether h is still the handle of l, that is, whether the fault's heal has not begun.
func (n *Nemesis) handleIsValid(l *faultRun, h *faultHandle) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return l.handle == h
}

// healEarly heals the fault that the fix x names before its planned end, and returns a function that verifies the heal.
func (n *Nemesis) healEarly(ctx context.Context, x *fixRun) (fault.VerifyFunc, error) {
	l, _, err := n.targetFault(x)
	if err != nil {
		return nil, err
	}
	l.cancel(errRemoved)
	for {
		n.mu.Lock()
		active := l.active
		change := n.activeChanged
		n.mu.Unlock()
		if !active {
			break
		}
		select {
		case <-change:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) {
		select {
		case <-l.done:
		case <-ctx.Done():
			return fault.Reading{}, fault.Answer{}, ctx.Err()
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if l.failure != nil {
			return fault.Reading{}, fault.Answer{Why: l.failure.Error()}, nil
		}
		return fault.Reading{Values: l.healEvent.Measured}, fault.Answer{
			Yes: l.healEvent.Healed == run.HealedYes,
			Why: l.healEvent.Text,
		}, nil
	}, nil
}

// healFaultsOfKind heals the active faults of a kind on the given nodes.
func (n *Nemesis) healFaultsOfKind(ctx context.Context, kind string, nodes []string) error {
	n.mu.Lock()
	var ids []string
	for _, l := range n.faultRuns {
		if l.Kind == kind && l.active && slices.ContainsFunc(nodes, l.site.Touches) {
			ids = append(ids, l.ID)
		}
	}
	n.mu.Unlock()
	for _, id := range ids {
		if err := n.Remove(ctx, id); err != nil {
			return fmt.Errorf("heal %s: %w", strings.Join([]string{id, kind}, " "), err)
		}
	}
	return nil
}
