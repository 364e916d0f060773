package kvserver

import (
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// causeGCPause causes a real stop-the-world GC pause of length d. It returns the time from the start of the collection
// until the pause ended.
//
// One thread holds its P (a processor of Go's scheduler) in a raw nanosleep: the scheduler does not know that the
// thread is in the kernel, and cannot preempt it because its signals are blocked. Another goroutine starts a
// collection, whose sweep termination must stop every P and so waits for the held one. The runtime reports the wait as
// a GC pause (/sched/pauses/total/gc:seconds, GODEBUG=gctrace=1).
func causeGCPause(d time.Duration) (time.Duration, error) {
	// Allow only one pause at a time. The lock also blocks changes of GOMAXPROCS. Such a change stops the world too,
	// which must not happen between blocking the P (a scheduler processor) and starting the collection.
	procsMu.Lock()
	defer procsMu.Unlock()
	if borrowSecondProc() {
		defer returnProc.Reset(procReturnDelay)
	}

	const maxAttempts = 100
	for range maxAttempts {
		if took, err := stopTheWorld(d); !errors.Is(err, errCollectionLate) {
			return took, err
		}
	}
	return 0, fmt.Errorf("%w in %d attempts", errCollectionLate, maxAttempts)
}

// procReturnDelay is how long a node keeps its second P after a pause. Lowering GOMAXPROCS while the node serves the
// pause's backlog stalls it for another 15 to 20 ms.
const procReturnDelay = 100 * time.Millisecond

// returnProc gives back the P that [borrowSecondProc] has added. procsMu guards it.
var returnProc *time.Timer

// borrowSecondProc makes sure that there is a P to start the collection while another is blocked. It reports whether
// the caller must start returnProc. The caller holds procsMu.
func borrowSecondProc() bool {
	if isStillBorrowed := returnProc != nil && returnProc.Stop(); isStillBorrowed {
		return true
	}
	if runtime.GOMAXPROCS(0) > 1 {
		return false
	}

	runtime.GOMAXPROCS(2)
	returnProc = time.AfterFunc(math.MaxInt64, func() { addProcs(-1) })
	return true
}

var errCollectionLate = errors.New("the collection did not start in time")

// maxIdleNaps bounds the wait for the collection to a few milliseconds. If something else stops the world first, such
// as a heap profile, the collection cannot start until the P is released.
const maxIdleNaps = 100

// stopTheWorld is one attempt of [causeGCPause].
func stopTheWorld(d time.Duration) (time.Duration, error) {
	// A collection in progress would wait for the blocked P in one of its concurrent phases, without stopping the
	// world. So finish it first, but only then: requests wait for that collection too, on top of the pause.
	if readHeapSizes().isCollectionDue() {
		runtime.GC()
	}

	var held atomic.Bool
	var until atomic.Int64 // end of the pause in ns of CLOCK_MONOTONIC; 0 until the collection starts
	ended := make(chan int64, 1)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var old uint64
		all := ^uint64(0) // block all signals; other threads can handle the process's signals
		const setMask = 2 // SIG_SETMASK
		unix.RawSyscall6(unix.SYS_RT_SIGPROCMASK, setMask, uintptr(unsafe.Pointer(&all)),
			uintptr(unsafe.Pointer(&old)), 8, 0, 0)
		held.Store(true) // from here to the end of the loop there is no preemption point
		var now, nap unix.Timespec
		for naps := 0; ; naps++ {
			if naps == maxIdleNaps {
				until.CompareAndSwap(0, 1) // a time in the past
			}
			unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_MONOTONIC, uintptr(unsafe.Pointer(&now)), 0)
			nap.Sec = 0
			nap.Nsec = 20_000
			if end := until.Load(); end != 0 {
				left := end - (int64(now.Sec)*1e9 + int64(now.Nsec))
				if left <= 0 {
					break
				}
				nap = unix.Timespec{Sec: left / 1e9, Nsec: left % 1e9}
			}
			unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&nap)), 0, 0)
		}
		unix.RawSyscall6(unix.SYS_RT_SIGPROCMASK, setMask, uintptr(unsafe.Pointer(&old)), 0, 8, 0, 0)
		ended <- int64(now.Sec)*1e9 + int64(now.Nsec)
	}()
	for !held.Load() {
		runtime.Gosched()
	}
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		until.Store(1)
		return 0, os.NewSyscallError("clock_gettime", err)
	}
	start := now.Nano()
	if !until.CompareAndSwap(0, start+int64(d)) { // the pause is measured from here
		return 0, errCollectionLate
	}
	runtime.GC()
	return time.Duration(<-ended - start), nil
}

// heapSizes holds the sizes in bytes from which the runtime decides when to collect.
type heapSizes struct {
	live    float64 // what the last collection marked
	objects float64 // the current objects, including dead ones that are not yet swept
	goal    float64 // the size at which the next collection should end
}

func readHeapSizes() heapSizes {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/goal:bytes"},
	}
	metrics.Read(samples)
	return heapSizes{
		live:    float64(samples[0].Value.Uint64()),
		objects: float64(samples[1].Value.Uint64()),
		goal:    float64(samples[2].Value.Uint64()),
	}
}

// isCollectionDue reports whether a collection may be in progress or about to start.
func (h heapSizes) isCollectionDue() bool {
	const (
		minTriggerShare = 0.7     // The runtime starts none before the heap has grown this far towards its goal.
		uncountedBytes  = 1 << 20 // The metrics lack the objects in the spans that the Ps are still filling.
	)
	earliestTrigger := h.live + minTriggerShare*(h.goal-h.live)
	return h.objects+uncountedBytes >= earliestTrigger
}
