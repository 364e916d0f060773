package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// registerFault creates the state of a fault and adds it to n.faultRuns. The returned context ends when the fault is
// cancelled.
func (n *Nemesis) registerFault(ctx context.Context, f plan.Fault) (*faultRun, context.Context) {
	ctx, cancelContext := context.WithCancelCause(fault.WithNewOwner(ctx))
	cancel := func(cause error) {
		if errors.Is(cause, errRemoved) {
			fault.MarkRemoved(ctx)
		}
		cancelContext(cause)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	provider := n.providerChoices[f.ID].Candidate
	l := &faultRun{
		Fault: f, provider: provider, injectionParams: f.Params, baselineAt: f.Start - baselineLeadTime, cancel: cancel,
		injectionDone: make(chan struct{}), done: make(chan struct{}),
		state: State{ID: f.ID, Name: f.Name, Kind: f.Kind, Provider: provider.Name, Bit: run.EffectUnmeasured},
	}
	l.activeCtx, l.markEnded = context.WithCancel(context.Background())
	l.timeline = n.timeline
	l.onRequest = fault.IsOnRequest(ctx)
	l.progress = n.triggerProgress[f.ID]
	l.state.Requested = l.requestedParams()
	n.faultRuns = append(n.faultRuns, l)
	if awaited := n.awaitedFaults[f.ID]; awaited != nil && awaited.run == nil {
		awaited.run = l
		close(awaited.registered)
	}
	return l, ctx
}

// requestedParams returns the fault's parameters and its severity profile, as events and results report them.
func (r *faultRun) requestedParams() fault.Dose {
	if r.Profile == nil {
		return r.Params
	}
	d := r.Params.Clone()
	d["profile"] = r.Profile.String()
	return d
}

// runFault runs the whole life cycle of one fault, from the selection of its nodes to the verification of its heal.
func (n *Nemesis) runFault(ctx context.Context, l *faultRun) {
	defer close(l.done)
	defer l.markEnded()
	defer l.cancel(nil)
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.faultRuns = slices.DeleteFunc(n.faultRuns, func(o *faultRun) bool { return o == l })
		n.rememberOutcome(l)
		select {
		case <-l.injectionDone:
		default:
			close(l.injectionDone) // the fault was never injected, so unblock the goroutines that wait for that
		}
	}()
	if l.When != nil {
		n.runTriggered(ctx, l)
		return
	}
	if runsInRounds(l.Fault) {
		n.runRounds(ctx, l)
		return
	}
	var a *placement
	var err error
	if n.sleepUntil(ctx, l.plannedTime(l.baselineAt)) {
		a, err = n.selectAndBaseline(ctx, l, l.plannedTime(l.Start), n.selectDeadline(l))
	}
	if ctx.Err() != nil {
		a.close()
		return
	}
	if err != nil {
		n.recordFailure(l, fmt.Errorf("%w: %w", errNotApplied, err))
		return
	}
	if l.onRequest { // its duration does not include the baseline
		delay := n.clock.Now() - l.Start
		n.mu.Lock()
		l.Start += delay
		l.End += delay
		n.mu.Unlock()
	}
	l.awaitDependentTriggers(ctx)
	n.injectUntilEnd(ctx, l, a)
}

// recordFailure records that a fault could not be applied or healed.
func (n *Nemesis) recordFailure(l *faultRun, err error) {
	n.mu.Lock()
	if errors.Is(err, errNothingToPause) {
		l.refusal = err
		n.mu.Unlock()
		return
	}
	l.failure = err
	if !errors.Is(err, errNotApplied) {
		n.healErrs = append(n.healErrs, fmt.Errorf("%s %s: %w", l.ID, l.Kind, err))
	}
	n.mu.Unlock()
	e := run.Event{
		Type: run.FaultFailed, Fault: l.ID, Kind: l.Kind, Provider: l.provider.Name,
		Remedy: fault.RemedyOf(err),
	}
	n.emit(e.WithError(err))
}

