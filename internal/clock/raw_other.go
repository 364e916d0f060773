//go:build !linux

package clock

import "time"

var start = time.Now()

// readClocks returns the current time and the nanoseconds since this process started. No clock is shared between
// processes here, because other platforms only judge finished runs and never read a run's clock.
func readClocks() (time.Time, int64) {
	now := time.Now()
	return now, int64(now.Sub(start))
}
