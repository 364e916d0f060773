package cputime

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Process returns the CPU time of all threads of this process.
func Process() time.Duration { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) }

func threadCPUTime() time.Duration { return readClock(unix.CLOCK_THREAD_CPUTIME_ID) }

// readClock returns the value of a CPU-time clock. It bypasses the Go scheduler, because the system call never blocks.
func readClock(clock uintptr) time.Duration {
	var ts unix.Timespec
	// clock_gettime cannot fail for a valid clock ID.
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, clock, uintptr(unsafe.Pointer(&ts)), 0)
	return time.Duration(ts.Nano())
}
