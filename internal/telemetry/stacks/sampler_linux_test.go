package stacks

import (
	"context"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"brownout/internal/clock"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// threadCPUTime returns the CPU time of this thread. On a busy host, wall time would be a poor measure of the work
// done.
func threadCPUTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

//go:noinline
func burn(d time.Duration) (n uint32) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for until := threadCPUTime() + d; threadCPUTime() < until; {
		for range 1 << 20 { // read the clock rarely, because that has a different stack
			n = n*1664525 + 1013904223
		}
	}
	return n
}

func TestSamplerRecordsOnCPUAndOffCPUStacks(t *testing.T) {
	if on, off := sampleBurnAndFsync(t); on <= 0 || off <= 0 {
		t.Errorf("seen on a CPU for %v and in fsync for %v, want both", time.Duration(on), time.Duration(off))
	}
}

func TestAccuracyOfSampledCPUTime(t *testing.T) {
	needs.QuietHost(t)
	if on, _ := sampleBurnAndFsync(t); on < 50e6 || on > 400e6 {
		t.Errorf("burnt 200 ms, seen on a CPU for %v", time.Duration(on))
	}
}

// sampleBurnAndFsync samples this process while it burns 200 ms of CPU time and then syncs a file. It returns the
// nanoseconds that the sampler saw on the CPU in the function burn, and off the CPU in fsync.
func sampleBurnAndFsync(t *testing.T) (on, off int64) {
	needs.Host(t, needs.Root)
	self := Node{Name: "me", Pids: func() ([]int, error) { return []int{os.Getpid()}, nil }}
	s, err := Open(clock.StartNow(), []Node{self}, LoadSymbols([]Node{self}), TestbedRate)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, stop := context.WithCancel(t.Context())
	f, err := os.CreateTemp(needs.DiskDir(t), "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var seen atomic.Bool
	go func() {
		defer stop()
		burn(200 * time.Millisecond)
		for until := time.Now().Add(30 * time.Second); !seen.Load() && time.Now().Before(until); {
			_, _ = f.WriteString("x")
			_ = f.Sync()
		}
	}()

	if err := s.Run(ctx, func(sm run.StackSample) error {
		for _, st := range sm.OnCPU {
			if strings.Contains(st.Frames, "stacks.burn") {
				on += st.NS
			}
		}
		for _, st := range sm.OffCPU {
			if run.StackKind(st.Frames, false) == run.StackFsync {
				off += st.NS
				seen.Store(true)
			}
			t.Log(st.NS/1e3, st.Frames)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return on, off
}
