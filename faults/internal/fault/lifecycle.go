package fault

import (
	"context"
	"errors"
	"time"
)

// Bounds of a fault's life that its mechanism and its meter keep as well.
const (
	BaseWithin    = 5 * time.Second       // for a meter's baseline
	HealWithin    = 30 * time.Second      // to take it away
	VerifyWithin  = 15 * time.Second      // to see that it is gone: Redis takes back a node that led after some 10 s
	RelapseWithin = 5 * time.Second       // in which a fault could come again
	StandEvery    = 50 * time.Millisecond // between two calls of [Stander.Undone]
	TakeGap       = 3 * StandEvery        // beyond which it was not called: the fault was not in force
)

// An OverError ends a meter: it will never see more.
type OverError struct{ error }

// Final makes an error one that ends a meter.
func Final(err error) error { return &OverError{err} }

func (e *OverError) Unwrap() error { return e.error }

// Sleep waits, or returns false if ctx ends before.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// A Stander is a meter that can tell at any moment whether its fault is still in
// force, by what the kernel says of the place. Meters that look for the dose
// once, since their probe disturbs the node, have it: what is undone after that
// must not pass. An injection has it that needs processes of its own: they may end,
// or get less than they did.
type Stander interface {
	// Undone says why the fault is no longer in force with the dose d, "" if it
	// is or if that is not known. It is called by one goroutine, beside Measure and
	// the injection's methods.
	Undone(ctx context.Context, d Dose) string
}

// A Patient is the meter of a fault that comes again and again: one look after the
// heal may be between two turns.
type Patient interface {
	// Relapse observes for a turn, or until ctx ends, and says what came again; "" for nothing.
	Relapse(ctx context.Context) string
}

// Abort heals an injection that failed halfway, even if ctx has ended, and returns err joined with the heal's error.
func Abort(ctx context.Context, err error, inj Injection) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), HealWithin)
	defer cancel()
	return errors.Join(err, inj.Heal(ctx))
}
