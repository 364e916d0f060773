package fault

import (
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// A sleeper sleeps again and again and notes how late this host wakes it. Whatever
// holds something back for a time is late by as much, so that no meter may take that
// for the mechanism's fault. It knows nothing of any mechanism.
type sleeper struct {
	mu   sync.Mutex
	late []time.Duration
	stop chan struct{}
	wg   sync.WaitGroup
}

const (
	sleeperLeast = time.Millisecond
	sleeperMost  = 5 * time.Millisecond
	sleeperKeep  = 1 << 12
)

// SleepWell starts a sleeper, with real-time priority if it is to be compared with
// who has that.
func SleepWell(realtime bool) *sleeper {
	s := &sleeper{stop: make(chan struct{})}
	s.wg.Go(func() {
		runtime.LockOSThread() // for good: the thread ends with its priority
		if realtime {
			// Where that is not allowed it is later than those who have it, at worst.
			_ = unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
		}
		rng := rand.New(rand.NewPCG(1, 1)) // in step with nobody
		for {
			select {
			case <-s.stop:
				return
			default:
			}
			nap := sleeperLeast + time.Duration(rng.Int64N(int64(sleeperMost-sleeperLeast)))
			ts := unix.NsecToTimespec(int64(nap))
			began := time.Now()
			if unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &ts, nil) != nil {
				continue
			}
			late := time.Since(began) - nap
			s.mu.Lock()
			if len(s.late) < sleeperKeep {
				s.late = append(s.late, late)
			}
			s.mu.Unlock()
		}
	})
	return s
}

// Wake ends it and returns how late it was, each time.
func (s *sleeper) Wake() []time.Duration {
	close(s.stop)
	s.wg.Wait()
	return s.late
}

// BeyondUsual is the distribution of what a busy host adds to sleeps: what it
// always adds is in every baseline.
func BeyondUsual(late []time.Duration) Law {
	const usual, least = 0.1, 20
	sorted := slices.Sorted(slices.Values(late))
	return func(q float64) time.Duration {
		if len(sorted) < least {
			return 0
		}
		return max(Nearest(sorted, q)-Nearest(sorted, usual), 0)
	}
}

// TwiceLate is beyondUsual for what waits for two who have to be woken: one who takes
// it, and one who lets it go.
func TwiceLate(late []time.Duration) Law {
	once := BeyondUsual(late)
	return func(q float64) time.Duration { return once(math.Sqrt(q)) }
}
