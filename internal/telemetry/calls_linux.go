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
	return err == nil && len(metricBySyscall) > 0
})

// indexBySyscall takes a list of system call numbers for each metric, and returns a map from each number to its metric.
func indexBySyscall(lists map[string][]int) map[int]string {
	all := map[int]string{}
	for what, nrs := range lists {
		for _, nr := range nrs {
			all[nr] = what
		}
	}
	return all
}
