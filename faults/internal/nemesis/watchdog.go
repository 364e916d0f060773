package nemesis

import (
	"cmp"
	"context"
	"fmt"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

const (
	// revertConfirmations is how many consecutive checks must find a fault reverted. One check is not enough, because a
	// fault's mechanism may be updated in steps.
	revertConfirmations = 2
)

// A reversal is a watchdog's evidence that a fault is no longer active. It is zero if there is none.
type reversal struct {
	why            string
	isFromCPUUsage bool // a busy host can cause such evidence too
}

// A watchdog detects that another program has reverted an injected fault.
type watchdog struct {
	detectors []fault.UndoDetector
	cpuUsage  fault.CPUUsageWatcher // nil if the meter is none
}

func newWatchdog(meter fault.Meter, inj fault.Injection) (w watchdog) {
	for _, x := range []any{meter, inj} {
		if detector, ok := x.(fault.UndoDetector); ok {
			w.detectors = append(w.detectors, detector)
		}
	}
	w.cpuUsage, _ = meter.(fault.CPUUsageWatcher)
	return w
}

// check looks at the fault once, and returns the strongest evidence that it was reverted.
func (w watchdog) check(ctx context.Context, d fault.Dose) reversal {
	why := ""
	for _, detector := range w.detectors {
		why = cmp.Or(why, detector.Undone(ctx, d))
	}

	if why == "" && w.cpuUsage != nil {
		why = w.cpuUsage.WrongCPUUsage(d)
		return reversal{why: why, isFromCPUUsage: why != ""}
	}
	return reversal{why: why}
}

// startWatchdog checks periodically, until ctx ends, whether another program has reverted an injected fault. The
// returned function waits for the last check, and returns when and why the fault was reverted.
func (n *Nemesis) startWatchdog(ctx context.Context, l *faultRun, a *placement, inj fault.Injection) func() reversal {
	w := newWatchdog(a.meter, inj)
	if w.detectors == nil && w.cpuUsage == nil {
		return func() reversal { return reversal{} }
	}

	profiled, _ := inj.(*profiledInjection)
	began := n.clock.Now()
	var confirmed reversal
	done := make(chan struct{})
	go func() {
		defer close(done)
		for revertedChecks := 0; clock.Sleep(ctx, cmp.Or(n.WatchInterval, fault.WatchInterval)); {
			params := l.Params
			if profiled != nil {
				var ok bool
				if params, ok = profiled.peakParams(); !ok {
					revertedChecks = 0
					continue
				}
			}

			now := n.clock.Now()
			found := w.check(ctx, params)
			if ctx.Err() != nil { // the fault may have been healed during the check
				return
			}
			if found.why == "" {
				revertedChecks = 0
				continue
			}

			revertedChecks++
			if revertedChecks == revertConfirmations {
				confirmed = found
				confirmed.why = fmt.Sprintf("undone by another program %s after it began: %s",
					fault.FormatDuration(now-began), found.why)
				return
			}
		}
	}()
	return func() reversal {
		<-done
		return confirmed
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
