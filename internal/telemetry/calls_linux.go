package telemetry

import (
	"os"
	"sync"
)

// dependsOnFD marks system calls, such as read, whose metric depends on whether the descriptor is a file or a socket.
const dependsOnFD = "?"

// canReadThreadSyscalls reports whether the kernel exposes the system call that a thread waits in, and the call numbers
// of this architecture are known.
var canReadThreadSyscalls = sync.OnceValue(func() bool {
	_, err := os.ReadFile("/proc/self/syscall")
	return err == nil && len(calls) > 0
})

// indexBySyscall inverts lists of system call numbers by metric into a map from number to metric.
func indexBySyscall(lists map[string][]int) map[int]string {
	all := map[int]string{}
	for what, nrs := range lists {
		for _, nr := range nrs {
			all[nr] = what
		}
	}
	return all
}
