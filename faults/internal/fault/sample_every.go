package fault

import (
	"context"
	"errors"
	"time"

	"brownout/internal/run"
)

// SampleEvery reads cumulative counters at once and then at every interval, until ctx ends or read fails. It passes
// each two consecutive readings to add. It drops a reading that outlasts ctx, because the fault may be healed by then.
func SampleEvery[T any](
	ctx context.Context, interval time.Duration, read func() (T, error), add func(before, now T),
) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()

	var before T
	for isFirst := true; ctx.Err() == nil; isFirst = false {
		now, err := read()
		if HasEnded(ctx) {
			<-ctx.Done()
			break
		}
		if err != nil {
			return err
		}

		if !isFirst {
			add(before, now)
		}
		before = now

		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	return nil
}

// HasEnded reports whether ctx is done or past its deadline. On a busy host, the timer of a deadline fires late.
func HasEnded(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || (ok && !time.Now().Before(deadline))
}

// ShouldDiscardSamples reports whether a meter should start over after a measurement with this context and result. A
// measurement is canceled when another fault begins or ends, and that fault may have spoiled the samples so far.
func ShouldDiscardSamples(ctx context.Context, r Reading, a Answer) bool {
	return errors.Is(ctx.Err(), context.Canceled) && !a.Yes && run.CauseOf(r.Values) != run.CauseTooShort
}
