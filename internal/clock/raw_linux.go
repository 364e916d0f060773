package clock

import (
	"time"

	"golang.org/x/sys/unix"
)

// readClocks returns simultaneous readings of Go's clock and the raw CLOCK_MONOTONIC. It takes the raw reading between
// two readings of Go's clock. Of five attempts it keeps the one with the shortest gap, because a preemption between the
// readings would skew the whole run.
func readClocks() (time.Time, int64) {
	var best time.Time
	var bestRaw int64
	width := time.Hour
	for range 5 {
		before := time.Now()
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
			continue // cannot happen: the clock exists on every Linux
		}
		if w := time.Since(before); w < width {
			width, best, bestRaw = w, before.Add(w/2), ts.Nano()
		}
	}
	return best, bestRaw
}
