package fault

import (
	"context"
	"sync/atomic"
	"time"
)

// A Request marks a fault that a user adds at run time. The user waits for its injection, so its baseline should be
// short. It may be removed at any moment.
type Request struct{ removedAt atomic.Pointer[time.Time] }

type requestContextKey struct{}

// WithRequest returns the context for the meter of a requested fault. If r is nil, the fault counts as planned.
func WithRequest(ctx context.Context, r *Request) context.Context {
	return context.WithValue(ctx, requestContextKey{}, r)
}

func requestOf(ctx context.Context) *Request {
	r, _ := ctx.Value(requestContextKey{}).(*Request)
	return r
}

// IsOnRequest reports whether ctx belongs to a fault that was added at run time.
func IsOnRequest(ctx context.Context) bool { return requestOf(ctx) != nil }

// MarkRemoved records that the user removes the requested fault of ctx now. Call it before the heal.
func MarkRemoved(ctx context.Context) {
	if r := requestOf(ctx); r != nil {
		r.removedAt.CompareAndSwap(nil, new(time.Now()))
	}
}

// WasRemoved reports whether the user has removed the requested fault of ctx.
func WasRemoved(ctx context.Context) bool {
	r := requestOf(ctx)
	return r != nil && r.removedAt.Load() != nil
}

// MeasurementEnd returns when the fault of ctx was removed, or else the current time. On a busy host, a meter may wake
// up only after the heal.
func MeasurementEnd(ctx context.Context) time.Time {
	now := time.Now()
	if WasRemoved(ctx) {
		return *requestOf(ctx).removedAt.Load()
	}
	return now
}
