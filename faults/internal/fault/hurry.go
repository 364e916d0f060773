package fault

import (
	"cmp"
	"context"
	"time"
)

type fastModeContextKey struct{}

// A HurrySettings holds the settings of a run in fast mode. Fast mode saves time in runs that do not measure latency:
// meters verify the same facts as usual, but take as few samples as possible before and after a fault.
type HurrySettings struct {
	HealWithin   time.Duration         // the timeout for healing a fault; 0 selects the default
	AwaitServing func(context.Context) // blocks until the store serves its clients, or a timeout expires
}

// WithHurry returns a context that enables fast mode with the settings h. Meters that get this context take as few
// samples as possible; see [HurrySettings].
func WithHurry(ctx context.Context, h HurrySettings) context.Context {
	return context.WithValue(ctx, fastModeContextKey{}, h)
}

// HurryFromContext returns the settings that [WithHurry] stored in ctx. ok is false if there are none.
func HurryFromContext(ctx context.Context) (h HurrySettings, ok bool) {
	h, ok = ctx.Value(fastModeContextKey{}).(HurrySettings)
	return h, ok
}

// HealTimeout returns the timeout for healing a fault: the one that [WithHurry] stored in ctx, or else the default.
func HealTimeout(ctx context.Context) time.Duration {
	h, _ := HurryFromContext(ctx)
	return cmp.Or(h.HealWithin, DefaultHealTimeout)
}

// IsHurried reports whether ctx enables fast mode, in which meters take as few samples as possible; see [WithHurry].
func IsHurried(ctx context.Context) bool { return ctx.Value(fastModeContextKey{}) != nil }

// WaitForSamples waits for d while a meter collects samples, and returns false if ctx ends first. If ctx comes from
// [WithHurry], it stops waiting as soon as enough reports true.
func WaitForSamples(ctx context.Context, d time.Duration, enough func() bool) bool {
	if !IsHurried(ctx) {
		return Sleep(ctx, d)
	}
	const poll = 2 * time.Millisecond
	for began := time.Now(); !enough() && time.Since(began) < d && Sleep(ctx, poll); {
	}
	return ctx.Err() == nil
}
