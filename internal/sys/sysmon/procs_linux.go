package sysmon

import (
	"runtime"
	"sync/atomic"
	"syscall"
)

const (
	spareProcs = 2  // the Ps that remain for goroutines without a reservation
	maxProcs   = 96 // more Ps make each garbage collection slower
)

var reservedProcs, knownProcs atomic.Int64

// ReserveProc raises GOMAXPROCS if necessary, so that the caller can block in system calls without keeping other
// goroutines from running. Only sysmon takes a P from such a goroutine, which takes milliseconds during [Relax]. Call
// [ReleaseProc] afterwards.
func ReserveProc() {
	needed := min(reservedProcs.Add(1)+spareProcs, maxProcs)
	// A change of GOMAXPROCS stops the world, and so waits for a fork, whose child may be waiting for this process.
	if needed <= knownProcs.Load() || !syscall.ForkLock.TryRLock() {
		return
	}
	defer syscall.ForkLock.RUnlock()

	mu.Lock()
	defer mu.Unlock()
	if runtime.GOMAXPROCS(0) < int(needed) {
		runtime.GOMAXPROCS(int(min(needed*3/2, maxProcs)))
	}
	knownProcs.Store(int64(runtime.GOMAXPROCS(0)))
}

// ReleaseProc ends a reservation of [ReserveProc]. GOMAXPROCS keeps its value.
func ReleaseProc() { reservedProcs.Add(-1) }
