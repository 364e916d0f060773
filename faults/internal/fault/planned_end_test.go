package fault

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"brownout/internal/clock"
)

func TestPeriodicFaultBeginsNoRepetitionAtItsEnd(t *testing.T) {
	const ms, healDelay = time.Millisecond, 50 * time.Millisecond
	for _, tt := range []struct {
		name                     string
		every, length, postponed time.Duration
		want                     int
	}{
		{"due at the end", 500 * ms, 4000 * ms, 0, 8},
		{"due within the margin", 500 * ms, 4020 * ms, 0, 8},
		{"due before the margin", 500 * ms, 4021 * ms, 0, 9},
		{"a short interval has a short margin", 4 * ms, 40 * ms, 0, 10},
		{"the end is postponed", 500 * ms, 4000 * ms, 1000 * ms, 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			timeline := clock.NewTimeline(clock.StartNow())
			ctx := WithPlannedEnd(t.Context(), timeline, tt.length)
			ctx, cancel := context.WithTimeout(ctx, tt.length+tt.postponed+healDelay)
			defer cancel()

			began := time.Now()
			var endingAt time.Duration
			stop := OnEnding(ctx, tt.every, func(context.Context) { endingAt = time.Since(began).Round(ms) })
			timeline.Hold(tt.length)
			timeline.ReleaseAt(tt.length + tt.postponed)

			count := 1
			for AwaitRepetition(ctx, time.Now().Add(tt.every), tt.every) {
				count++
			}
			stop()

			wantEnding := tt.length + tt.postponed - min(20*ms, tt.every/4)
			if count != tt.want || endingAt != wantEnding {
				t.Errorf("%s: %d repetitions, ending at %v; want %d, %v", tt.name, count, endingAt, tt.want, wantEnding)
			}
		})
	}
}
