package workload

import (
	"context"
	"math"
	"slices"
	"time"

	"brownout/internal/plan"
)

// offeredAt returns when an operation of an open loop is due that would be due at due if
// the load was offered whole and all the time.
func offeredAt(due time.Duration, l plan.Load) time.Duration {
	if l.Turns == nil {
		return thinned(due, l.Thin)
	}
	by := slices.Clone(l.Thin)
	for i := range by {
		by[i].At = l.Turns.Offered(by[i].At)
	}
	return l.Turns.When(thinned(due, by))
}

// thinned returns when an operation of an open loop is due that would be due at due if
// no fix thinned the load out: the stream stays the same and goes by more slowly.
func thinned(due time.Duration, by []plan.Thin) time.Duration {
	at := time.Duration(0)
	share := 1.0
	for _, t := range by {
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

// shareAt is which share of a load is offered at a time, and until when.
func shareAt(now time.Duration, by []plan.Thin, end time.Duration) (share float64, until time.Duration) {
	share = 1
	for _, t := range by {
		if t.At > now {
			return share, t.At
		}
		share = t.To
	}
	return share, end
}

// rest has a client of a closed loop wait while fewer clients are wanted, or none
// because it is another load's turn.
func (l *load) rest(ctx context.Context, slot int) {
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
		share, until := shareAt(now, l.spec.Load.Thin, l.spec.End)
		active := max(1, int(share*float64(l.spec.Load.Clients)))
		if now >= l.spec.End || slot < active || sleepUntil(ctx, l.clock.Time(until)) != nil {
			return
		}
	}
}
