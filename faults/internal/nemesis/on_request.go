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

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const (
	requestPollInterval = 5 * time.Millisecond // how often a waiting request reads the state of its fault
	maxEndedFaults      = 1000                 // how many ended faults Await and Remove remember
)

// Add injects a fault now and returns its id once it is active. The fault lasts for its planned length, or until it is
// removed or the nemesis is closed. With an error, the id is "" unless an event mentions the fault.
func (n *Nemesis) Add(ctx context.Context, f plan.Fault) (string, error) {
	l, err := n.startOnRequest(ctx, f)
	if err != nil {
		return "", err
	}

	select {
	case <-l.injectionDone:
	case <-ctx.Done():
		l.cancel(errRemoved)
		<-l.activeCtx.Done()
		err = ctx.Err()
	}
	if l.injected.Load() {
		return l.ID, err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	err = cmp.Or(l.refusal, l.failure, err, fmt.Errorf("%s was cancelled before its injection", f.Kind))
	if !l.hasEvents() {
		return "", err
	}
	return l.ID, err
}

func (n *Nemesis) startOnRequest(ctx context.Context, f plan.Fault) (*faultRun, error) {
	if f.When != nil {
		return nil, errors.New("a fault with a trigger must be part of a timeline")
	}

	n.addMu.Lock()
	defer n.addMu.Unlock()
	if err := n.assignID(&f); err != nil {
		return nil, err
	}
	if _, err := n.chooseProvider(ctx, f); err != nil {
		return nil, err
	}

	length := max(f.End-f.Start, 0)
	f.Start = n.clock.Now()
	f.End = f.Start + length
	l, faultCtx := n.registerFault(fault.WithRequest(n.ctx, new(fault.Request)), f)
	l.hasNoPlannedEnd = length == 0
	n.wg.Go(func() { n.runFault(faultCtx, l) })
	return l, nil
}

// assignID gives a new fault a free id, and checks that its name is free too.
func (n *Nemesis) assignID(f *plan.Fault) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	hasName := func(l *faultRun) bool { return l.state.isCalled(f.Name) && !l.isOverForUser() }
	if slices.ContainsFunc(n.faultRuns, hasName) {
		return fmt.Errorf("an active fault is already named %s; remove it, or choose another name", f.Name)
	}

	for f.ID == "" || slices.ContainsFunc(n.faultRuns, func(l *faultRun) bool { return l.ID == f.ID }) {
		n.lastManualID++
		f.ID = fmt.Sprintf("h%d", n.lastManualID)
	}
	delete(n.providerChoices, f.ID)
	return nil
}

func (s State) isCalled(word string) bool {
	return word != "" && (s.ID == word || strings.EqualFold(s.Name, word))
}

// hasEvents reports whether an event mentions the fault. The caller holds Nemesis.mu.
func (r *faultRun) hasEvents() bool { return r.injected.Load() || r.healed || r.failure != nil }

// isOverForUser reports whether a requested fault only awaits the check of its heal. The caller holds Nemesis.mu.
func (r *faultRun) isOverForUser() bool { return r.onRequest && (r.healed || r.isHealDeferred) }

// rememberOutcome keeps the result of a requested fault that has ended. The caller holds n.mu.
func (n *Nemesis) rememberOutcome(l *faultRun) {
	if !l.onRequest {
		return
	}
	delete(n.providerChoices, l.ID)
	if !l.hasEvents() {
		return
	}

	if len(n.endedFaults) == maxEndedFaults {
		n.endedFaults = slices.Delete(n.endedFaults, 0, 1)
	}
	n.endedFaults = append(n.endedFaults, l)
}

// findFault returns the active fault with this id or name, or else the latest such fault that has ended.
func (n *Nemesis) findFault(word string) (*faultRun, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var active []string
	for _, l := range n.faultRuns {
		if l.isOverForUser() {
			continue
		}
		if l.state.isCalled(word) {
			return l, nil
		}
		active = append(active, strings.TrimSpace(l.ID+" "+l.Name))
	}

	ended := slices.Concat(n.endedFaults, n.faultRuns)
	ended = slices.DeleteFunc(ended, func(l *faultRun) bool { return !l.state.isCalled(word) })
	if len(ended) == 0 {
		return nil, fmt.Errorf("no active fault %q (active: %s)", word, cmp.Or(strings.Join(active, ", "), "none"))
	}
	return slices.MaxFunc(ended, func(a, b *faultRun) int { return cmp.Compare(a.Start, b.Start) }), nil
}

// Await returns the state of the fault with this id or name once it is verified, awaits only load, has failed or has
// ended. If ctx ends first, it returns the state so far.
func (n *Nemesis) Await(ctx context.Context, id string) (State, error) {
	l, err := n.findFault(id)
	if err != nil {
		return State{}, err
	}

	for {
		hasEnded := l.activeCtx.Err() != nil
		n.mu.Lock()
		s, isJudged := l.state.clone(), l.isJudged
		if errors.Is(l.failure, errNotApplied) {
			s.Why = cmp.Or(s.Why, l.failure.Error())
		}
		n.mu.Unlock()

		isInPlace := s.Bit == run.EffectVerified || s.AwaitsLoad
		if isInPlace || isJudged || hasEnded {
			return s, nil
		}
		if !clock.Sleep(ctx, requestPollInterval) {
			return s, nil
		}
	}
}

func (s State) clone() State {
	s.Requested = maps.Clone(s.Requested)
	s.Measured = maps.Clone(s.Measured)
	return s
}

// Remove heals the fault with this id or name, unless it has ended already. It returns when the heal is verified, or
// when that has to wait for other faults.
func (n *Nemesis) Remove(ctx context.Context, id string) error {
	l, err := n.findFault(id)
	if err != nil {
		return err
	}

	l.cancel(errRemoved)
	for {
		n.mu.Lock()
		isGone := l.isHealDeferred || !slices.Contains(n.faultRuns, l)
		err := l.failure
		n.mu.Unlock()

		switch {
		case isGone && errors.Is(err, errNotApplied):
			return nil
		case isGone:
			return err
		case !clock.Sleep(ctx, requestPollInterval):
			return ctx.Err()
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
	var removed []*faultRun
	for { // a fault that is added meanwhile could keep the other heals from being verified
		n.mu.Lock()
		runs := slices.Clone(n.faultRuns)
		n.mu.Unlock()
		if len(runs) == 0 {
			return n.waitForFaults(removed)
		}

		for _, l := range runs {
			if !slices.Contains(removed, l) {
				l.cancel(errRemoved)
				removed = append(removed, l)
			}
		}
		select {
		case <-runs[0].done:
		case <-time.After(verifyRetryInterval):
		}
	}
}

// PrepareForRequests does the slow work that would otherwise delay the first call of [Nemesis.Add].
func (n *Nemesis) PrepareForRequests(ctx context.Context) {
	for _, kind := range plan.Kinds {
		f := plan.Fault{ID: kind.Name, Kind: kind.Name}
		if kind.Subsystem == plan.SubsystemNetwork || freezesNodes(f) {
			_, _ = n.chooseProvider(ctx, f) // Add reports the error
		}
	}
}
