package kvserver

import (
	"time"

	"golang.org/x/sys/unix"
)

// readKernelClocks reads the clocks that a time namespace may shift.
func readKernelClocks() (monotonic, boottime int64) {
	var m, b unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &m) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &b) != nil {
		return 0, 0
	}
	return m.Nano(), b.Nano()
}

// processCPUTime returns the CPU time that the process has used.
func processCPUTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t) // t stays zero if the call fails
	return time.Duration(t.Nano())
}
