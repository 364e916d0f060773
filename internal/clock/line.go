package clock

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Never is the due time of an event that cannot be scheduled yet, for example while the timeline is paused.
const Never time.Duration = 1 << 61

// A Line is a timeline that maps the times of a plan to clock times. The two are equal until the user pauses the
// timeline at the end of a phase with [Line.Hold]. The phase's end and everything after it are then postponed until
// [Line.Release].
type Line struct {
	clock Clock

	mu         sync.Mutex
	delays     []delay       // the delays that earlier pauses added, in order
	pausedFrom time.Duration // plan time from which events are postponed; [Never] if not paused
	changed    chan struct{} // closed and replaced whenever delays or pausedFrom changes
}

// A delay postpones all plan times at or after from by the given length.
type delay struct{ from, length time.Duration }

// NewTimeline returns the timeline of a plan that starts at the zero of c.
func NewTimeline(c Clock) *Line {
	return &Line{clock: c, pausedFrom: Never, changed: make(chan struct{})}
}

// At returns the clock time at which plan time t is due, or [Never] if the timeline is paused at or before t.
func (l *Line) At(t time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t >= l.pausedFrom {
		return Never
	}
	return l.atLocked(t)
}

// Time converts a time of the plan to a [time.Time] usable with timers of this process.
func (l *Line) Time(t time.Duration) time.Time { return l.clock.Time(l.At(t)) }

func (l *Line) atLocked(t time.Duration) time.Duration {
	sum := t
	for _, d := range l.delays {
		if t >= d.from {
			sum += d.length
		}
	}
	return sum
}

// Now returns the current plan time. While the timeline is paused, the plan time does not advance past the pause.
func (l *Line) Now() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nowLocked()
}

func (l *Line) nowLocked() time.Duration {
	now := l.clock.Now()
	for _, d := range slices.Backward(l.delays) {
		after := l.atLocked(d.from)
		if now >= after {
			return min(now-after+d.from, l.pausedFrom)
		}
		if now >= after-d.length { // the timeline was paused at this clock time
			return d.from
		}
	}
	return min(now, l.pausedFrom)
}

// Hold pauses the timeline: it postpones all plan times from the given future time on, until [Line.Release] is called.
func (l *Line) Hold(from time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pausedFrom = from
	l.notifyChange()
}

// Release resumes a paused timeline and returns the delay that the pause added.
func (l *Line) Release() time.Duration { return l.ReleaseAt(l.clock.Now()) }

// ReleaseAt is like [Line.Release], but resumes the timeline as of the past clock time t.
func (l *Line) ReleaseAt(t time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	from := l.pausedFrom
	if from == Never {
		return 0
	}
	l.pausedFrom = Never
	by := max(t-l.atLocked(from), 0)
	if by > 0 {
		l.delays = append(l.delays, delay{from, by})
	}
	l.notifyChange()
	return by
}

func (l *Line) notifyChange() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// Wait blocks until the clock time that due returns, and then returns true. It returns false if ctx ends first. It
// calls due again whenever the timeline is paused or resumed.
func (l *Line) Wait(ctx context.Context, due func() time.Duration) bool {
	for {
		l.mu.Lock()
		change := l.changed
		l.mu.Unlock()
		d := due() - l.clock.Now()
		if d <= 0 {
			return ctx.Err() == nil
		}
		t := time.NewTimer(d)
		select {
		case <-t.C:
		case <-change:
			t.Stop()
		case <-ctx.Done():
			t.Stop()
			return false
		}
	}
}

// Until returns a context that ends at the clock time that due returns, with the cause [context.DeadlineExceeded]. The
// context's deadline is the due time as currently known.
func (l *Line) Until(ctx context.Context, due func() time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		if l.Wait(ctx, due) {
			cancel(context.DeadlineExceeded)
		}
	}()
	return &dueContext{ctx, l, due}, func() { cancel(nil) }
}

// A dueContext is a context whose deadline follows a due time on a Line.
type dueContext struct {
	context.Context
	line *Line
	due  func() time.Duration
}

func (c *dueContext) Deadline() (time.Time, bool) {
	first, ok := c.Context.Deadline()
	if due := c.due(); due < Never/2 {
		if at := c.line.clock.Time(due); !ok || at.Before(first) {
			return at, true
		}
	}
	return first, ok
}
