package fault

import "context"

// An Armed trigger waits for an event on one node.
type Armed interface {
	// Release disarms the trigger, and lets the node continue if the event holds it.
	Release(ctx context.Context)

	// Similar describes the events that were closest to the requested one, best first. Call it after Release.
	Similar(ctx context.Context) []string
}

type (
	triggeredKey struct{}
	releaseKey   struct{}
)

// WithTrigger marks the context of a baseline for a fault that waits for an event.
func WithTrigger(ctx context.Context) context.Context {
	return context.WithValue(ctx, triggeredKey{}, true)
}

// Triggered reports whether ctx is from [WithTrigger]. Nodes may then be down, since the event can be in their start.
func Triggered(ctx context.Context) bool { return ctx.Value(triggeredKey{}) != nil }

// WithRelease returns the context of an injection during which a trigger holds a node. release must not block.
func WithRelease(ctx context.Context, release func()) context.Context {
	return context.WithValue(ctx, releaseKey{}, release)
}

// InPlace releases the node that a trigger holds, if any. A provider calls it if its fault is in place, but its
// injection would wait for the held thread.
func InPlace(ctx context.Context) {
	if release, ok := ctx.Value(releaseKey{}).(func()); ok {
		release()
	}
}

// A NoEventError means that the event of a trigger cannot occur.
type NoEventError struct {
	Why     string
	Similar []string
}

func (e *NoEventError) Error() string { return e.Why }