// injectUntilEnd injects a fault, keeps it active until its end, and always heals it.
func (n *Nemesis) injectUntilEnd(ctx context.Context, l *faultRun, a *placement) {
	if !l.hasNoPlannedEnd && !endsItself(l.Fault) && n.clock.Now() >= l.timeline.At(l.End) && ctx.Err() == nil {
		a.close()
		n.recordFailure(l, tooLateError(n.clock.Now()-l.timeline.At(l.Start), l.End-l.Start))
		return
	}
	for first := true; a != nil; first = false {
		// Mark the fault active before injecting it, so that other meters do not attribute its effect to their own
		// fault.
		n.setActive(l, a.site, true)
		if m, ok := a.meter.(fault.PreInjectionHook); ok {
			m.Fires()
		}
		l.siteStart = n.clock.Now()
		inject := n.inject
		if first {
			inject = n.injectFirstTime
		}
		inj, err := inject(ctx, l, a.site)
		if err != nil {
			n.setActive(l, a.site, false)
			a.close()
			if ctx.Err() == nil {
				n.recordFailure(l, fmt.Errorf("%w: %w", errNotApplied, err))
			}
			return
		}
		if !first {
			n.emit(run.Event{
				T: int64(l.siteStart), Type: run.FaultChanged, Fault: l.ID, Kind: l.Kind, Nodes: a.site.Names(),
				Text: "followed its role",
			})
		}
		a = n.runAtSite(ctx, l, a, inj)
	}
}

// runAtSite measures an injected fault on one set of nodes or links until the fault ends, heals it, and verifies the
// heal. If the fault follows a role that has moved to another node, runAtSite returns the next placement instead of
// verifying the heal.
func (n *Nemesis) runAtSite(ctx context.Context, l *faultRun, a *placement, inj fault.Injection) (next *placement) {
	defer a.close()
	activeCtx, end := n.activeContext(ctx, l, inj)
	defer end()
	checkUnaffectedFiles := n.watchUnaffectedFiles(l, a.site)
	observations := make(chan *observation, 1)
	c, _ := inj.(*profiledInjection)
	h := n.publishHandle(activeCtx, l, a, inj)
	go func() { observations <- n.measure(h.measureCtx, l, a, c); close(h.measureDone) }()
	awaitReversal := n.startWatchdog(h.watchdogCtx, l, a, inj)
	follow := make(chan bool, 1)
	go func() { follow <- n.watchRole(activeCtx, l, a, end) }()
	<-activeCtx.Done()

	// Healing the fault has priority: it ignores cancellation, and does not wait for a slow meter.
	gracePeriod := meterGracePeriod
	if fault.WasRemoved(ctx) {
		gracePeriod = removalGracePeriod
	} else if a.readsEnforcer() {
		gracePeriod = enforcerGracePeriod
	}
	var obs *observation
	select {
	case obs = <-observations:
	case <-time.After(gracePeriod):
	}
	timingNote := ""
	wrongDuration := false
	if end, planned := activeCtx.Deadline(); planned && errors.Is(context.Cause(activeCtx), context.DeadlineExceeded) {
		late := l.startDelay
		// A process gets its monotonic clock when it starts.
		beginsWithRestart := plan.SubsystemOf(l.Kind) == plan.SubsystemMonotonicClock
		if keepsDurationIfLate(ctx, l, inj) {
			late = 0
		} else if restartsNodes(l.Fault) || (beginsWithRestart && late < l.End-l.Start) {
			late -= l.injectDuration // the time of the shutdown or the restart counts as part of the fault
		}
		timingNote, wrongDuration = checkTiming(l.End-l.Start, late, time.Since(end))
		// A run in fast mode tests what a crash leaves behind, however long the nodes were down.
		wrongDuration = wrongDuration && !(fault.IsFastMode(ctx) && restartsNodes(l.Fault))
	}
	n.revokeHandle(l)
	err := n.healBesideOthers(ctx, l, inj)
	healed := n.now()
	if err == nil {
		healed = n.effectEndTime(inj)
	}
	n.setActive(l, a.site, false)
	if obs == nil {
		obs = <-observations
	}
	if reverted := awaitReversal(); reverted.why != "" {
		obs.effect = run.EffectAbsent
		obs.why = reverted.why + "; before that: " + obs.why
		obs.reverted = true
		obs.values = run.CauseRemovedExternally.Mark(maps.Clone(obs.values))
		obs.values[run.UndoneByCPUUsageKey] = reverted.isFromCPUUsage
	} else if l.triggerWatch != nil && l.triggerWatch.blockTimedOut.Load() {
		obs.effect = run.EffectAbsent
		obs.why = "the injection took so long that the node continued past the event; " + obs.why
	} else if wrongDuration {
		obs.effect = run.EffectAbsent
		obs.why = timingNote + "; measured: " + obs.why
		if l.startDelay > (l.End-l.Start)/2 { // the injection itself caused the delay, as a slow restart can
			obs.values = run.MarkTooShort(maps.Clone(obs.values), 3*l.startDelay)
		} else {
			obs.values = run.CauseProbeStarved.Mark(maps.Clone(obs.values))
		}
	} else if fault.WasRemoved(ctx) {
		n.excuseEarlyRemoval(l, a, obs)
	} else {
		if why := n.checkTooShort(l, a, obs); why != "" {
			obs.effect = run.EffectUnmeasured
			obs.why = why + "; " + obs.why
		}
		if timingNote != "" {
			obs.why += "; " + timingNote
		}
	}
	checkUnaffectedFiles(obs)
	if l.result == nil || obs.outweighs(l.result) {
		l.result = obs
	}
	_, due := l.periodTimes(n.clock.Now())
	follows := <-follow && err == nil && ctx.Err() == nil && (l.hasNoPlannedEnd || due < l.timeline.At(l.End))
	if follows {
		if next, err = n.selectAndBaseline(ctx, l, fixedTime(due), fixedTime(due+selectTimeout)); err == nil {
			return next
		}
		if ctx.Err() == nil {
			n.recordFailure(l, fmt.Errorf("%w: follow %s: %w", errNotApplied, l.Follow, err))
		}
	}
	n.updateState(l, l.result)
	n.emit(run.Event{
		T: int64(l.result.endedAt), Type: run.FaultMeasured, Fault: l.ID, Kind: l.Kind,
		Measured: l.result.values, Bit: l.result.effect, Text: l.result.why, Remedy: l.result.remedy,
	})
	if errors.Is(err, errAbandoned) {
		return nil
	}
	if err != nil && !follows {
		n.recordFailure(l, fmt.Errorf("heal: %w", err))
		return nil
	}
	n.markHealed(l, healed, a.site.Names())
	n.verifyHeal(ctx, l, a)
	return nil
}

