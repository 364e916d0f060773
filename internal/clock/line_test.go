package clock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Pausing the timeline at the end of a phase must postpone that end and everything after it, and leave earlier times
// unchanged.
func TestPausingTimelinePostponesOnlyLaterEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const s = time.Second
		l := NewTimeline(NewWithZero(MonotonicNow()))
		check := func(what string, got, want time.Duration) {
			t.Helper()
			if got = got.Round(time.Millisecond); got != want.Round(time.Millisecond) {
				t.Errorf("%s = %v, want %v", what, got, want)
			}
		}
		began := time.Now()
		phaseCtx, cancel := l.Until(t.Context(), func() time.Duration { return l.At(3 * s) })
		defer cancel()
		time.Sleep(s)
		l.Hold(3 * s)
		check("what comes before the end of the phase", l.At(3*s-1), 3*s)
		check("the end of the phase", l.At(3*s), Never)
		if at, ok := phaseCtx.Deadline(); ok {
			t.Errorf("what ends with the phase has the deadline %v", at)
		}
		time.Sleep(4 * s)
		check("the plan's time while it is held", l.Now(), 3*s)
		if phaseCtx.Err() != nil {
			t.Error("what ends with the phase ended while that was held")
		}
		check("the delay", l.Release(), 2*s)
		synctest.Wait()
		if !errors.Is(context.Cause(phaseCtx), context.DeadlineExceeded) {
			t.Errorf("what ends with the phase did not end with it: %v", context.Cause(phaseCtx))
		}
		check("the plan's time after it", l.Now(), 3*s)
		check("what is due in the phase", l.At(2*s), 2*s)
		check("what is due after the phase", l.At(4*s), 6*s)
		if !l.Wait(t.Context(), func() time.Duration { return l.At(4 * s) }) {
			t.Error("what is due later did not come")
		}
		check("when that came", time.Since(began), 6*s)

		// If the timeline is resumed before the phase's end, the phase ends as planned.
		l.Hold(8 * s)
		time.Sleep(s)
		check("the delay of a phase that was let go in time", l.Release(), 0)
		check("what is due after it", l.At(9*s), 11*s)

		l.Hold(8 * s)
		time.Sleep(5 * s)
		check("a second delay", l.Release(), 2*s)
		check("what is due after both", l.At(9*s), 13*s)
		for clock, plan := range map[time.Duration]time.Duration{2 * s: 2 * s, 4 * s: 3 * s, 6 * s: 4 * s, 11 * s: 8 * s, 13 * s: 9 * s} {
			moved := &Line{clock: l.clock, delays: l.delays, pausedFrom: Never}
			moved.clock.offset -= l.clock.Now() - clock
			check("the plan's time at "+clock.String(), moved.nowLocked(), plan)
		}
	})
}
