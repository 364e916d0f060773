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
	n    *Nemesis
	l    *faultRun
	site fault.Site
	kind plan.Kind
	stop context.CancelFunc
	done chan struct{} // closed when the goroutine that runs followProfile has returned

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
		return l.provider.Inject(ctx, site, l.dose)
	}
	kind, ok := plan.KindNamed(l.Kind)
	if !ok {
		return nil, fmt.Errorf("unknown kind of fault %s", l.Kind)
	}
	c := &profiledInjection{
		n: n, l: l, site: site, kind: kind, done: make(chan struct{}),
		severityChanged: make(chan struct{}),
	}
	severity, until := l.Profile.At(max(l.line.Now()-l.Start, 0))
	if err := c.setSeverity(ctx, severity); err != nil {
		return nil, err
	}
	ctx, c.stop = context.WithCancel(ctx)
	go c.follow(ctx, until)
	return c, nil
}

// followProfile changes the severity at the times that the profile specifies. until is the time of the next change,
// relative to the fault's start.
func (c *profiledInjection) follow(ctx context.Context, until time.Duration) {
	defer close(c.done)
	// A change that is due at the fault's very end is skipped, since the heal follows.
	for until > 0 && (c.l.endless || c.l.Start+until < c.l.End) && c.n.sleepUntil(ctx, c.l.planned(c.l.Start+until)) {
		var severity float64
		severity, until = c.l.Profile.At(max(c.l.line.Now()-c.l.Start, until))
		if err := c.setSeverity(ctx, severity); err != nil && ctx.Err() == nil {
			c.mu.Lock()
			c.err = err
			c.mu.Unlock()
			c.n.emit(run.Event{
				T: c.n.now(), Type: run.FaultFailed, Fault: c.l.ID, Kind: c.l.Kind,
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
	at := c.n.now()
	switch {
	case severity == c.severity:
		return nil
	case severity == 0:
		err = c.inj.Heal(context.WithoutCancel(ctx))
		if err == nil {
			c.inj = nil
		}
	case c.inj == nil:
		c.inj, err = c.l.provider.Inject(ctx, c.site, c.kind.At(c.l.Params, severity))
		if err != nil {
			c.inj = nil
		}
	default:
		err = c.inj.Set(ctx, c.kind.At(c.l.Params, severity))
	}
	if err != nil {
		return fmt.Errorf("severity %.0f%%: %w", severity*100, err)
	}
	if severity < c.severity { // record an increase at the time before it was applied, and a decrease at the time after
		at = c.n.now()
	}
	c.severity = severity
	close(c.severityChanged)
	c.severityChanged = make(chan struct{})
	c.n.severityChanged(c.l, severity, at)
	return nil
}

// recordSeverityChange records a new severity, wakes the goroutines that wait for a change of the active faults, and
// emits an event.
func (n *Nemesis) severityChanged(l *faultRun, severity float64, at int64) {
	n.mu.Lock()
	l.severity = severity
	close(n.activeChanged)
	n.activeChanged = make(chan struct{})
	n.mu.Unlock()
	select {
	case <-l.fired:
	default: // the first injection is reported by the FaultFired event
		return
	}
	data := run.Pack(run.ChangeData{Severity: &severity})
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
const maxWindow = time.Minute

// awaitPeakOrOff waits until the severity is at its peak or at 0; healthy is true if it is at 0. The returned context
// ends just before the severity changes, so that a meter that samples at the end of its context does not see the next
// severity.
func (c *profiledInjection) nextWindow(ctx context.Context) (_ context.Context, healthy bool, _ context.CancelFunc) {
	for {
		c.mu.Lock()
		severity := c.severity
		change := c.severityChanged
		c.mu.Unlock()
		at := max(c.l.line.Now()-c.l.Start, 0)
		end := c.l.Profile.Steady(at, at+maxWindow)
		if (severity == c.l.Profile.Peak() || severity == 0) && end-at > 2*healMargin {
			ctx, cancel := c.l.line.Until(ctx, c.l.planned(c.l.Start+end-healMargin))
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
type offPeriods struct {
	inactive, stillActive int
	why                   string
}

// checkPeriod uses the meter to find out whether the fault is inactive during one off period, and counts the result.
// The period ends with ctx.
func (t *offPeriods) check(ctx context.Context, m fault.Meter) {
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
		t.why = answer.Why
	}
	<-ctx.Done()
}

// applyTo adds the counts to the observation's message. It marks the fault as not verified if the fault stayed active
// in most off periods.
func (t *offPeriods) amend(seen *observation) {
	switch {
	case t.stillActive > t.inactive && seen.verified == run.BitYes:
		seen.verified = run.BitNo
		seen.why += fmt.Sprintf("; but it was still active in %d of %d off periods: %s", t.stillActive,
			t.stillActive+t.inactive, t.why)
	case t.stillActive+t.inactive > 0:
		seen.why += fmt.Sprintf("; inactive in %d of %d off periods", t.inactive, t.inactive+t.stillActive)
	}
}
