package cputime

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Process returns the CPU time of all threads of this process.
func Process() time.Duration { return read(unix.CLOCK_PROCESS_CPUTIME_ID) }

func thread() time.Duration { return read(unix.CLOCK_THREAD_CPUTIME_ID) }

// read bypasses the Go scheduler, because the call never blocks.
func read(clock uintptr) time.Duration {
	var ts unix.Timespec
	_, _, _ = unix.RawSyscall(unix.SYS_CLOCK_GETTIME, clock, uintptr(unsafe.Pointer(&ts)), 0) // cannot fail
	return time.Duration(ts.Nano())
}
