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
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/seed"
)

// Timeouts of a fix.
const (
	fixWithin = 30 * time.Second // for applying a fix
	seeFix    = 2 * time.Second  // for verifying that a limit was raised
)

// A fixApplier is an environment that can apply actions, and the fixes that do not change an active fault.
type fixes interface {
	MissingFix(f plan.Fix) error
	ApplyFix(ctx context.Context, f plan.Fix, nodes []string) (fault.Look, error)
}

// PrepareFixes returns a [*Refusal] for each fix or action that the target does not support.
func (n *Nemesis) PrepareFixes(fs []plan.Fix) error {
	at, ok := n.at.(fixes)
	var errs []error
	for _, f := range fs {
		if ok {
			if err := at.MissingFix(f); err != nil {
				errs = append(errs, &Refusal{f.ID, err})
			}
		}
	}
	return errors.Join(errs...)
}

// PlayFixes applies and verifies each fix when it is due, one at a time. A failed fix is recorded as an event and does
// not stop the others.
func (n *Nemesis) PlayFixes(ctx context.Context, fs []plan.Fix) {
	for _, f := range inTime(fs) {
		if !n.sleepUntil(ctx, n.planned(f.At)) {
			return
		}
		n.fix(ctx, f)
	}
}

// sortedByTime returns a copy of fs in the order in which the fixes are due.
func inTime(fs []plan.Fix) []plan.Fix {
	return slices.SortedStableFunc(slices.Values(fs), func(a, b plan.Fix) int { return cmp.Compare(a.At, b.At) })
}

// A fixRun is one fix or action in progress.
type fixing struct {
	plan.Fix
	nodes []string
	began int64
}

// runFix applies and verifies one fix, and emits its events.
func (n *Nemesis) fix(ctx context.Context, f plan.Fix) {
	apply, cancel := context.WithTimeoutCause(ctx, fixWithin, fmt.Errorf("timed out after %v", fixWithin))
	if _, action := plan.ActionNamed(f.Kind); action { // an action has its own timeouts
		apply = ctx
		n.operating.Lock()
		defer n.operating.Unlock()
	}
	x := &fixing{Fix: f, began: n.now()}
	look, err := n.apply(apply, x)
	cancel()
	if err == nil {
		n.emit(run.Event{
			T: n.now(), Type: run.FixApplied, Fix: f.ID, Kind: f.Kind, Fault: f.Fault, Nodes: x.nodes, Requested: f.Requested(),
			Data: run.Pack(run.FixData{Began: x.began}),
		})
	}
	if err != nil || look != nil {
		e := run.Event{Type: run.FixMeasured, Fix: f.ID, Kind: f.Kind, Fault: f.Fault, Nodes: x.nodes}
		n.emit(n.conclude(ctx, e, look, err))
	}
}

// applyFix applies a fix and returns a function that verifies it. It first stops measuring all active faults, because
// their meters would also see the effect of the fix.
func (n *Nemesis) apply(ctx context.Context, x *fixing) (fault.Look, error) {
	kind, _ := plan.FixNamed(x.Kind)
	n.hush(ctx, nil, false)
	switch {
	case kind.Changes == plan.LimitFault:
		return n.raise(ctx, x)
	case kind.Changes == plan.EndsFault:
		return n.endEarly(ctx, x)
	case kind.On == "" && x.Kind != plan.MemberAdd:
		return nil, nil // the load generator applies this fix, and the history shows its effect
	}
	at, ok := n.at.(fixes)
	if !ok {
		return nil, errors.New("this cluster does not support fixes")
	}
	if err := n.pick(ctx, x, aimWithin); err != nil {
		return nil, err
	}
	if x.Kind != "leader.move" {
		// The fix changes the nodes' processes, which may also revert the faults on those nodes.
		n.hush(ctx, func(l *faultRun) bool { return slices.ContainsFunc(x.nodes, l.site.Touches) }, true)
	}
	if x.Kind == "codec.set" {
		if err := n.removeKind(ctx, "codec.switch", x.nodes); err != nil {
			return nil, err
		}
	}
	return at.ApplyFix(ctx, x.Fix, x.nodes)
}

// selectFixNodes resolves a fix's selector into x.nodes. If no node has the selected role, it retries until the
// timeout.
func (n *Nemesis) pick(ctx context.Context, x *fixing, within time.Duration) (err error) {
	if x.On == "" {
		x.nodes, err = removedNode(n.at.Statuses(ctx))
		return err
	}
	for until := n.clock.Now() + within; ; {
		nodes, err := cluster.Select(x.On, n.at.Statuses(ctx), seed.Stream(n.seed, "fix/"+x.ID))
		if err == nil {
			x.nodes = nodes
			return nil
		}
		if n.clock.Now() > until || !fault.Sleep(ctx, rolePoll/4) {
			return err
		}
	}
}

// A faultHandle lets a fix change an active fault.
type handle struct {
	inj            fault.Injection
	meter          fault.Meter
	hush, unguard  context.CancelFunc // cancel measureCtx and watchdogCtx
	hushed         chan struct{}      // closed when the measurement has ended
	measure, stand context.Context
}

