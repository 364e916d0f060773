package nemesis

import (
	"context"
	"fmt"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A profiledInjection is an injected fault whose severity changes over time, as its profile specifies. At severity 0
// the fault is healed, and it is injected again when the severity rises.
type profiledInjection struct {
	nemesis  *Nemesis
	faultRun *faultRun
	site     fault.Site
	kind     plan.Kind
	stop     context.CancelFunc
	done     chan struct{} // closed when the goroutine that runs followProfile has returned

	mu              sync.Mutex
	inj             fault.Injection // nil while the severity is 0
	severity        float64
	severityChanged chan struct{} // closed and replaced when the severity changes
	err             error         // error that stopped the profile early
}

// inject injects a fault at site. If the fault has a severity profile, it also starts a goroutine that applies the
// profile.
func (n *Nemesis) inject(ctx context.Context, l *faultRun, site fault.Site) (fault.Injection, error) {
	ctx = n.withPlannedEnd(ctx, l)
	if l.Profile == nil {
		return l.provider.Inject(ctx, site, l.injectionParams)
	}
	kind, ok := plan.LookupKind(l.Kind)
	if !ok {
		return nil, fmt.Errorf("unknown kind of fault %s", l.Kind)
	}
	c := &profiledInjection{
		nemesis: n, faultRun: l, site: site, kind: kind, done: make(chan struct{}),
		severityChanged: make(chan struct{}),
	}
	severity, until := l.Profile.At(max(l.timeline.Now()-l.Start, 0))
	if err := c.setSeverity(ctx, severity); err != nil {
		return nil, err
	}
	ctx, c.stop = context.WithCancel(ctx)
	go c.followProfile(ctx, until)
	return c, nil
}

// followProfile changes the severity at the times that the profile specifies. until is the time of the next change,
// relative to the fault's start.
func (i *profiledInjection) followProfile(ctx context.Context, until time.Duration) {
	defer close(i.done)
	// A change that is due at the fault's very end is skipped, since the heal follows.
	for until > 0 && (i.faultRun.hasNoPlannedEnd || i.faultRun.Start+until < i.faultRun.End) &&
		i.nemesis.sleepUntil(ctx, i.faultRun.plannedTime(i.faultRun.Start+until)) {
		var severity float64
		severity, until = i.faultRun.Profile.At(max(i.faultRun.timeline.Now()-i.faultRun.Start, until))
		if beginsAgain := i.severity == 0; beginsAgain && fault.IsEnding(ctx, i.faultRun.Profile.Flap) {
			continue
		}
		if err := i.setSeverity(ctx, severity); err != nil && ctx.Err() == nil {
			i.mu.Lock()
			i.err = err
			i.mu.Unlock()
			i.nemesis.emit(run.Event{
				T: i.nemesis.now(), Type: run.FaultFailed, Fault: i.faultRun.ID, Kind: i.faultRun.Kind,
				Text: fmt.Sprintf("its profile stopped: %v", err),
			})
			return
		}
	}
}

// setSeverity injects, changes or heals the fault so that it has the given severity.
func (i *profiledInjection) setSeverity(ctx context.Context, severity float64) (err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	at := i.nemesis.now()
	switch {
	case severity == i.severity:
		return nil
	case severity == 0:
		err = i.inj.Heal(context.WithoutCancel(ctx))
		if err == nil {
			i.inj = nil
		}
	case i.inj == nil:
		i.inj, err = i.faultRun.provider.Inject(ctx, i.site, i.kind.At(i.faultRun.Params, severity))
		if err != nil {
			i.inj = nil
		}
	default:
		err = i.inj.Set(ctx, i.kind.At(i.faultRun.Params, severity))
	}
	if err != nil {
		return fmt.Errorf("severity %.0f%%: %w", severity*100, err)
	}
	if severity < i.severity { // timestamp a decrease after it was applied; an increase keeps the timestamp from before
		at = i.nemesis.now()
	}
	i.severity = severity
	close(i.severityChanged)
	i.severityChanged = make(chan struct{})
	i.nemesis.recordSeverityChange(i.faultRun, severity, at)
	return nil
}

// recordSeverityChange records a new severity, wakes the goroutines that wait for a change of the active faults, and
// emits an event.
func (n *Nemesis) recordSeverityChange(l *faultRun, severity float64, at int64) {
	n.mu.Lock()
	l.severity = severity
	close(n.activeChanged)
	n.activeChanged = make(chan struct{})
	n.mu.Unlock()
	select {
	case <-l.injectionDone:
	default: // the first injection is reported by the FaultFired event
		return
	}
	data := run.Pack(run.FaultChangeData{Severity: &severity})
	n.emit(run.Event{T: at, Type: run.FaultChanged, Fault: l.ID, Kind: l.Kind, Data: data})
}

// Set always returns an error, because only the profile may change the severity.
func (i *profiledInjection) Set(context.Context, fault.Dose) error {
	return fmt.Errorf("a fault with a profile cannot be changed")
}

func (i *profiledInjection) Heal(ctx context.Context) error {
	i.stop()
	<-i.done
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.inj == nil {
		return nil
	}
	return i.inj.Heal(ctx)
}

// maxProfileLookahead is how far ahead awaitPeakOrOff searches for the next change of the severity.
const maxProfileLookahead = time.Minute

// awaitPeakOrOff waits until the severity is at its peak or at 0, and sets isOff in the latter case. The returned
// context ends just before the severity changes, so that a meter that samples at the end of its context does not see
// the next severity.
func (i *profiledInjection) awaitPeakOrOff(
	ctx context.Context,
) (_ context.Context, isOff bool, _ context.CancelFunc) {
	for {
		i.mu.Lock()
		severity := i.severity
		change := i.severityChanged
		i.mu.Unlock()
		at := max(i.faultRun.timeline.Now()-i.faultRun.Start, 0)
		end := i.faultRun.Profile.Steady(at, at+maxProfileLookahead)
		if (severity == i.faultRun.Profile.Peak() || severity == 0) && end-at > 2*healMargin {
			ctx, cancel := i.faultRun.timeline.Until(ctx, i.faultRun.plannedTime(i.faultRun.Start+end-healMargin))
			go func() {
				select {
				case <-change:
					cancel()
				case <-ctx.Done():
				}
			}()
			return ctx, severity == 0, cancel
		}
		select {
		case <-change:
		case <-ctx.Done():
			return ctx, false, func() {}
		}
	}
}

// offPeriodCounts counts the off periods of a flapping fault in which the meter found the fault inactive or still
// active.
type offPeriodCounts struct {
	inactive, stillActive int
	lastActiveReason      string
}

// checkPeriod uses the meter to find out whether the fault is inactive during one off period, and counts the result.
// The period ends with ctx.
func (c *offPeriodCounts) checkPeriod(ctx context.Context, m fault.Meter) {
	if !clock.Sleep(ctx, settleTime) {
		return
	}
	_, answer, err := m.Healed(ctx)
	switch {
	case err != nil || ctx.Err() != nil: // the off period was too short for a verdict
	case answer.Yes:
		c.inactive++
	default:
		c.stillActive++
		c.lastActiveReason = answer.Why
	}
	<-ctx.Done()
}

// applyTo adds the counts to the observation's message. It marks the fault as not verified if the fault stayed active
// in most off periods.
func (c *offPeriodCounts) applyTo(obs *observation) {
	switch {
	case c.stillActive > c.inactive && obs.effect == run.EffectVerified:
		obs.effect = run.EffectAbsent
		obs.why += fmt.Sprintf("; but it was still active in %d of %d off periods: %s", c.stillActive,
			c.stillActive+c.inactive, c.lastActiveReason)
	case c.stillActive+c.inactive > 0:
		obs.why += fmt.Sprintf("; inactive in %d of %d off periods", c.inactive, c.inactive+c.stillActive)
	}
}
