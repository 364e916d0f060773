package stages

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// monotonicNS reads CLOCK_MONOTONIC, which is Go's monotonic clock.
func monotonicNS() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic(fmt.Sprintf("stages: clock_gettime: %v", err)) // POSIX requires this clock, so the call cannot fail
	}
	return t.Nano()
}

// timeNamespaceOffset returns the offset in nanoseconds that this process's time namespace adds to the host's monotonic
// clock (see time_namespaces(7)).
func timeNamespaceOffset() (int64, error) {
	b, err := os.ReadFile("/proc/self/timens_offsets")
	if err != nil { // kernels before 5.6 have no time namespaces
		return 0, nil
	}
	for line := range strings.Lines(string(b)) {
		var clock string
		var s, ns int64
		if n, _ := fmt.Sscan(line, &clock, &s, &ns); n == 3 && clock == "monotonic" {
			return s*1e9 + ns, nil
		}
	}
	return 0, fmt.Errorf("/proc/self/timens_offsets has no monotonic clock: %q", b)
}
