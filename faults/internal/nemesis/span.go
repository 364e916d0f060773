package nemesis

import (
	"context"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// The recorded span of a fault covers all the time in which it can have an effect. It starts
// when the injection is called, because a provider acts long before it returns: it waits for
// a graceful shutdown, a restart, or the last of several nodes. It ends when the heal returns,
// or when the fault had ended by itself.

// minEndDeviation is the smallest difference between a planned and an actual end that is worth recording.
const minEndDeviation = 200 * time.Millisecond

// firedEventDelay is how long the FaultFired event is held back to wait for the outcome of the injection.
const firedEventDelay = 250 * time.Millisecond

// injectFirstTime performs the first injection of a fault, and emits the FaultFired event that starts the fault's
// recorded span. An injection that fails at once has no span. For a slow injection, the event is emitted while the
// injection still runs, so it has a span even if it fails.
func (n *Nemesis) injectFirstTime(ctx context.Context, l *faultRun, site fault.Site) (fault.Injection, error) {
	e := run.Event{
		T: n.now(), Type: run.FaultFired, Fault: l.ID, Kind: l.Kind, Nodes: site.Names(), Provider: l.provider.Name,
		Requested: l.requestedParams(), Text: describeSelectors(l.Fault),
	}
	announce := sync.OnceFunc(func() { n.emit(e) })
	timer := time.AfterFunc(firedEventDelay, announce)
	inj, err := n.inject(ctx, l, site)
	if quick := timer.Stop(); quick && err != nil {
		return nil, err
	}
	announce()
	if err != nil {
		n.markHealed(l, n.now(), e.Nodes)
		return nil, err
	}
	l.startDelay = max(n.clock.Now()-l.timeline.At(l.Start), 0)
	l.injectDuration = n.clock.Now() - time.Duration(e.T)
	l.injected.Store(true)
	close(l.injectionDone)
	return inj, nil
}

// withPlannedEnd returns the context for an injection that begins now. It holds the time of the heal, if that is known.
func (n *Nemesis) withPlannedEnd(ctx context.Context, l *faultRun) context.Context {
	if l.hasNoPlannedEnd {
		return ctx
	}

	end := l.End
	if l.When != nil && fault.IsFastMode(ctx) { // see keepsDurationIfLate
		end += max(l.siteStart-l.Start, 0)
	}
	if at, isHealedByFix := n.healFixTimes.Load(l.ID); isHealedByFix && l.When == nil {
		end = min(end, at.(time.Duration))
	}
	return fault.WithPlannedEnd(ctx, l.timeline, end)
}

// effectEndTime returns when the effect of an injection ended, given that its heal has just returned. That is the
// current time, unless the fault had ended by itself earlier.
func (n *Nemesis) effectEndTime(inj fault.Injection) int64 {
	if e, ok := inj.(fault.EndTimeReporter); ok {
		if at := e.EndedAt(); !at.IsZero() && time.Since(at) > minEndDeviation {
			return n.now() - int64(time.Since(at))
		}
	}
	return n.now()
}

// markHealed marks a fault as healed, and emits the FaultHealed event that ends its recorded span.
func (n *Nemesis) markHealed(l *faultRun, at int64, nodes []string) {
	n.mu.Lock()
	l.healed = true
	n.mu.Unlock()
	e := run.Event{T: at, Type: run.FaultHealed, Fault: l.ID, Kind: l.Kind, Nodes: nodes, Provider: l.provider.Name}
	isOpenEnded := l.onRequest && l.hasNoPlannedEnd
	if late := time.Duration(at) - l.timeline.At(l.End); !isOpenEnded && late > 0 {
		e.Data = run.Pack(run.HealData{Overran: late > minEndDeviation, LateNS: int64(late)})
	}
	n.emit(e)
	l.markEnded()
	if l.progress != nil {
		l.progress.markFinished()
	}
}
