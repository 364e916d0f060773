package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// An observation is the result of measuring whether a fault took effect.
type observation struct {
	values map[string]any
	// effect records whether the fault took effect, had no effect, or could not be measured.
	effect   run.Bit
	why      string
	endedAt  time.Duration // when the measurement ended
	duration time.Duration
	reverted bool // true if another program reverted the fault

	lacksOnlyLoad bool // see [fault.Reading]
	isJudged      bool // true if a longer measurement is not expected to change the result
	remedy        string
}

// outweighs reports whether s should be reported instead of o, when a fault moved between nodes and has one observation
// for each. An observation that clearly found no effect takes precedence. Otherwise the longer observation does.
func (s *observation) outweighs(o *observation) bool {
	noEffect := func(l *observation) bool {
		return l.effect == run.EffectAbsent && (l.reverted || l.duration >= firstMeasureTime)
	}
	if noEffect(s) != noEffect(o) {
		return noEffect(s)
	}
	return s.duration > o.duration
}

// healMargin is how long before the heal a measurement ends, so that the heal does not affect the last probes.
const healMargin = 10 * time.Millisecond

// measure runs the meter while the fault is active. It measures only while the other faults that affect the meter stay
// unchanged. A fault with a severity profile is measured at its peak, and checked for being inactive in its off
// periods.
func (n *Nemesis) measure(ctx context.Context, l *faultRun, a *placement, c *profiledInjection) *observation {
	began := n.clock.Now()
	obs := &observation{effect: run.EffectUnmeasured, why: a.noMeterReason}
	defer func() { obs.endedAt = n.clock.Now(); obs.duration = obs.endedAt - began }()
	if a.meter == nil {
		obs.isJudged = true
		n.updateState(l, obs)
		return obs
	}
	settle, length := l.firstMeasurement(a)
	if at, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, at.Add(-min(healMargin, time.Until(at)/4)))
		defer cancel()
		clock.Sleep(ctx, min(settle, time.Until(at)/4))
	} else {
		clock.Sleep(ctx, settle)
	}
	var others []activeFault
	var note string
	params := l.injectionParams
	var offChecks offPeriodCounts
	if c != nil {
		defer func() { offChecks.applyTo(obs); n.updateState(l, obs) }()
		params = c.kind.At(params, l.Profile.Peak())
	}
	var lastMeasuredAt time.Time // when the latest successful call of Measure ended
	for {
		if mayYetBeReached := obs.values[run.LimitReachedKey] == false; obs.effect != run.EffectVerified || mayYetBeReached {
			// Refresh the list of interfering faults. It may include a fault that has ended since, and waiting for that
			// fault to be active again would never end.
			others = n.interferingFaults(l, a.site)
			note = overlapNote(a.baselineFaults, others)
		}
		window, cancel := n.contextWhileFaultsUnchanged(ctx, l, a.site, others)
		if c != nil {
			profileWindow, isOff, endWindow := c.awaitPeakOrOff(window)
			if ctx.Err() != nil && obs.effect != run.EffectUnmeasured { // the fault ended before its next peak
				endWindow()
				cancel()
				return obs
			}
			if isOff {
				offChecks.checkPeriod(profileWindow, a.meter)
				endWindow()
				cancel()
				if ctx.Err() != nil {
					return obs
				}
				continue
			}
			clock.Sleep(profileWindow, settleTime)
			window, cancel = profileWindow, func(undisturbed context.CancelFunc) context.CancelFunc {
				return func() { endWindow(); undisturbed() }
			}(cancel)
		}
		limited, stop := context.WithTimeoutCause(window, length, errInterimMeasurement)
		windowStart := time.Now()
		r, answer, err := a.meter.Measure(limited, params)
		unsure, isUnsure := errors.AsType[*fault.InconclusiveError](err)
		early := limited.Err() == nil // the meter returned early because it has enough samples
		early = early && (c == nil || !l.Profile.OnOff() || offChecks.inactive+offChecks.stillActive > 0)
		stop()
		cancel()

		elapsed := n.clock.Now() - began
		if l.onRequest && err == nil && !answer.Yes && !a.readsEnforcer() {
			if obs.effect == run.EffectVerified && !l.canRefute(ctx, r, windowStart) {
				r, answer = fault.Reading{Values: obs.values}, fault.Answer{Yes: true, Why: strings.TrimSuffix(obs.why, note)}
			} else if r.LacksOnlyLoad && early { // the user may send load later
				clock.Sleep(ctx, verifyRetryInterval)
				early = false
			}
		}
		if l.onRequest && obs.effect == run.EffectAbsent && lastMeasuredAt.Sub(n.clock.Time(began)) < firstMeasureTime {
			obs.effect = run.EffectUnmeasured // so short a measurement does not outweigh a later one
		}

		switch {
		case isUnsure && (obs.effect == run.EffectUnmeasured ||
			(obs.effect == run.EffectAbsent && run.CauseOf(obs.values) != "")):
			// An inconclusive measurement replaces an earlier "no effect" result only if that result has a known cause.
			// Without a known cause, the earlier result is evidence against the fault, and is kept.
			obs.values = r.Values
			obs.effect = run.EffectUnmeasured
			obs.why = unsure.Why + note
		case err != nil && !isUnsure && obs.effect == run.EffectVerified &&
			time.Since(lastMeasuredAt) >= firstMeasureTime:
			// The fault may have been reverted since the last successful measurement.
			obs.effect = run.EffectUnmeasured
			obs.why = fmt.Sprintf("not measured for its last %s: %v; before that: %s",
				fault.FormatDuration(time.Since(lastMeasuredAt)), err, obs.why)
		case err != nil && obs.values != nil: // keep the earlier result
		case err != nil:
			obs.why = err.Error() + note
		case answer.Yes:
			obs.values = r.Values
			obs.effect = run.EffectVerified
			obs.why = answer.Why + note
		default:
			obs.values = r.Values
			obs.effect = run.EffectAbsent
			obs.why = answer.Why + note
		}
		obs.lacksOnlyLoad = r.LacksOnlyLoad
		obs.isJudged = early || n.hasFailedForGood(l, obs, elapsed)
		n.updateState(l, obs)
		if err == nil {
			lastMeasuredAt = time.Now()
		} else if early && obs.effect == run.EffectVerified { // the meter failed early: measure again after a pause
			early = !clock.Sleep(ctx, verifyRetryInterval)
		}
		// A fault may end while its meter is still busy with an interim result, which has then missed the end.
		needsEnd := a.readsEnforcer() || ((endsItself(l.Fault) || l.onRequest) && obs.effect != run.EffectVerified)
		missedEnd := needsEnd && errors.Is(context.Cause(limited), errInterimMeasurement)
		if (ctx.Err() != nil && !missedEnd) || early {
			return obs
		}
		if obs.effect == run.EffectVerified && !l.reportedEarly {
			l.reportedEarly = true
			n.emit(run.Event{
				T: n.now(), Type: run.FaultMeasured, Fault: l.ID, Kind: l.Kind, Measured: obs.values, Bit: obs.effect,
				Text: obs.why, Data: run.Pack(run.MeasureData{Final: new(false)}),
			})
		}
		// Double the length of the next measurement. Keep it short while the fault has not yet affected a node, so that
		// the first effect is reported promptly.
		m, ok := a.meter.(interface{ UnmetYet() bool })
		if isUnmet := obs.lacksOnlyLoad || (ok && m.UnmetYet()); !isUnmet || length < firstMeasureTime {
			length *= 2
		}
	}
}

