package nemesis

import (
	"context"
	"fmt"
	"sync"
	"time"

	"brownout/faults/internal/fault"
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
func (c *profiledInjection) followProfile(ctx context.Context, until time.Duration) {
	defer close(c.done)
	// A change that is due at the fault's very end is skipped, since the heal follows.
	for until > 0 && (c.faultRun.hasNoPlannedEnd || c.faultRun.Start+until < c.faultRun.End) &&
		c.nemesis.sleepUntil(ctx, c.faultRun.plannedTime(c.faultRun.Start+until)) {
		var severity float64
		severity, until = c.faultRun.Profile.At(max(c.faultRun.timeline.Now()-c.faultRun.Start, until))
		if err := c.setSeverity(ctx, severity); err != nil && ctx.Err() == nil {
			c.mu.Lock()
			c.err = err
			c.mu.Unlock()
			c.nemesis.emit(run.Event{
				T: c.nemesis.now(), Type: run.FaultFailed, Fault: c.faultRun.ID, Kind: c.faultRun.Kind,
				Text: fmt.Sprintf("its profile stopped: %v", err),
			})
			return
		}
	}
}

// setSeverity injects, changes or heals the fault so that it has the given severity.
func (c *profiledInjection) setSeverity(ctx context.Context, severity float64) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.nemesis.now()
	switch {
	case severity == c.severity:
		return nil
	case severity == 0:
		err = c.inj.Heal(context.WithoutCancel(ctx))
		if err == nil {
			c.inj = nil
		}
	case c.inj == nil:
		c.inj, err = c.faultRun.provider.Inject(ctx, c.site, c.kind.At(c.faultRun.Params, severity))
		if err != nil {
			c.inj = nil
		}
	default:
		err = c.inj.Set(ctx, c.kind.At(c.faultRun.Params, severity))
	}
	if err != nil {
		return fmt.Errorf("severity %.0f%%: %w", severity*100, err)
	}
	if severity < c.severity { // record an increase at the time before it was applied, and a decrease at the time after
		at = c.nemesis.now()
	}
	c.severity = severity
	close(c.severityChanged)
	c.severityChanged = make(chan struct{})
	c.nemesis.recordSeverityChange(c.faultRun, severity, at)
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
func (c *profiledInjection) Set(context.Context, fault.Dose) error {
	return fmt.Errorf("a fault with a profile cannot be changed")
}

func (c *profiledInjection) Heal(ctx context.Context) error {
	c.stop()
	<-c.done
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inj == nil {
		return nil
	}
	return c.inj.Heal(ctx)
}

// maxProfileLookahead is how far ahead awaitPeakOrOff searches for the next change of the severity.
const maxProfileLookahead = time.Minute

// awaitPeakOrOff waits until the severity is at its peak or at 0; healthy is true if it is at 0. The returned context
// ends just before the severity changes, so that a meter that samples at the end of its context does not see the next
// severity.
func (c *profiledInjection) awaitPeakOrOff(
	ctx context.Context,
) (_ context.Context, healthy bool, _ context.CancelFunc) {
	for {
		c.mu.Lock()
		severity := c.severity
		change := c.severityChanged
		c.mu.Unlock()
		at := max(c.faultRun.timeline.Now()-c.faultRun.Start, 0)
		end := c.faultRun.Profile.Steady(at, at+maxProfileLookahead)
		if (severity == c.faultRun.Profile.Peak() || severity == 0) && end-at > 2*healMargin {
			ctx, cancel := c.faultRun.timeline.Until(ctx, c.faultRun.plannedTime(c.faultRun.Start+end-healMargin))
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
func (t *offPeriodCounts) checkPeriod(ctx context.Context, m fault.Meter) {
	if !fault.Sleep(ctx, settleTime) {
		return
	}
	_, answer, err := m.Healed(ctx)
	switch {
	case err != nil || ctx.Err() != nil: // the period was too short for an answer
	case answer.Yes:
		t.inactive++
	default:
		t.stillActive++
		t.lastActiveReason = answer.Why
	}
	<-ctx.Done()
}

// applyTo adds the counts to the observation's message. It marks the fault as not verified if the fault stayed active
// in most off periods.
func (t *offPeriodCounts) applyTo(obs *observation) {
	switch {
	case t.stillActive > t.inactive && obs.verified == run.EffectVerified:
		obs.verified = run.EffectAbsent
		obs.why += fmt.Sprintf("; but it was still active in %d of %d off periods: %s", t.stillActive,
			t.stillActive+t.inactive, t.lastActiveReason)
	case t.stillActive+t.inactive > 0:
		obs.why += fmt.Sprintf("; inactive in %d of %d off periods", t.inactive, t.inactive+t.stillActive)
	}
}
