package fault

import "context"

// An ArmedTrigger is a trigger that is installed on one node. It waits there for the event at which a fault is
// injected.
type ArmedTrigger interface {
	// Release disarms the trigger. If the trigger has blocked the node at the event, the node continues.
	Release(ctx context.Context)

	// Similar describes the observed events that came closest to the requested event, best match first. Call it after
	// Release.
	Similar(ctx context.Context) []string
}

type (
	triggeredContextKey struct{}
	releaseContextKey   struct{}
)

// WithTrigger returns the context for [Meter.Baseline] of a fault that has a trigger, that is, a fault that waits for
// an event.
func WithTrigger(ctx context.Context) context.Context {
	return context.WithValue(ctx, triggeredContextKey{}, true)
}

// HasTrigger reports whether ctx is from [WithTrigger]. Nodes may then be down, since the event can be part of their
// startup.
func HasTrigger(ctx context.Context) bool { return ctx.Value(triggeredContextKey{}) != nil }

// WithRelease returns the context for an injection that runs while a trigger blocks a node. [UnblockNode] calls release
// to unblock the node. The function release must not block.
func WithRelease(ctx context.Context, release func()) context.Context {
	return context.WithValue(ctx, releaseContextKey{}, release)
}

// UnblockNode unblocks the node that a trigger has blocked, if there is one. A provider calls it as soon as its fault
// is active, if the rest of its Inject method would otherwise wait for the blocked thread.
func UnblockNode(ctx context.Context) {
	if release, ok := ctx.Value(releaseContextKey{}).(func()); ok {
		release()
	}
}

// A NoEventError means that the event of a trigger cannot occur.
type NoEventError struct {
	Why     string
	Similar []string
}

func (e *NoEventError) Error() string { return e.Why }
