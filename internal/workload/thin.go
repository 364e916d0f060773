package workload

import (
	"context"
	"math"
	"slices"
	"time"

	"brownout/internal/plan"
)

// adjustedDueTime delays an open-loop operation to account for load shedding (the load.thin fix), and for the pauses of
// a load that takes turns with another load. due is the time at which the operation would be due at the full rate and
// without pauses.
func adjustedDueTime(due time.Duration, l plan.Load) time.Duration {
	if l.Turns == nil {
		return dueTimeAfterShedding(due, l.Thin)
	}
	thins := slices.Clone(l.Thin)
	for i := range thins {
		thins[i].At = l.Turns.Offered(thins[i].At)
	}
	return l.Turns.When(dueTimeAfterShedding(due, thins))
}

// dueTimeAfterShedding returns the due time of an open-loop operation after the rate reductions in thins. No operation
// is dropped: the operations are only spread over a longer time.
func dueTimeAfterShedding(due time.Duration, thins []plan.Thin) time.Duration {
	at := time.Duration(0)
	share := 1.0
	for _, t := range thins {
		step := time.Duration(math.Round(float64(float64(t.At-at) * share)))
		if due < step {
			break
		}
		due -= step
		at = t.At
		share = t.To
	}
	return at + time.Duration(math.Round(float64(due)/share))
}

// offeredShareAt returns the share of the load that is offered at the time now, and the time until which that share
// applies.
func offeredShareAt(now time.Duration, thins []plan.Thin, end time.Duration) (share float64, until time.Duration) {
	share = 1
	for _, t := range thins {
		if t.At > now {
			return share, t.At
		}
		share = t.To
	}
	return share, end
}

// waitUntilActive blocks a client of a closed loop while it must not send. That is the case if load shedding has
// reduced the number of active clients, or during the time slices of another load that takes turns with this one.
func (l *load) waitUntilActive(ctx context.Context, slot int) {
	for {
		now := l.clock.Now()
		if t := l.spec.Load.Turns; t != nil && now < l.spec.End {
			since := now - l.spec.Start
			if next := t.When(t.Offered(since)); next > since {
				if sleepUntil(ctx, l.clock.Time(l.spec.Start+next)) != nil {
					return
				}
				continue
			}
		}
		share, until := offeredShareAt(now, l.spec.Load.Thin, l.spec.End)
		active := max(1, int(share*float64(l.spec.Load.Clients)))
		if now >= l.spec.End || slot < active || sleepUntil(ctx, l.clock.Time(until)) != nil {
			return
		}
	}
}
