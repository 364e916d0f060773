package kvserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestStopTheWorldPausesForRequestedTimeWithAnyGOMAXPROCS runs in a child process, because a process whose pause never
// ends could not report the failure.
func TestStopTheWorldPausesForRequestedTimeWithAnyGOMAXPROCS(t *testing.T) {
	const requested, childEnv = 30 * time.Millisecond, "BROWNOUT_TEST_STOPPED_WORLD"
	if os.Getenv(childEnv) != "" {
		debug.SetGCPercent(-1) // No collection is due.
		procs := runtime.GOMAXPROCS(0)
		var before, stats runtime.MemStats
		runtime.ReadMemStats(&before)
		gcCPUBefore, begun := runtimeMetrics().GCCPUNS, time.Now()
		for range 2 {
			if took, err := causeGCPause(requested); err != nil || took < requested {
				t.Errorf("stopped for %v, %v; want %v or more", took, err, requested)
			}
		}

		// Ask the runtime how long it paused: under the race detector, it can preempt the held P.
		gcCPU := time.Duration(runtimeMetrics().GCCPUNS - gcCPUBefore)
		runtime.ReadMemStats(&stats)
		unpaused := time.Since(begun) - time.Duration(stats.PauseTotalNs-before.PauseTotalNs)
		if gcCPU > unpaused*time.Duration(max(procs, 2)) {
			t.Errorf("GC CPU time %v, although the world ran for only %v", gcCPU, unpaused)
		}

		if stats.NumForcedGC != 2 {
			t.Errorf("two pauses took %d collections", stats.NumForcedGC)
		}

		for runtime.GOMAXPROCS(0) != procs { // The parent's timeout ends a wait in vain.
			time.Sleep(time.Millisecond)
		}
		return
	}
	for _, procs := range []int{1, 2, 8} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		cmd := exec.CommandContext(ctx, os.Args[0], "-test.run", "^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), childEnv+"=1", fmt.Sprint("GOMAXPROCS=", procs))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("with GOMAXPROCS %d: %v\n%s", procs, err, out)
		}
	}
}

// A deadlock here also stops the test's own timer, so go test has to kill the process.
func TestPauseEndsAlthoughSomethingElseStopsTheWorld(t *testing.T) {
	var done atomic.Bool
	var other sync.WaitGroup
	other.Go(func() {
		for !done.Load() {
			runtime.ReadMemStats(new(runtime.MemStats))
			runtime.Gosched()
		}
	})

	for range 30 {
		took, err := causeGCPause(time.Millisecond)
		if took < time.Millisecond && !errors.Is(err, errCollectionLate) {
			t.Errorf("paused for %v: %v", took, err)
		}
	}
	done.Store(true)
	other.Wait()
}

func TestCollectionIsDueNearTheEarliestTrigger(t *testing.T) {
	for _, tt := range []struct {
		name string
		heap heapSizes
		want bool
	}{
		{"just below", heapSizes{live: 10e6, objects: 15.9e6, goal: 20e6}, false},
		{"just above", heapSizes{live: 10e6, objects: 16e6, goal: 20e6}, true},
		{"GOGC=1", heapSizes{live: 10e6, objects: 10e6, goal: 10.1e6}, true},
	} {
		if got := tt.heap.isCollectionDue(); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
