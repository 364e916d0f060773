package fault

import "golang.org/x/sys/unix"

// Monotonic returns the time of CLOCK_MONOTONIC in nanoseconds.
func Monotonic() int64 { return readKernelClock(unix.CLOCK_MONOTONIC) }

// Boottime returns the time of CLOCK_BOOTTIME in nanoseconds.
func Boottime() int64 { return readKernelClock(unix.CLOCK_BOOTTIME) }

func readKernelClock(id int32) int64 {
	var ts unix.Timespec
	_ = unix.ClockGettime(id, &ts) // cannot fail for these clock ids
	return ts.Nano()
}
