package workload

import (
	"context"
	"sync/atomic"
	"time"
)

// A deadlineContext is the context of one operation. It starts a timer only when a client calls Done or Err, because
// most requests rely on their socket's deadline and end with a reply.
type deadlineContext struct {
	deadline time.Time
	timerCtx atomic.Pointer[timedContext]

	audit *lossAudit // set for a scheduled write, and for the audit read that precedes it
	write *attempt   // set for a scheduled write; used by [BeforeSend]
}

// A timedContext is a context with a running deadline timer, together with its cancel function.
type timedContext struct {
	context.Context
	cancel context.CancelFunc
}

// Cancellable reports whether ctx can end before its deadline. If it cannot, a client only needs to set a deadline on
// its socket.
func Cancellable(ctx context.Context) bool {
	_, deadlineOnly := ctx.(*deadlineContext)
	return !deadlineOnly && ctx.Done() != nil
}

func (d *deadlineContext) Deadline() (time.Time, bool) { return d.deadline, true }
func (d *deadlineContext) Done() <-chan struct{}       { return d.startTimer().Done() }
func (d *deadlineContext) Err() error                  { return d.startTimer().Err() }

// Value forwards to the timer's context, so that derived contexts can attach to the timer without a goroutine.
func (d *deadlineContext) Value(key any) any {
	if t := d.timerCtx.Load(); t != nil {
		return t.Value(key)
	}
	return nil
}

// startTimer starts the deadline timer unless it is already running, and returns the context that the timer cancels.
func (d *deadlineContext) startTimer() context.Context {
	if d.timerCtx.Load() == nil {
		ctx, cancel := context.WithDeadline(context.Background(), d.deadline)
		if !d.timerCtx.CompareAndSwap(nil, &timedContext{ctx, cancel}) {
			cancel()
		}
	}
	return d.timerCtx.Load()
}

// stop releases the timer, if there is one.
func (d *deadlineContext) stop() {
	if t := d.timerCtx.Load(); t != nil {
		t.cancel()
	}
}
