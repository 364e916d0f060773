package fault

import (
	"cmp"
	"context"
	"time"
)

type hurryKey struct{}

// A Hurry holds the settings of a hurried run, which is a run that does not measure latency. Its meters verify the same
// facts as usual, but take only the minimum of samples before and after a fault.
type Hurry struct {
	HealWithin   time.Duration         // timeout of a heal; 0 for the default
	AwaitServing func(context.Context) // blocks until the store serves its clients, or a timeout expires
}

// WithHurry returns a context that marks its faults as part of a hurried run with the settings h.
func WithHurry(ctx context.Context, h Hurry) context.Context {
	return context.WithValue(ctx, hurryKey{}, h)
}

// HurryOf returns the settings that [WithHurry] stored in ctx. ok is false if the run is not hurried.
func HurryOf(ctx context.Context) (h Hurry, ok bool) {
	h, ok = ctx.Value(hurryKey{}).(Hurry)
	return h, ok
}

// HealTimeout returns the timeout of a heal.
func HealTimeout(ctx context.Context) time.Duration {
	h, _ := HurryOf(ctx)
	return cmp.Or(h.HealWithin, HealWithin)
}

// Hurried reports whether ctx belongs to a hurried run; see [Hurry].
func Hurried(ctx context.Context) bool { return ctx.Value(hurryKey{}) != nil }

// Observe waits for d like [Sleep]. In a hurried run, it returns early as soon as enough reports true.
func Observe(ctx context.Context, d time.Duration, enough func() bool) bool {
	if !Hurried(ctx) {
		return Sleep(ctx, d)
	}
	const poll = 2 * time.Millisecond
	for began := time.Now(); !enough() && time.Since(began) < d && Sleep(ctx, poll); {
	}
	return ctx.Err() == nil
}
