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

// A wakeupProbe sleeps repeatedly and records the host's wake-up latency. Every injected delay is late by as much, so
// meters allow for it. It is independent of all providers.
type wakeupProbe struct {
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

// StartWakeupProbe starts a probe. realtime is whether the thread that it stands for has real-time priority.
func StartWakeupProbe(realtime bool) *wakeupProbe {
	s := &wakeupProbe{stop: make(chan struct{})}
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

// Stop ends the probe and returns its wake-up latencies.
func (s *wakeupProbe) Stop() []time.Duration {
	close(s.stop)
	s.wg.Wait()
	return s.late
}

// WakeupJitter returns the distribution of wake-up latency above its p10, which every baseline includes.
func WakeupJitter(late []time.Duration) Distribution {
	const usual, least = 0.1, 20
	sorted := slices.Sorted(slices.Values(late))
	return func(q float64) time.Duration {
		if len(sorted) < least {
			return 0
		}
		return max(Nearest(sorted, q)-Nearest(sorted, usual), 0)
	}
}

// DoubleWakeupJitter is [WakeupJitter] for a path with two wake-ups: one to receive and one to release.
func DoubleWakeupJitter(late []time.Duration) Distribution {
	once := WakeupJitter(late)
	return func(q float64) time.Duration { return once(math.Sqrt(q)) }
}
