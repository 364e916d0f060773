package disk

import (
	"context"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
)

// RemoveLimits removes the permanent latency and limits of these nodes' disks until the returned injection is healed.
func (b *Bench) RemoveLimits(ctx context.Context, nodes []string) (fault.Injection, error) {
	return b.slowfsRules.Inject(ctx, nodes, nil, func(fault.Dose) (faultfs.Rules, error) {
		return faultfs.Rules{NoVolume: true}, nil
	})
}

// Delay adds latency to each fsync of these nodes until the returned injection is healed.
func (b *Bench) Delay(ctx context.Context, nodes []string, add time.Duration) (fault.Injection, error) {
	return (&slowfsProvider{b, "disk.delay"}).Inject(ctx, fault.Site{Nodes: nodes}, fault.Dose{"add_ns": int64(add)})
}
