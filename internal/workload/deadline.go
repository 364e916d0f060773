package workload

import (
	"context"
	"sync/atomic"
	"time"
)

// A deadlineContext is the context of one operation. It starts a timer only when a client calls Done or Err, because
// most requests rely on their socket's deadline and end with a reply.
type deadline struct {
	at    time.Time
	timed atomic.Pointer[timedContext]

	audit *audit   // set for a scheduled write or an audit read
	write *attempt // set for a scheduled write; used by [BeforeSend]
}

type timedContext struct {
	context.Context
	cancel context.CancelFunc
}

// Cancellable reports whether ctx can end before its deadline. If not, a socket deadline suffices to honour it.
func Cancellable(ctx context.Context) bool {
	_, plain := ctx.(*deadline)
	return !plain && ctx.Done() != nil
}

func (d *deadline) Deadline() (time.Time, bool) { return d.at, true }
func (d *deadline) Done() <-chan struct{}       { return d.start().Done() }
func (d *deadline) Err() error                  { return d.start().Err() }

// Value lets derived contexts attach to the timer without a goroutine.
func (d *deadline) Value(key any) any {
	if t := d.timed.Load(); t != nil {
		return t.Value(key)
	}
	return nil
}

func (d *deadline) start() context.Context {
	if d.timed.Load() == nil {
		ctx, cancel := context.WithDeadline(context.Background(), d.at)
		if !d.timed.CompareAndSwap(nil, &timedContext{ctx, cancel}) {
			cancel()
		}
	}
	return d.timed.Load()
}

// stop releases the timer, if there is one.
func (d *deadline) stop() {
	if t := d.timed.Load(); t != nil {
		t.cancel()
	}
}
