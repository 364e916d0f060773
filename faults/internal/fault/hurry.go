package fault

import (
	"cmp"
	"context"
	"time"

	"brownout/internal/clock"
)

type fastModeContextKey struct{}

// A FastModeSettings holds the settings of a run in fast mode. Fast mode saves time in runs that do not measure
// latency: meters verify the same facts as usual, but take as few samples as possible before and after a fault.
type FastModeSettings struct {
	HealWithin   time.Duration         // the timeout for healing a fault; 0 selects the default
	AwaitServing func(context.Context) // blocks until the store serves its clients, or a timeout expires
}

// WithFastMode returns a context that enables fast mode with the settings h. Meters that get this context take as few
// samples as possible; see [FastModeSettings].
func WithFastMode(ctx context.Context, h FastModeSettings) context.Context {
	return context.WithValue(ctx, fastModeContextKey{}, h)
}

// FastModeFromContext returns the settings that [WithFastMode] stored in ctx. ok is false if there are none.
func FastModeFromContext(ctx context.Context) (h FastModeSettings, ok bool) {
	h, ok = ctx.Value(fastModeContextKey{}).(FastModeSettings)
	return h, ok
}

// HealTimeout returns the timeout for healing a fault: the one that [WithFastMode] stored in ctx, or else the default.
func HealTimeout(ctx context.Context) time.Duration {
	h, _ := FastModeFromContext(ctx)
	return cmp.Or(h.HealWithin, DefaultHealTimeout)
}

// IsFastMode reports whether ctx enables fast mode, in which meters take as few samples as possible; see
// [WithFastMode].
func IsFastMode(ctx context.Context) bool { return ctx.Value(fastModeContextKey{}) != nil }

// WaitForSamples waits for d while a meter collects samples, and returns false if ctx ends first. If ctx comes from
// [WithFastMode], it stops waiting as soon as enough reports true.
func WaitForSamples(ctx context.Context, d time.Duration, enough func() bool) bool {
	if !IsFastMode(ctx) {
		return clock.Sleep(ctx, d)
	}
	const poll = 2 * time.Millisecond
	for began := time.Now(); !enough() && time.Since(began) < d && clock.Sleep(ctx, poll); {
	}
	return ctx.Err() == nil
}