// activeContext returns a context that ends when the fault must be healed: at its planned end, when it has ended by
// itself, or when ctx ends.
func (n *Nemesis) activeContext(
	ctx context.Context, l *faultRun, inj fault.Injection,
) (context.Context, context.CancelFunc) {
	fin, ok := inj.(fault.FiniteInjection)
	switch {
	case l.End > l.Start && keepsDurationIfLate(ctx, l, inj):
		return l.timeline.Until(ctx, func() time.Duration { return l.timeline.At(l.End) + l.startDelay })
	case l.End > l.Start && restartsNodes(l.Fault):
		// A shutdown may outlast the planned duration, and the meter must see the node down.
		return l.timeline.Until(ctx, func() time.Duration {
			return max(l.timeline.At(l.End), l.timeline.At(l.Start)+l.startDelay+2*settleTime)
		})
	case l.End > l.Start:
		return l.timeline.Until(ctx, l.plannedTime(l.End))
	case ok:
		ctx, cancel := context.WithCancel(ctx)
		go func() {
			select {
			case <-fin.Done():
				cancel()
			case <-ctx.Done():
			}
		}()
		return ctx, cancel
	case l.hasNoPlannedEnd:
		return context.WithCancel(ctx)
	default:
		return context.WithDeadline(ctx, n.clock.Time(l.End)) // a fault without a duration ends at once
	}
}

// keepsDurationIfLate reports whether a fault lasts for its requested duration, however long its injection took. That
// holds for a fault that ends by itself. It also holds for a triggered fault in fast mode, where the host is busy and
// nothing else is scheduled until the fault has ended.
func keepsDurationIfLate(ctx context.Context, l *faultRun, inj fault.Injection) bool {
	_, isFinite := inj.(fault.FiniteInjection)
	return isFinite || (l.When != nil && fault.IsFastMode(ctx))
}

