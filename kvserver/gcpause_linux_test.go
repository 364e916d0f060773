package kvserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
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
		procs := runtime.GOMAXPROCS(0)
		for range 2 {
			if took, err := causeGCPause(requested); err != nil || took < requested {
				t.Errorf("stopped for %v, %v; want %v or more", took, err, requested)
			}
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
