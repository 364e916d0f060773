// Package cputime attributes the CPU time of one Go process to its activities.
package cputime

import (
	"runtime"
	"sync/atomic"
	"time"
)

// An Accumulator adds up the CPU time of one activity. It is safe for concurrent use. The zero value is ready for use,
// and a nil Accumulator counts nothing.
type Accumulator struct{ ns atomic.Int64 }

// Do calls f and adds the CPU time that the calling thread used meanwhile. That costs two system calls, so pass a batch
// of work. f may make system calls, but should not wait for other goroutines, because it is locked to its thread.
func (a *Accumulator) Do(f func()) {
	if a == nil {
		f()
		return
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := threadCPUTime()
	f()
	a.Add(threadCPUTime() - began)
}

// Add adds CPU time that the caller measured.
func (a *Accumulator) Add(d time.Duration) {
	if a != nil {
		a.ns.Add(int64(d))
	}
}

// Total returns the CPU time so far.
func (a *Accumulator) Total() time.Duration {
	if a == nil {
		return 0
	}
	return time.Duration(a.ns.Load())
}