// endsItself reports whether a fault ends by itself after its requested duration, however late it begins.
func endsItself(f plan.Fault) bool {
	kind, _ := plan.LookupKind(f.Kind)
	return kind.IsInstantWith(f.Params) && f.Params.Duration("every") == 0 &&
		(!restartsNodes(f) || f.Params.Duration("restart") > 0)
}

// restartsNodes reports whether a fault takes nodes down once and starts them again.
func restartsNodes(f plan.Fault) bool {
	kind, _ := plan.LookupKind(f.Kind)
	_, ok := kind.Param("restart")
	return ok
}

// tooLateError returns the error for a fault that was ready only after its planned end, because selecting its nodes and
// taking its baseline took too long.
func tooLateError(late, length time.Duration) error {
	return fmt.Errorf("%w: it was ready %s late, after its planned duration of %s", errNotApplied,
		fault.FormatDuration(late),
		fault.FormatDuration(length))
}

// checkTiming describes a fault that started or ended much later than planned, or returns "" if it was on time. wrong
// is true if its actual duration is too far from the requested length to count as the requested fault.
func checkTiming(length, startDelay, endDelay time.Duration) (why string, wrong bool) {
	tolerance := max(length/10, 200*time.Millisecond)
	lasted := max(length-startDelay+endDelay, 0)
	switch {
	case length <= 0:
		return "", false
	case startDelay > tolerance:
		return fmt.Sprintf("started %s late and was active for %s (requested %s)", fault.FormatDuration(startDelay),
			fault.FormatDuration(lasted), fault.FormatDuration(length)), lasted < length/2 || endDelay > tolerance
	case endDelay > tolerance:
		return fmt.Sprintf("active for %s (requested %s): brownout could not heal it in time",
			fault.FormatDuration(lasted),
			fault.FormatDuration(length)), true
	}
	return "", false
}

// heal heals an injection even if ctx has ended. It retries after an error, so that a fault is not left active.
//
// A cancelled run in fast mode must not wait for a store that is slow to recover, so its heal returns errAbandoned
// after a short time. The run's cleanup removes whatever is left of the fault.
func (n *Nemesis) heal(runCtx context.Context, inj fault.Injection) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(runCtx), fault.HealTimeout(runCtx))
	defer cancel()
	if fault.IsFastMode(runCtx) {
		defer context.AfterFunc(runCtx, func() { time.AfterFunc(cancelledHealTimeout, cancel) })()
	}
	for range maxHealAttempts {
		if err = inj.Heal(ctx); err == nil || !clock.Sleep(ctx, settleTime) {
			break
		}
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return errAbandoned
	}
	return err
}

// errAbandoned means that a cancelled run did not wait for the end of a heal. It says nothing about the store.
var errAbandoned = errors.New("the run was cancelled during the heal")

func (n *Nemesis) now() int64 { return int64(n.clock.Now()) }

// A dueTimeFunc returns a due time on the run's clock. It is a function because a planned time can be postponed while a
// caller waits for it.
type dueTimeFunc = func() time.Duration

// fixedTime returns a dueTimeFunc for the time t that is never postponed.
func fixedTime(t time.Duration) dueTimeFunc { return func() time.Duration { return t } }

// plannedTime converts a time of the scenario's plan to a dueTimeFunc on the run's clock.
func (n *Nemesis) plannedTime(t time.Duration) dueTimeFunc {
	return func() time.Duration { return n.timeline.At(t) }
}

func (r *faultRun) plannedTime(t time.Duration) dueTimeFunc {
	return func() time.Duration { return r.timeline.At(t) }
}

// selectDeadline returns the time until which a fault waits for a node to take the role that the fault selects.
func (n *Nemesis) selectDeadline(l *faultRun) dueTimeFunc {
	timeout := selectTimeout
	if l.onRequest && selectsLeader(l.Fault) { // it has no planned time to keep, so it can wait for a failover
		timeout = actionRoleTimeout
	}
	return func() time.Duration { return l.timeline.At(l.Start) + timeout }
}

// sleepUntil waits until the time due. It returns false if ctx ends first.
func (n *Nemesis) sleepUntil(ctx context.Context, due dueTimeFunc) bool {
	return n.timeline.Wait(ctx, due)
}
