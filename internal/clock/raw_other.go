//go:build !linux

package clock

import "time"

var start = time.Now()

// readClocks returns the current time and the nanoseconds since this process started. Processes share no clock on
// platforms other than Linux, because there brownout only judges finished runs and never reads a run's clock.
func readClocks() (time.Time, int64) {
	now := time.Now()
	return now, int64(now.Sub(start))
}