// publishHandle creates the handle through which fixes can change an active fault, and stores it in l. The handle's
// contexts end with ctx.
func (n *Nemesis) handle(ctx context.Context, l *faultRun, a *placement, inj fault.Injection) *handle {
	h := &handle{inj: inj, meter: a.meter, hushed: make(chan struct{})}
	h.measure, h.hush = context.WithCancel(ctx)
	h.stand, h.unguard = context.WithCancel(ctx)
	n.mu.Lock()
	l.held = h
	n.mu.Unlock()
	return h
}

// revokeHandle prepares a fault for its heal. It prevents further changes by fixes, and waits for a change in progress.
func (n *Nemesis) release(l *faultRun) {
	n.mu.Lock()
	h := l.held
	l.held = nil
	n.mu.Unlock()
	if h != nil {
		h.hush()
		h.unguard()
	}
	l.changing.Lock()
	defer l.changing.Unlock()
}

// stopMeasuring ends the measurement of the active faults that match, or of all if match is nil, and waits for their
// meters. If alsoWatchdog is set, it also stops checking whether these faults are reverted.
func (n *Nemesis) hush(ctx context.Context, which func(*faultRun) bool, changed bool) {
	n.mu.Lock()
	var all []*handle
	for _, l := range n.lives {
		if l.held != nil && (which == nil || which(l)) {
			all = append(all, l.held)
		}
	}
	n.mu.Unlock()
	for _, h := range all {
		h.hush()
		if changed {
			h.unguard()
		}
	}
	for _, h := range all {
		select {
		case <-h.hushed:
		case <-time.After(settle): // give up; a slow meter may see a little of the change
		case <-ctx.Done():
		}
	}
}

// targetFault returns the fault that a fix changes, and stores the fault's nodes in x. It fails if the fault is not
// active.
func (n *Nemesis) lifeOf(x *fixing) (*faultRun, *handle, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.lives, func(l *faultRun) bool { return l.ID == x.Fault && l.active })
	if i < 0 {
		return nil, nil, fmt.Errorf("%s is not active", x.Fault)
	}
	x.nodes = n.lives[i].site.Names()
	return n.lives[i], n.lives[i].held, nil
}

// raiseLimit changes the value of an active limit, and returns a function that verifies the change.
func (n *Nemesis) raise(ctx context.Context, x *fixing) (fault.Look, error) {
	l, h, err := n.lifeOf(x)
	if err != nil {
		return nil, err
	}
	if h == nil {
		return nil, fmt.Errorf("%s cannot be changed while it is active", x.Fault)
	}
	n.hush(ctx, func(o *faultRun) bool { return o == l }, true)
	dose := l.Params.Clone()
	kind, _ := plan.KindNamed(l.Kind)
	for _, p := range kind.Params {
		if slices.Contains(kind.OneOf, p.Name) {
			delete(dose, p.Key())
		}
	}
	maps.Copy(dose, x.Params)
	l.changing.Lock()
	defer l.changing.Unlock()
	if !n.holds(l, h) {
		return nil, fmt.Errorf("%s is already healed", x.Fault)
	}
	if err := h.inj.Set(ctx, dose); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (fault.Reading, fault.Answer, error) {
		l.changing.Lock()
		defer l.changing.Unlock()
		if !n.holds(l, h) {
			return fault.Reading{}, fault.Answer{}, errors.New("the fault ended before the fix was measured")
		}
		m := h.meter
		for {
			w, ok := m.(interface{ About() fault.Meter })
			if !ok {
				break
			}
			m = w.About()
		}
		g, ok := m.(fault.Raisable)
		if !ok {
			return fault.Reading{}, fault.Answer{}, errors.New("the fault's probe cannot verify a raised limit")
		}
		ctx, cancel := context.WithTimeout(ctx, seeFix)
		defer cancel()
		if !l.endless { // finish before the fault's end, so that its heal is not delayed
			var until context.CancelFunc
			ctx, until = l.line.Until(ctx, func() time.Duration { return l.line.At(l.End) - margin })
			defer until()
		}
		fault.Sleep(ctx, settle)
		return g.Raised(ctx, dose)
	}, nil
}

// handleIsValid reports whether h is still the handle of l, that is, whether the fault's heal has not begun.
func (n *Nemesis) holds(l *faultRun, h *handle) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return l.held == h
}

// endEarly heals a fault before its end.
func (n *Nemesis) endEarly(ctx context.Context, x *fixing) (fault.Look, error) {
	l, _, err := n.lifeOf(x)
	if err != nil {
		return nil, err
	}
	l.cancel(errRemoved)
	for {
		n.mu.Lock()
		on := l.active
		change := n.change
		n.mu.Unlock()
		if !on {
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
		return fault.Reading{Values: l.proof.Measured}, fault.Answer{Yes: l.proof.Healed == run.HealedYes, Why: l.proof.Text}, nil
	}, nil
}

// removeKind heals the active faults of a kind on the given nodes.
func (n *Nemesis) removeKind(ctx context.Context, kind string, nodes []string) error {
	n.mu.Lock()
	var ids []string
	for _, l := range n.lives {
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
