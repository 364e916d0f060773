package kvserver

import (
	"runtime"
	"sync"
)

// cpusPerNode returns a node's share of the CPUs of a host that it shares with its peers. The Go scheduler spins for
// work on up to GOMAXPROCS CPUs, so a larger share would cost the other nodes more than this node gains.
func cpusPerNode(cpus, peers int) int { return max(1, (cpus+peers-1)/max(1, peers)) }

// procsMu is held while GOMAXPROCS is changed, and while causeGCPause blocks a processor of Go's scheduler.
var procsMu sync.Mutex

// addProcs adds n to GOMAXPROCS; n may be negative. A goroutine that sleeps in the kernel for a fault keeps its P (a
// processor of Go's scheduler) for up to 10 ms, until the runtime notices. An extra P for that goroutine keeps the
// other goroutines from losing one.
func addProcs(n int) {
	if n == 0 {
		return
	}
	procsMu.Lock()
	defer procsMu.Unlock()
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + n)
}
