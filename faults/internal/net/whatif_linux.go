package net

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/wire"
)

// RemoveBaselineImpairment removes the scenario's fault-free delay and bandwidth limit from these links, until the
// returned injection is healed. It also returns the sum of the removed delays.
func (b *Bench) RemoveBaselineImpairment(
	ctx context.Context, links []fault.Link,
) (_ fault.Injection, removed time.Duration, err error) {
	for _, l := range links {
		removed += b.faultFreeImpairment(l).Delay
	}
	inj, err := b.baselineRemovals.Inject(ctx, links, nil, func(fault.Dose) (bool, error) { return true, nil })
	return inj, removed, err
}

func (b *Bench) setBaselineRemoved(ctx context.Context, l fault.Link, requests []bool) error {
	b.baselineRemoved.Store(l, len(requests) > 0)
	return b.linkFaults.ApplyCurrentState(ctx, []fault.Link{l})
}

// Delay adds latency to these links until the returned injection is healed.
func (b *Bench) Delay(ctx context.Context, links []fault.Link, add time.Duration) (fault.Injection, error) {
	return b.linkFaults.Inject(ctx, links, nil, func(fault.Dose) (wire.Impairment, error) {
		return wire.Impairment{Delay: add}, nil
	})
}