// updateState stores an observation in the fault's state, which [Nemesis.List] returns.
func (n *Nemesis) updateState(l *faultRun, obs *observation) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.state.Measured = maps.Clone(obs.values)
	l.state.Bit = obs.effect
	l.state.Why = obs.why
	l.state.AwaitsLoad = obs.lacksOnlyLoad && l.active
	l.isJudged = obs.isJudged
}

// overlapNote returns a suffix for a meter's message that names the other faults that were active at the baseline and
// during the measurement, or "" if there were none.
func overlapNote(base, now []activeFault) string {
	if slices.Equal(base, now) {
		if now == nil {
			return ""
		}
		return "; on top of " + listFaults(now) + ", already active at baseline"
	}
	return fmt.Sprintf("; note: other active faults changed between the baseline (%s) and the measurement (%s)",
		cmp.Or(listFaults(base), "none"), cmp.Or(listFaults(now), "none"))
}

// An activeFault is another active fault that affects the meter of the fault being measured.
type activeFault struct {
	id, kind   string
	hasProfile bool
	percent    int // current intensity in percent of the full one, if the fault has a profile
}

func (f activeFault) String() string {
	if f.hasProfile {
		return fmt.Sprintf("%s %s at %d%%", f.id, f.kind, f.percent)
	}
	return f.id + " " + f.kind
}

func listFaults(faults []activeFault) string {
	var names []string
	for _, f := range faults {
		names = append(names, f.String())
	}
	return strings.Join(names, ", ")
}

// setActive records that a fault has become active or inactive at site, and wakes the goroutines that wait for such a
// change.
func (n *Nemesis) setActive(l *faultRun, site fault.Site, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l.active = on
	l.site = site
	if on {
		l.state.Nodes = site.Names()
	} else {
		for _, node := range site.Endpoints() {
			n.healedAt.Store(node, time.Now())
		}
	}
	close(n.activeChanged)
	n.activeChanged = make(chan struct{})
}

