package fault

import (
	"context"
	"time"

	"brownout/internal/clock"
)

// maxEndMargin is the scheduling jitter within which a repetition counts as due at its fault's end.
const maxEndMargin = 20 * time.Millisecond

// endMargin returns for how long before its end a fault that repeats at interval begins no repetition.
func endMargin(interval time.Duration) time.Duration { return min(maxEndMargin, interval/4) }

// A plannedEnd is the plan time at which a fault will be healed. Its timeline can still postpone it.
type plannedEnd struct {
	timeline *clock.Line
	at       time.Duration
}

type plannedEndContextKey struct{}

// WithPlannedEnd returns the context for the injection of a fault that ends at the plan time at.
func WithPlannedEnd(ctx context.Context, timeline *clock.Line, at time.Duration) context.Context {
	return context.WithValue(ctx, plannedEndContextKey{}, plannedEnd{timeline, at})
}

// IsEnding reports whether a fault that repeats at interval is too close to its planned end for another repetition.
func IsEnding(ctx context.Context, interval time.Duration) bool {
	end, ok := ctx.Value(plannedEndContextKey{}).(plannedEnd)
	return ok && time.Until(end.timeline.Time(end.at)) <= endMargin(interval)
}

// AwaitRepetition waits for the next repetition of a periodic fault, and returns false if ctx ends first. A repetition
// that is due at the fault's end would race with the heal, so it waits until the heal ends ctx or is postponed.
func AwaitRepetition(ctx context.Context, due time.Time, interval time.Duration) bool {
	isActive := clock.Sleep(ctx, time.Until(due))
	for isActive && IsEnding(ctx, interval) {
		isActive = clock.Sleep(ctx, maxEndMargin)
	}
	return isActive
}

// OnEnding calls f once [IsEnding] holds. It serves faults whose repetitions another process begins. stop prevents the
// call, or waits for its end.
func OnEnding(ctx context.Context, interval time.Duration, f func(context.Context)) (stop func()) {
	end, ok := ctx.Value(plannedEndContextKey{}).(plannedEnd)
	if !ok {
		return func() {}
	}

	ctx = context.WithoutCancel(ctx)
	waitCtx, cancelWait := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if end.timeline.Wait(waitCtx, func() time.Duration { return end.timeline.At(end.at) - endMargin(interval) }) {
			applyCtx, cancel := context.WithTimeout(ctx, ApplyTimeout)
			defer cancel()
			f(applyCtx)
		}
	}()

	return func() {
		cancelWait()
		<-done
	}
}
