package nemesis

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"brownout/faults/internal/fault"
)

const (
	// revertConfirmations is how many consecutive checks must find a fault reverted. One check is not enough, because a
	// fault's mechanism may be updated in steps.
	revertConfirmations = 2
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
		for revertedChecks := 0; fault.Sleep(ctx, cmp.Or(n.WatchInterval, fault.WatchInterval)); {
			params := l.Params
			if c != nil {
				var ok bool
				if params, ok = c.peakParams(); !ok {
					revertedChecks = 0
					continue
				}
			}
			now := n.clock.Now()
			why := ""
			for _, s := range detectors {
				why = cmp.Or(why, s.Undone(ctx, params))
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
				text := fmt.Sprintf("undone by another program %s after it began: %s",
					fault.FormatDuration(now-began), why)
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

// Undone returns why the current injection is no longer in effect. It returns "" if the injection is in effect, cannot
// detect that, or does not exist.
func (i *profiledInjection) Undone(ctx context.Context, d fault.Dose) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	if s, ok := i.inj.(fault.UndoDetector); ok {
		return s.Undone(ctx, d)
	}
	return ""
}

// checkRecurrence watches a healed periodic fault for one period. It returns a description if the fault recurs, and ""
// otherwise. If the watch is cut short, for example because another fault begins or ends, it returns previousResult.
func (n *Nemesis) checkRecurrence(
	ctx context.Context, l *faultRun, a *placement, others []activeFault, previousResult string,
) string {
	m, ok := a.meter.(fault.RecurringMeter)
	if !ok {
		return ""
	}
	ctx, cancel := n.contextWhileFaultsUnchanged(ctx, l, a.site, others)
	defer cancel()
	why := m.Relapse(ctx)
	if ctx.Err() != nil {
		return previousResult
	}
	return why
}

// peakParams returns the parameters at the profile's peak, and reports whether the severity is currently at that peak.
func (i *profiledInjection) peakParams() (fault.Dose, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	peak := i.faultRun.Profile.Peak()
	return i.kind.At(i.faultRun.Params, peak), i.severity == peak
}