// exitGracePeriod is how long after a heal a process may still exit because of the fault.
const exitGracePeriod = time.Second

// Faulted reports whether a fault acts on a node, or has just been healed there.
func (n *Nemesis) Faulted(node string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if at, ok := n.healedAt.Load(node); ok && time.Since(at.(time.Time)) < exitGracePeriod {
		return true
	}
	return slices.ContainsFunc(n.faultRuns, func(l *faultRun) bool {
		return l.active && l.site.Touches(node)
	})
}

// interferingFaults returns the other active faults that affect the measurement of the fault l at site.
func (n *Nemesis) interferingFaults(l *faultRun, site fault.Site) []activeFault {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.interferingFaultsLocked(l, site)
}

func (n *Nemesis) interferingFaultsLocked(l *faultRun, site fault.Site) (others []activeFault) {
	for _, o := range n.faultRuns {
		if o != l && o.active && !l.readsEnforcer && meterIsAffectedBy(l.Kind, site, o.Kind, o.site) {
			f := activeFault{id: o.ID, kind: o.Kind, hasProfile: o.Profile != nil}
			if f.hasProfile {
				f.percent = int(math.Round(o.severity * 100))
			}
			others = append(others, f)
		}
	}
	slices.SortFunc(others, func(a, b activeFault) int { return cmp.Compare(a.id, b.id) })
	return others
}

// contextWhileFaultsUnchanged waits until the faults that interfere with the meter of l are exactly others, and returns
// a context that ends when those faults change.
func (n *Nemesis) contextWhileFaultsUnchanged(
	ctx context.Context, l *faultRun, site fault.Site, others []activeFault,
) (context.Context, context.CancelFunc) {
	unchanged := func(now []activeFault) bool { return slices.Equal(now, others) }
	n.awaitInterferingFaults(ctx, l, site, unchanged)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		n.awaitInterferingFaults(ctx, l, site, func(now []activeFault) bool { return !unchanged(now) })
		cancel()
	}()
	return ctx, cancel
}

// awaitInterferingFaults waits until the function accept returns true for the list of faults that affect the
// measurement of the fault l at site, or until ctx ends. It returns that list.
func (n *Nemesis) awaitInterferingFaults(
	ctx context.Context, l *faultRun, site fault.Site, accept func(now []activeFault) bool,
) []activeFault {
	for {
		n.mu.Lock()
		now := n.interferingFaultsLocked(l, site)
		change := n.activeChanged
		n.mu.Unlock()
		if accept(now) {
			return now
		}
		select {
		case <-change:
		case <-ctx.Done():
			return now
		}
	}
}

// watchRole polls whether the nodes that were selected by role still have that role, and emits one event when the role
// moves. If the fault follows its role, watchRole then calls end to heal the fault on the current nodes, and returns
// true.
func (n *Nemesis) watchRole(ctx context.Context, l *faultRun, a *placement, end context.CancelFunc) bool {
	if a.roleHolders == nil {
		return false
	}
	for clock.Sleep(ctx, rolePollInterval) {
		changes := describeRoleChanges(a.roleHolders, n.env.Statuses(ctx))
		if changes == "" || ctx.Err() != nil {
			continue
		}
		n.emit(run.Event{
			T: n.now(), Type: run.RoleMoved, Fault: l.ID, Kind: l.Kind, Nodes: a.site.Names(),
			Text: changes,
		})
		if l.Follow != "" {
			ends, _ := l.periodTimes(n.clock.Now())
			n.sleepUntil(ctx, fixedTime(ends))
			end()
			return true
		}
		return false
	}
	return false
}

