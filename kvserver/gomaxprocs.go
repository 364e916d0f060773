package kvserver

import (
	"runtime"
	"sync"
)

// cpusPerNode returns a node's share of the CPUs of a host that it shares with its peers. The Go scheduler spins for
// work on every CPU that it believes it has, which costs the other nodes more than it gains.
func cpusPerNode(cpus, peers int) int { return max(1, (cpus+peers-1)/max(1, peers)) }

// procsMu is held while GOMAXPROCS is changed, and while stopTheWorld holds a P.
var procsMu sync.Mutex

// addProcs adds n to GOMAXPROCS; n may be negative. A goroutine that sleeps in the kernel for a fault keeps its P for
// up to 10 ms, until the runtime notices. With an extra P for that goroutine, the others lose none.
func addProcs(n int) {
	if n == 0 {
		return
	}
	procsMu.Lock()
	defer procsMu.Unlock()
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + n)
}
