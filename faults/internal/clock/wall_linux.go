package clock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/tracer"
)

// applyWallClockSkew applies the sum of the requested skews to a node's wall clock. The offset that drift has
// accumulated is kept until the total drift rate is zero.
func (b *Bench) applyWallClockSkew(ctx context.Context, n *cluster.Node, requested []tracer.Skew) error {
	sum := tracer.Skew{Since: time.Now().UnixNano()}
	for _, s := range requested {
		sum.Offset += s.Offset
		sum.Rate += s.Rate
	}
	drift := tracer.Skew{Rate: sum.Rate, Since: sum.Since}
	if sum.Rate != 0 {
		drift.Offset = b.currentDrift(n).At(sum.Since)
	}
	sum.Offset += drift.Offset
	if err := ValidateSkew(sum); err != nil {
		return err
	}
	if err := n.SkewWallClock(ctx, sum); err != nil {
		return err
	}
	b.drifts.Store(n, drift)
	return nil
}

// currentDrift returns the part of a node's current skew that is caused by drift rates.
func (b *Bench) currentDrift(n *cluster.Node) tracer.Skew {
	stored, _ := b.drifts.Load(n)
	drift, _ := stored.(tracer.Skew)
	return drift
}

// ValidateSkew returns an error if a Linux clock cannot have the skew s.
func ValidateSkew(s tracer.Skew) error {
	if t := time.Now().Add(s.Offset).UTC(); t.Year() < 1970 || t.Year() > 2200 {
		return fmt.Errorf("the clock would show the year %d, outside 1970 to 2200", t.Year())
	}
	if s.Rate <= -1 {
		return errors.New("the drifts together would stop or reverse the clock")
	}
	return nil
}

// ReadWallClockOffset returns the offset of the wall clock that a node's processes see. If none of the processes runs,
// it waits until one does or ctx ends.
func (b *Bench) ReadWallClockOffset(ctx context.Context, n *cluster.Node) (s Sample, err error) {
	for {
		all, err := n.ReadWallClock(ctx)
		if err != nil {
			return s, err
		}
		if s, err = consistentSample(all, b.currentDrift(n).Rate); err != nil || s.Processes > 0 {
			return s, err
		}
		if !clock.Sleep(ctx, fault.WatchInterval) {
			return s, errors.New("none of its processes ran")
		}
	}
}
