package nemesis

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"brownout/faults/internal/fault"
)

const (
	revertConfirmations = 2 // consecutive checks that must find the fault reverted, since a mechanism may be updated in steps
)

// startWatchdog checks periodically, until ctx ends, whether another program has reverted an injected fault. The
// returned function waits for the last check, and returns when and why the fault was reverted, or "" if it was not.
func (n *Nemesis) startWatchdog(ctx context.Context, l *faultRun, a *placement, inj fault.Injection) func() string {
	c, _ := inj.(*profiledInjection)
	var detectors []fault.UndoDetector
	for _, x := range []any{a.meter, inj} {
		if s, ok := x.(fault.UndoDetector); ok {
			detectors = append(detectors, s)
		}
	}
	if detectors == nil {
		return func() string { return "" }
	}
	began := n.clock.Now()
	var message atomic.Pointer[string]
	done := make(chan struct{})
	go func() {
		defer close(done)
		for revertedChecks := 0; fault.Sleep(ctx, fault.WatchEvery); {
			dose := l.Params
			if c != nil {
				var ok bool
				if dose, ok = c.atPeak(); !ok {
					revertedChecks = 0
					continue
				}
			}
			now := n.clock.Now()
			why := ""
			for _, s := range detectors {
				why = cmp.Or(why, s.Undone(ctx, dose))
			}
			if ctx.Err() != nil { // the fault may have been healed during the check
				return
			}
			if why == "" {
				revertedChecks = 0
				continue
			}
			revertedChecks++
			if revertedChecks == revertConfirmations {
				text := fmt.Sprintf("undone by another program %s after it began: %s", fault.Short(now-began), why)
				message.Store(&text)
				return
			}
		}
	}()
	return func() string {
		<-done
		if s := message.Load(); s != nil {
			return *s
		}
		return ""
	}
}

// Undone forwards the call to the current injection, if there is one.
func (c *profiledInjection) Undone(ctx context.Context, d fault.Dose) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s, ok := c.inj.(fault.UndoDetector); ok {
		return s.Undone(ctx, d)
	}
	return ""
}

// checkRelapse lets the meter observe for one period whether a healed periodic fault recurs, and returns its
// description or "". If the observation is cut short, for example because another fault begins or ends, it returns the
// previous result, before.
func (n *Nemesis) checkRelapse(
	ctx context.Context, l *faultRun, a *placement, others []activeFault, before string,
) string {
	m, ok := a.meter.(fault.Recurring)
	if !ok {
		return ""
	}
	ctx, cancel := n.whileUndisturbed(ctx, l, a.site, others)
	defer cancel()
	why := m.Relapse(ctx)
	if ctx.Err() != nil {
		return before
	}
	return why
}

// atPeak returns the parameters at the profile's peak, and reports whether the severity is currently at that peak.
func (c *profiledInjection) atPeak() (fault.Dose, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	peak := c.l.Profile.Peak()
	return c.kind.At(c.l.Params, peak), c.severity == peak
}