// verifyHeal runs the meter until it finds the healed nodes or links healthy, or until a timeout. It first waits for
// other faults that affect the meter to end, except those that were already active during its baseline.
//
// If an interfering fault begins or ends during a check, a healthy result of that check counts, but an unhealthy result
// does not.
func (n *Nemesis) verifyHeal(ctx context.Context, l *faultRun, a *placement) {
	e := run.Event{Type: run.FaultHealVerified, Fault: l.ID, Kind: l.Kind, Healed: run.HealedNo}
	defer func() {
		if e.T != 0 {
			n.mu.Lock()
			l.healEvent = e
			n.mu.Unlock()
			n.emit(e)
		}
	}()
	if a.meter == nil {
		e.T = n.now()
		e.Text = a.noMeterReason
		return
	}
	if l.onRequest {
		ctx = n.ctx // a removal does not hurry the check
	}
	waitCtx := ctx
	// If a user removed the fault, the other faults may have no planned end either, so wait for them only briefly.
	if errors.Is(context.Cause(ctx), errRemoved) {
		ctx = context.WithoutCancel(ctx)
		var stop context.CancelFunc
		waitCtx, stop = context.WithTimeout(ctx, shortVerifyTimeout)
		defer stop()
	}
	canCheckBeside := func(now []activeFault) bool {
		return !slices.ContainsFunc(now, func(o activeFault) bool { return !slices.Contains(a.baselineFaults, o) })
	}
	if l.onRequest && !canCheckBeside(n.interferingFaults(l, a.site)) {
		n.markHealDeferred(l)
	}
	others := n.awaitInterferingFaults(waitCtx, l, a.site, canCheckBeside)
	if ctx.Err() == nil && !canCheckBeside(others) {
		e.T = n.now()
		e.Text = "not checked: other faults are still active here (" + listFaults(others) + ")"
		e.Measured = run.CauseOtherFault.Mark(nil)
		return
	}
	note := ""
	if !slices.Equal(others, a.baselineFaults) {
		note = overlapNote(a.baselineFaults, others)
	}
	timeout := fault.VerifyTimeout
	if ctx.Err() != nil {
		timeout = shortVerifyTimeout
	}
	verifyCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	if ctx.Err() == nil { // an interrupt during the verification also shortens its timeout
		defer context.AfterFunc(ctx, func() { time.AfterFunc(shortVerifyTimeout, cancel) })()
	}
	recurrence := ""
	for {
		unchangedCtx, stop := n.contextWhileFaultsUnchanged(verifyCtx, l, a.site, n.interferingFaults(l, a.site))
		mayBeHindered := l.onRequest && n.hasStandingFaults()
		r, answer, err := a.meter.Healed(verifyCtx)
		_, isFinal := errors.AsType[*fault.FinalError](err)
		changed := unchangedCtx.Err() != nil && verifyCtx.Err() == nil
		stop()
		mayRetry := !isFinal && (err != nil || !answer.Yes) && ctx.Err() == nil
		if mayRetry && (changed || mayBeHindered) {
			cancel()
			if mayBeHindered {
				n.deferHealCheck(ctx, l)
			}
			n.verifyHeal(ctx, l, a)
			return
		}
		switch {
		case err != nil:
			e.Text = cmp.Or(e.Text, err.Error())
			if _, unsure := errors.AsType[*fault.InconclusiveError](err); unsure && e.Measured == nil {
				e.Measured = r.Values
			}
		default:
			e.Measured = r.Values
			e.Text = answer.Why + note
			if answer.Yes {
				e.Healed = run.HealedYes
				recurrence = n.checkRecurrence(verifyCtx, l, a, others, recurrence)
				if recurrence != "" {
					e.Healed = run.HealedNo
					e.Text = recurrence
				}
			}
		}
		if e.Healed == run.HealedYes || isFinal || !clock.Sleep(verifyCtx, verifyRetryInterval) {
			e.T = n.now()
			return
		}
	}
}

// A measureTimeEstimator is an environment that knows how long its meters need to verify a fault.
type measureTimeEstimator interface {
	// LooksFor returns how long the meter of a kind of fault must observe to verify the intensity d.
	LooksFor(kind string, d fault.Dose) time.Duration
}

// checkTooShort returns a reason if a fault ended long before its meter could verify it, and marks the observation's
// values accordingly. It returns "" if the meter had enough time or verified the fault. A measurement that was too
// short is no evidence against the fault.
func (n *Nemesis) checkTooShort(l *faultRun, a *placement, obs *observation) string {
	timer, ok := n.env.(measureTimeEstimator)
	if !ok || a.meter == nil || a.readsEnforcer() || l.hasNoPlannedEnd || l.Profile != nil || endsItself(l.Fault) ||
		obs.effect == run.EffectVerified ||
		len(n.interferingFaults(l, a.site)) > 0 {
		return ""
	}
	if c := run.CauseOf(obs.values); c != "" && c != run.CauseTooShort && !takesEffectGradually(l.Kind) {
		return ""
	}
	need := timer.LooksFor(l.Kind, l.injectionParams)
	if obs.duration >= need/2 ||
		(obs.effect == run.EffectAbsent && fault.Dose(obs.values).Float("n") >= 2 && !takesEffectGradually(l.Kind)) {
		return ""
	}
	obs.values = run.MarkTooShort(maps.Clone(obs.values), need)
	line := ""
	if l.Line > 0 {
		line = fmt.Sprintf("line %d: ", l.Line)
	}
	return fmt.Sprintf("%sthe fault is too short to verify: measured for %s, and its probe needs %s", line,
		fault.FormatDuration(obs.duration), fault.FormatDuration(need))
}

// takesEffectGradually reports whether faults of a kind take effect slowly, so that even many samples from a short time
// prove little.
func takesEffectGradually(kind string) bool {
	return plan.EffectsOf(kind, nil).Any(plan.StarvesProcess)
}

// errInterimMeasurement ends a measurement before the fault's end.
var errInterimMeasurement = errors.New("the interim measurement is over")
