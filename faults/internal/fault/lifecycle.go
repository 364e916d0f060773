package fault

import (
	"context"
	"errors"
	"time"
)

// These timeouts and intervals are shared by the code that schedules, injects and measures faults.
const (
	BaselineTimeout    = 5 * time.Second  // the timeout for measuring a meter's baseline
	DefaultHealTimeout = 30 * time.Second // the default timeout for healing a fault
	// the timeout for verifying a heal; a former Redis leader needs 10 s to rejoin
	VerifyTimeout = 15 * time.Second
	// the longest time that a meter waits to see whether a healed periodic fault recurs
	RecurrenceTimeout = 5 * time.Second
	// the interval between two checks that a fault is still active; see [UndoDetector]
	WatchInterval = 50 * time.Millisecond
	MaxWatchGap   = 3 * WatchInterval // a longer gap between two of those checks means that the fault was inactive
)

// A FinalError means that a meter can take no further measurements, so the caller must not retry.
type FinalError struct{ error }

// NewFinalError wraps err in a [FinalError].
func NewFinalError(err error) error { return &FinalError{err} }

func (e *FinalError) Unwrap() error { return e.error }

// An UndoDetector checks at any time, from kernel state, whether a fault is still active or has been reverted. A meter
// implements it if its probe is too intrusive to repeat, so that a fault that is reverted after the measurement does
// not count as verified. An injection implements it if it depends on helper processes, which may exit or be starved.
type UndoDetector interface {
	// Undone returns why the fault is no longer active at intensity d. It returns "" if the fault is active or its
	// state is unknown. One goroutine calls it, concurrently with Measure and the injection's methods.
	Undone(ctx context.Context, d Dose) string
}

// A CPUUsageWatcher is a meter that infers from CPU usage that its fault is no longer active. That is weaker evidence
// than an [UndoDetector]'s, because a busy host changes CPU usage too.
type CPUUsageWatcher interface {
	// WrongCPUUsage returns why the recent usage contradicts the fault at intensity d, or "". The goroutine that calls
	// [UndoDetector.Undone] calls it.
	WrongCPUUsage(d Dose) string
}

// A RecurringMeter is the meter of a periodic fault. A single check after the heal is not enough for such a fault,
// because the check may fall between two occurrences.
type RecurringMeter interface {
	// Relapse watches for one period of the fault, or until ctx ends. It returns a description if the healed fault
	// recurred, and "" otherwise.
	Relapse(ctx context.Context) string
}

// HealAfterError heals an injection that failed halfway, even if ctx has ended, and returns err joined with the heal's
// error.
func HealAfterError(ctx context.Context, err error, inj Injection) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), DefaultHealTimeout)
	defer cancel()
	return errors.Join(err, inj.Heal(ctx))
}
