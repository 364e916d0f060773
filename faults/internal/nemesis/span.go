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
const slip = 200 * time.Millisecond

// announceAfter is how long the FaultFired event is held back to wait for the outcome of the injection.
const announceAfter = 250 * time.Millisecond

// fire performs the first injection of a fault, and emits the FaultFired event that starts its span. An injection that
// fails at once has no span. A slow injection is announced while it runs, and has a span even if it fails.
func (n *Nemesis) fire(ctx context.Context, l *faultRun, site fault.Site) (fault.Injection, error) {
	e := run.Event{
		T: n.now(), Type: run.FaultFired, Fault: l.ID, Kind: l.Kind, Nodes: site.Names(), Provider: l.by.Name,
		Requested: l.requested(), Text: aimedAt(l.Fault),
	}
	announce := sync.OnceFunc(func() { n.emit(e) })
	timer := time.AfterFunc(announceAfter, announce)
	inj, err := n.inject(ctx, l, site)
	if quick := timer.Stop(); quick && err != nil {
		return nil, err
	}
	announce()
	if err != nil {
		n.over(l, n.now(), e.Nodes)
		return nil, err
	}
	l.late = max(n.clock.Now()-l.line.At(l.Start), 0)
	l.injecting = n.clock.Now() - time.Duration(e.T)
	l.injected.Store(true)
	close(l.fired)
	return inj, nil
}

// spanEnd returns the end of the span of an injection whose heal has just returned.
func (n *Nemesis) ended(inj fault.Injection) int64 {
	if e, ok := inj.(fault.Ended); ok {
		if at := e.EndedAt(); !at.IsZero() && time.Since(at) > slip {
			return n.now() - int64(time.Since(at))
		}
	}
	return n.now()
}

// markHealed marks a fault as healed, and emits the FaultHealed event that ends its span.
func (n *Nemesis) over(l *faultRun, at int64, nodes []string) {
	n.mu.Lock()
	l.healed = true
	n.mu.Unlock()
	e := run.Event{T: at, Type: run.FaultHealed, Fault: l.ID, Kind: l.Kind, Nodes: nodes, Provider: l.by.Name}
	if time.Duration(at) > l.line.At(l.End)+slip {
		e.Data = run.Pack(run.HealData{Overran: true})
	}
	n.emit(e)
	l.end()
	if l.gate != nil {
		l.gate.conclude()
	}
}
