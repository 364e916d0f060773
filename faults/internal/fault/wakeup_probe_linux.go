package fault

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"brownout/internal/sys/sched"

	"golang.org/x/sys/unix"
)

// A wakeupProbe sleeps repeatedly and records the host's wake-up latency. Every injected delay is longer by that
// latency, so meters allow for it. The probe is independent of all providers.
type wakeupProbe struct {
	mu        sync.Mutex
	latencies []time.Duration
	stop      chan struct{}
	wg        sync.WaitGroup
}

const (
	minProbeSleep    = time.Millisecond
	maxProbeSleep    = 5 * time.Millisecond
	maxWakeupSamples = 1 << 12
)

// StartWakeupProbe starts to measure the host's wake-up latency. Set realtime if the thread that injects the delay has
// real-time priority, so that the probe gets that priority too.
func StartWakeupProbe(realtime bool) *wakeupProbe {
	s := &wakeupProbe{stop: make(chan struct{})}
	s.wg.Go(func() {
		runtime.LockOSThread() // never unlocked, so that the thread and its priority end with the goroutine
		if realtime {
			sched.AdmitThread()
			// If this is not permitted, the worst outcome is that the probe overestimates the latency of real-time
			// threads.
			_ = unix.SchedSetAttr(0, &unix.SchedAttr{
				Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: 1,
				Flags: unix.SCHED_FLAG_RESET_ON_FORK,
			}, 0)
		}
		rng := rand.New(rand.NewPCG(1, 1)) // random sleep times avoid synchronizing with periodic work
		for {
			select {
			case <-s.stop:
				return
			default:
			}
			sleepTime := minProbeSleep + time.Duration(rng.Int64N(int64(maxProbeSleep-minProbeSleep)))
			ts := unix.NsecToTimespec(int64(sleepTime))
			began := time.Now()
			if unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &ts, nil) != nil {
				continue
			}
			latency := time.Since(began) - sleepTime
			s.mu.Lock()
			if len(s.latencies) < maxWakeupSamples {
				s.latencies = append(s.latencies, latency)
			}
			s.mu.Unlock()
		}
	})
	return s
}

// Stop ends the probe and returns its wake-up latencies.
func (p *wakeupProbe) Stop() []time.Duration {
	close(p.stop)
	p.wg.Wait()
	return p.latencies
}
