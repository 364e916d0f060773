package kvserver

import (
	"runtime"
	"sync"
)

// spareThreads is the number of threads started in advance. It is more than a node uses at once, however many of its
// disk writes block.
const spareThreads = 32

// startThreads makes the runtime create its threads in advance and keep them. When a process has used up its memory,
// the kernel refuses to create a thread, and the Go runtime then crashes.
func startThreads() {
	var all, done sync.WaitGroup
	all.Add(spareThreads)
	for range spareThreads {
		done.Go(func() {
			runtime.LockOSThread() // occupy a thread until every goroutine has its own
			touchSignalStack()
			all.Done()
			all.Wait()
			runtime.UnlockOSThread()
		})
	}
	done.Wait()
}
